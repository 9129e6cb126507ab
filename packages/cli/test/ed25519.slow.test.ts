// @module-tag extended

import { createPrivateKey, sign, X509Certificate } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Block } from '@heddle/api/ledger'
import { connect } from '@heddle/client'
import { serveConfigured } from '@heddle/fabric'
import { createNetwork, defineChaincode, type NetworkDefinition, prepareNetwork, resolveConfig, systemClock } from '@heddle/sdk'
import { configEdits, exportBundle, foundChannel, joinChannel } from '@heddle/sdk/admin'
import { applicationOrganizationOf, hostOf, readMspFolder } from '@heddle/sdk/host'
import { freePorts } from '@heddle/testkit'
import { expect, it, onTestFinished } from 'vitest'

const DAY_MS = 86_400_000
const keyType = 'ed25519'
const chaincodes = { store: { chaincode: defineChaincode({ put: (stub, key = '') => stub.putState(key, key) }) } }
const common = { base: import.meta.url, chaincodes, log: { level: 'silent' } } as const
const withV3 = { main: { capabilities: ['V3_0'] } }

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-ed25519-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  return folder
}

async function certificateIn(folder: string, member: string): Promise<X509Certificate> {
  return new X509Certificate((await readMspFolder(join(folder, 'organizations', member, 'msp'), '')).certificate!)
}

it.each([
  ['raft', 3, withV3],
  ['bft', 4, { main: {} }],
])('nodes and clients sign with Ed25519 beside P-256, over TCP and gossip, with %s', async (ordering, count, channels) => {
  const folder = await temporaryFolder()
  const orderers = Array.from({ length: count }, (_, index) => `orderer${index}.orderer`)
  const names = [...orderers, 'peer0.org1', 'peer1.org1', 'peer0.org2']
  const ports = await freePorts(names.length)
  await using network = await createNetwork({
    ...common,
    organizations: [{ name: 'Org1', peers: 2, keyType }, 'Org2'],
    orderers: { nodes: count, keyType },
    ordering,
    channels,
    dissemination: 'gossip',
    storage: { folder },
    nodes: Object.fromEntries(names.map((name, index) => [name, `127.0.0.1:${ports[index]}`])),
    services: { 'peer0.org1': '127.0.0.1:0' },
  })
  for (const member of ['peerOrganizations/org1/peers/peer0.org1', 'ordererOrganizations/orderer/orderers/orderer0.orderer'])
    expect((await certificateIn(folder, member)).publicKey.asymmetricKeyType).toBe(keyType)
  await network.gateway('Org2').contract('store').submit('put', 'from P-256')

  const services = await serveConfigured(network)
  onTestFinished(() => services.stop())
  const target = {
    address: services.address('peer0.org1')!,
    tls: { roots: (await hostOf(network).certificates!.tlsRoot('Org1'))! },
  }
  const { certificate, privateKey } = network.organization('Org1').identity('client')
  using online = await connect(target, { channel: 'main', identity: { mspId: 'Org1MSP', certificate, privateKey } })
  await online.contract('store').submit('put', 'online')

  using offline = await connect(target, { channel: 'main', identity: { mspId: 'Org1MSP', certificate } })
  const signature = (step: { getMessage(): Uint8Array }) => sign(null, step.getMessage(), createPrivateKey(privateKey))
  const proposal = offline.contract('store').newProposal('put', 'offline')
  const transaction = await proposal.withSignature(signature(proposal)).endorse()
  const commit = await transaction.withSignature(signature(transaction)).submit()
  expect(await commit.withSignature(signature(commit)).getStatus()).toMatchObject({ successful: true })
})

it('renewal keeps the type of each key, whatever new members get', async () => {
  const folder = await temporaryFolder()
  const start = (days: number, type: 'ed25519' | 'p256') =>
    createNetwork({
      ...common,
      organizations: [{ name: 'Org1', keyType: type }],
      orderers: { keyType: type },
      channels: withV3,
      storage: { folder },
      clock: { ...systemClock, now: () => Date.now() + days * DAY_MS },
    })
  const members = [
    'peerOrganizations/org1/peers/peer0.org1',
    'peerOrganizations/org1/users/Admin@org1',
    'ordererOrganizations/orderer/orderers/orderer0.orderer',
  ]
  const certificates = () => Promise.all(members.map((member) => certificateIn(folder, member)))
  await (await start(-300, keyType)).stop()
  const before = await certificates()

  await using network = await start(0, 'p256')
  await hostOf(network).certificates!.settled()
  for (const [index, renewed] of (await certificates()).entries()) {
    expect(renewed.serialNumber).not.toBe(before[index]!.serialNumber)
    expect(renewed.publicKey.asymmetricKeyType).toBe(keyType)
  }
  const added = await network.organization('Org1').enroll('new')
  expect(new X509Certificate(added.certificate).publicKey.asymmetricKeyType).toBe('ec')
  await network.gateway('Org1').contract('store').submit('put', 'renewed')
})

it.each<[string, Partial<NetworkDefinition>]>([
  ['peer0.org1', { organizations: [{ name: 'Org1', keyType }] }],
  ['orderer0.orderer', { orderers: { keyType } }],
  ['the administrator of Org2MSP', { organizations: ['Org1', 'Org3', { name: 'Org2', peers: 0, keyType }] }],
])('a new channel without V3_0 refuses %s, and the advice works in the same folder', async (node, changes) => {
  const definition = { ...common, organizations: ['Org1'], storage: { folder: await temporaryFolder() }, ...changes }
  await expect(createNetwork(definition)).rejects.toThrow(
    `${node} has an Ed25519 key, but channel main lacks the capability V3_0; give the channel \`capabilities: ['V3_0']\``,
  )
  await using network = await createNetwork({ ...definition, channels: withV3 })
  await network.gateway('Org1').contract('store').submit('put', 'a')
})

it('an organization with Ed25519 nodes does not join a channel without V3_0', async () => {
  const config = resolveConfig(
    {
      consortium: true,
      organizations: [{ name: 'Org1', keyType }],
      orderers: { organization: 'Org1', nodes: 1 },
      nodes: { 'peer0.org1': '127.0.0.1:7051', 'orderer0.org1': '127.0.0.1:7050' },
      storage: { folder: await temporaryFolder() },
    },
    { from: 'code', base: import.meta.url },
  )
  await prepareNetwork(config)
  const founding = { name: 'main', bundles: [await exportBundle(config)], ordering: 'solo', base: import.meta.url }
  await expect(foundChannel(founding)).rejects.toThrow(/lacks the capability V3_0; give the channel/)
  // A founder with other tools would not have been stopped.
  const block = await foundChannel({ ...founding, capabilities: ['V3_0'] })
  const data = [Buffer.from(Buffer.from(block.data[0]!).toString('latin1').replace('V3_0', 'V2_0'), 'latin1')]
  const lacking = Block.create(0, new Uint8Array(0), data)
  await expect(joinChannel(config, lacking)).rejects.toThrow(/lacks the capability V3_0; once a config update has added/)
  await expect(joinChannel(config, block)).resolves.toMatchObject({ isNew: true })
})

it('an existing channel without V3_0 refuses a client, a peer, an organization and orderers with Ed25519 keys', async () => {
  const definition = { ...common, organizations: ['Org1'], storage: { folder: await temporaryFolder() } }
  await (await createNetwork(definition)).stop()
  await expect(createNetwork({ ...definition, channels: withV3 })).rejects.toMatchObject({ code: 'CONFIG_DIFFERS_FROM_LEDGER' })

  const changed = { ...definition, organizations: [{ name: 'Org1', keyType }] } as const
  const network = await createNetwork(changed)
  onTestFinished(() => network.stop())
  const organization = network.organization('Org1')
  await organization.enroll('new')
  await expect(organization.gateway('new').contract('store').submit('put', 'a')).rejects.toThrow(
    /has an Ed25519 key, which requires the channel capability V3_0; add that/,
  )
  const refusal = /has an Ed25519 key, but channel main lacks the capability V3_0; first add V3_0/
  await expect(organization.addPeer('peer1.org1')).rejects.toThrow(refusal)
  await expect(network.channel('main').addOrganization({ name: 'Org2', keyType })).rejects.toThrow(refusal)
  await expect(network.channel('main').addOrganization({ name: 'Org3', peers: 0, keyType })).rejects.toThrow(refusal)
  const orderers = { organization: 'Notary', nodes: 3, keyType } as const
  await expect(network.channel('main').migrate({ ordering: 'raft', orderers })).rejects.toThrow(refusal)
  await network.stop()
  await expect(createNetwork({ ...changed, organizations: [{ name: 'Org1', peers: 2, keyType }] })).rejects.toThrow(refusal)
})

it('V3_0 is not removed by administrators who could not add it again', async () => {
  const remove = async (type: 'ed25519' | 'p256') => {
    await using network = await createNetwork({ ...common, organizations: [{ name: 'Org1', keyType: type }], channels: withV3 })
    return await network.channel('main').update((config) => configEdits.setCapabilities(config, 'channel', ['V2_0']))
  }
  await expect(remove(keyType)).rejects.toThrow(/V3_0 cannot be removed, because a signer of Org1MSP has an Ed25519 key/)
  await expect(remove('p256')).resolves.toMatchObject({ behind: [] })
})

it('a bundle with Ed25519 nodes is admitted only while the channel has V3_0', async () => {
  const config = resolveConfig(
    {
      consortium: true,
      organizations: [{ name: 'Org2', keyType }],
      nodes: { 'peer0.org2': '127.0.0.1:7051' },
      storage: { folder: await temporaryFolder() },
    },
    { from: 'code', base: import.meta.url },
  )
  await prepareNetwork(config)
  const bundle = await exportBundle(config)
  await using network = await createNetwork({ ...common, organizations: ['Org1'] })
  const channel = network.channel('main')
  const admit = () => channel.update((current) => configEdits.addOrganization(current, applicationOrganizationOf(bundle)))
  const refusal = { code: 'CONFIG_UPDATE_LOCKS_OUT', message: expect.stringMatching(/peer0.org2 of Org2MSP .* V3_0/) }
  await expect(admit()).rejects.toMatchObject(refusal)
  await channel.addCapability('V3_0')
  await admit()
  await expect(channel.update((current) => configEdits.setCapabilities(current, 'channel', ['V2_0']))).rejects.toMatchObject(
    refusal,
  )
})
