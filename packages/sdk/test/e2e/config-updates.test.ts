import { Contract } from '@heddle/client/internal/gateway/contract'
import { createNetwork, type Network, type NetworkOptions } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import type { UserIdentity } from '@heddle/sdk/types'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { asset, BOTH, text } from '../support/network/asset.fixture.ts'

type Config = Parameters<typeof configEdits.setBatchTimeout>[0]

let network: Network
afterEach(() => network.stop())

const open = async (options: Partial<NetworkOptions> = {}): Promise<Network> => {
  network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
    ...options,
  })
  return network
}
const asset1 = (organization = 'Org1') => network.gateway(organization).channel('main').contract('asset')
const failure = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => undefined,
    (error: unknown) => error,
  )
const commitHashes = (): Set<string> => new Set(network.peers.map((peer) => peer.commitHash('main')))

describe('adding an organization', () => {
  it('commits the chain from block 0 on its peers, whose endorsements then count', async () => {
    await open()
    for (const key of ['a', 'b', 'c']) await asset1().submit('put', key, '1')
    await network.channel('main').addOrganization({ name: 'Org3', peers: 2, clients: ['carol'] })
    const newcomer = network.peer('peer1.org3')
    expect((await newcomer.block('main', 0))?.number).toBe(0)
    expect(newcomer.height('main')).toBe(network.channel('main').height)
    expect(newcomer.commitHash('main')).toBe(network.peer('peer0.org1').commitHash('main'))
    expect(await newcomer.contentHash('main')).toBe(await network.peer('peer0.org1').contentHash('main'))
    await network.channel('main').deploy('asset', {
      chaincode: asset,
      version: '2',
      endorsement: "AND('Org1MSP.peer','Org3MSP.peer')",
    })
    const transaction = await asset1('Org3').newProposal('put', 'd', '1').endorse()
    expect([...transaction.getEndorsers()].sort()).toEqual(['Org1MSP', 'Org3MSP'])
    expect(await (await transaction.submit()).getStatus()).toMatchObject({ successful: true })
    await network.channel('main').synchronize()
    expect(commitHashes().size).toBe(1)
  })

  it("installs the channel's current chaincodes, not one whose deployment was rejected", async () => {
    await open()
    const other = { chaincode: asset, version: '9', endorsement: BOTH, sequence: 1 }
    expect(await failure(network.channel('main').deploy('asset', other))).toMatchObject({ code: 'CONFIG_DIFFERS_FROM_LEDGER' })
    await network.channel('main').addOrganization('Org3')
    await asset1('Org3').submit('put', 'a', '1')
  })

  it('works if its peers run elsewhere, and the other organizations can still deploy', async () => {
    await open()
    await network.channel('main').addOrganization({ name: 'Org3', peers: 0 })
    expect(network.channel('main').config.organizations.application.map(({ name }) => name)).toEqual(['Org1', 'Org2', 'Org3'])
    await network.channel('main').deploy('asset', { chaincode: asset, version: '2', endorsement: BOTH })
    await asset1().submit('put', 'a', '1')
  })

  it('joins its existing peers if it already belongs to the network', async () => {
    await open({
      organizations: ['Org1', { name: 'Org2', peers: ['anchor', 'second'] }],
      channels: { main: { organizations: ['Org1'] }, other: {} },
      chaincodes: { asset: { chaincode: asset, endorsement: '/Channel/Application/Endorsement' } },
    })
    await asset1().submit('put', 'a', '1')
    await network.channel('main').addOrganization('Org2')
    expect(network.peers.map(({ name }) => name)).toEqual(['peer0.org1', 'anchor.org2', 'second.org2'])
    expect(text(await asset1('Org2').evaluate('get', 'a'))).toBe('1')
    const transaction = await asset1('Org2').newProposal('put', 'b', '1').endorse()
    expect([...transaction.getEndorsers()].sort()).toEqual(['Org1MSP', 'Org2MSP'])
    expect(await (await transaction.submit()).getStatus()).toMatchObject({ successful: true })
    await network.channel('main').synchronize()
    expect(commitHashes().size).toBe(1)
  })

  it('rejects a duplicate name or MSP ID and leaves no trace', async () => {
    await open()
    const before = network.organizations
    for (const twin of ['org1', 'Orderer', { name: 'Org3', mspId: 'Org1MSP' }])
      expect(await failure(network.channel('main').addOrganization(twin)), JSON.stringify(twin)).toMatchObject({
        code: 'CONFIG_CONTRADICTION',
      })
    expect(network.organizations).toEqual(before)
    await network.channel('main').addOrganization('Org3')
  })

  it('requires the signatures of a majority', async () => {
    await open()
    const height = network.channel('main').height
    const refused = await failure(network.channel('main').addOrganization('Org3', { signedBy: ['Org1'] }))
    expect(refused).toMatchObject({ duty: 'fix-input' })
    expect(network.channel('main').height).toBe(height)
    expect(await failure(asset1('Org3').submit('put', 'a', '1'))).toMatchObject({ code: 'ENDORSE_REFUSED' })
    // A second attempt with enough signatures succeeds.
    await network.channel('main').addOrganization('Org3')
    expect(network.peer('peer0.org3').height('main')).toBe(network.channel('main').height)
  })
})

describe('removing an organization', () => {
  const leave = (name: string) =>
    network.channel('main').update((config) => configEdits.removeOrganization(config, 'application', name))

  it('stops serving it, and the others deploy without it', async () => {
    await open({ organizations: ['Org1', 'Org2', 'Org3'], chaincodes: { asset: { chaincode: asset } } })
    await leave('Org3')
    expect(await failure(asset1('Org3').submit('put', 'a', '1'))).toMatchObject({ code: 'ENDORSE_REFUSED' })
    await network.channel('main').deploy('asset', { chaincode: asset, version: '2' })
    const transaction = await asset1('Org2').newProposal('put', 'a', '1').endorse()
    expect([...transaction.getEndorsers()].sort()).toEqual(['Org1MSP', 'Org2MSP'])
    expect(await (await transaction.submit()).getStatus()).toMatchObject({ successful: true })
  })

  it('allows it to rejoin, whether or not the chaincodes changed in the meantime', async () => {
    await open()
    const channel = network.channel('main')
    await leave('Org2')
    await channel.deploy('asset', { chaincode: asset, version: '2', endorsement: "OR('Org1MSP.peer','Org2MSP.peer')" })
    await channel.addOrganization('Org2')
    await asset1('Org2').submit('put', 'a', '1')
    await leave('Org2')
    await channel.addOrganization('Org2')
    expect(text(await asset1('Org2').evaluate('get', 'a'))).toBe('1')
    await channel.deploy('asset', { chaincode: asset, version: '3', endorsement: BOTH })
    await asset1('Org2').submit('put', 'a', '2')
  })
})

it("deploys with a majority while one organization's peers are down", async () => {
  await open({ organizations: ['Org1', 'Org2', 'Org3'], chaincodes: { asset: { chaincode: asset } } })
  await network.peer('peer0.org3').stop()
  await network.channel('main').deploy('asset', { chaincode: asset, version: '2' })
  // With this many blocks to fetch, Org3's peer is still behind when the last deployment starts.
  for (let i = 0; i < 100; i++) await asset1('Org2').submit('put', 'a', '1')
  await network.peer('peer0.org2').stop()
  expect(await failure(network.channel('main').deploy('asset', { chaincode: asset, version: '3' }))).toMatchObject({
    code: 'NETWORK_DEPLOY_UNAVAILABLE',
  })
  // Once their peers are back, the absent organizations approve the committed definition.
  await network.peer('peer0.org3').start()
  await network.channel('main').deploy('asset', { chaincode: asset, version: '2', sequence: 2 })
  expect([...(await asset1('Org3').newProposal('put', 'a', '2').endorse()).getEndorsers()].sort()).toEqual(['Org1MSP', 'Org3MSP'])
})

it.each([
  ['before the definition is committed, and is needed', true],
  ['when it just was', false],
])('gets the approval of an organization that returns during a deployment: %s', async (_, isNeeded) => {
  await open({ organizations: ['Org1', 'Org2', 'Org3'], chaincodes: { asset: { chaincode: asset } } })
  await network.peer('peer0.org2').stop()
  const submit = Contract.prototype.submit
  const spy = vi.spyOn(Contract.prototype, 'submit').mockImplementation(async function (this: Contract, ...call) {
    if (call[0] !== 'CommitChaincodeDefinition') return submit.apply(this, call)
    spy.mockRestore()
    const result = isNeeded ? undefined : await submit.apply(this, call)
    await network.peer('peer0.org2').start()
    if (result !== undefined) return result
    await network.peer('peer0.org1').stop()
    return submit.apply(this, call)
  })
  await network.channel('main').deploy('asset', { chaincode: asset, version: '2' })
  await asset1('Org3').submit('put', 'a', '1', { endorsingOrganizations: ['Org2MSP', 'Org3MSP'] })
})

describe('config updates', () => {
  it('apply a new batch size from the next block on', async () => {
    await open()
    const { blockNumber } = await network.channel('main').setBatchSize({ maxMessageCount: 2 })
    await Promise.all(Array.from({ length: 25 }, (_, i) => asset1().submit('put', `k${i}`, '1')))
    let transactions = 0
    for await (const block of network.channel('main').blocks(blockNumber + 1)) {
      expect(block.data.length).toBeLessThanOrEqual(2)
      transactions += block.data.length
    }
    expect(transactions).toBe(25)
  })

  it('make broadcast reject a message above the new size limit', async () => {
    await open()
    await network.channel('main').setBatchSize({ absoluteMaxBytes: 20_000, preferredMaxBytes: 10_000 })
    expect(await failure(asset1().submit('put', 'a', 'x'.repeat(30_000)))).toMatchObject({ code: 'SUBMIT_REFUSED' })
    await asset1().submit('put', 'a', 'x')
  })

  it('let the later of two concurrent updates to the same element win', async () => {
    await open()
    const channel = network.channel('main')
    await Promise.all([channel.setBatchTimeout(500), channel.setBatchTimeout(700)])
    expect(channel.config.ordering.batchTimeout).toBe(700)
    expect(channel.config.sequence).toBe(2)
  })

  it('apply both of two concurrent updates to different elements', async () => {
    await open()
    const channel = network.channel('main')
    await Promise.all([channel.setBatchTimeout(500), channel.setAcls({ 'peer/Propose': '/Channel/Application/Admins' })])
    expect(channel.config.ordering.batchTimeout).toBe(500)
    expect(channel.config.acls.get('peer/Propose')).toBe('/Channel/Application/Admins')
    expect(channel.config.sequence).toBe(2)
  })

  it('are rejected if they change nothing', async () => {
    await open()
    expect(await failure(network.channel('main').update((config) => config))).toMatchObject({ duty: 'fix-input' })
  })

  it('survive a restart of the nodes', async () => {
    await open()
    await network.channel('main').setBatchTimeout(500)
    await network.orderer('orderer0.orderer').stop()
    await network.peer('peer0.org1').stop()
    await network.orderer('orderer0.orderer').start()
    await network.peer('peer0.org1').start()
    expect(network.channel('main').config.ordering.batchTimeout).toBe(500)
    expect(network.orderer('orderer0.orderer').height('main')).toBe(network.channel('main').height)
    await asset1().submit('put', 'a', '1')
  })

  it('apply a new ACL to proposals immediately', async () => {
    await open()
    await network.channel('main').setAcls({ 'peer/Propose': '/Channel/Application/Org1/Admins' })
    expect(await failure(asset1().submit('put', 'a', '1'))).toMatchObject({
      code: 'ENDORSE_REFUSED',
      data: { details: [{ code: 'ENDORSER_ACCESS_DENIED' }] },
    })
    await network.gateway('Org1', { as: 'admin' }).contract('asset').submit('put', 'a', '1')
  })

  it('apply a new Writers policy to proposals and broadcasts', async () => {
    await open()
    const prepared = await asset1('Org2').newProposal('put', 'a', '1').endorse()
    await network.channel('main').setPolicy('/Channel/Application/Org2/Writers', "OR('Org2MSP.admin')")
    expect(await failure(prepared.submit())).toMatchObject({ code: 'SUBMIT_REFUSED' })
    expect(await failure(asset1('Org2').submit('put', 'a', '1'))).toMatchObject({ code: 'ENDORSE_REFUSED' })
    await network.gateway('Org2', { as: 'admin' }).contract('asset').submit('put', 'a', '1')
  })

  it('apply a new channel endorsement policy to the chaincodes that refer to it', async () => {
    await open({ chaincodes: { asset: { chaincode: asset } } })
    expect((await asset1().newProposal('put', 'a', '1').endorse()).getEndorsers()).toHaveLength(2)
    await network.channel('main').setPolicy('/Channel/Application/Endorsement', 'ANY Endorsement')
    const transaction = await asset1().newProposal('put', 'a', '1').endorse()
    expect(transaction.getEndorsers()).toEqual(['Org1MSP'])
    expect(await (await transaction.submit()).getStatus()).toMatchObject({ successful: true })
  })

  it('accept any edit of the decoded configuration that satisfies its modification policy', async () => {
    await open()
    const edit = (config: Parameters<typeof configEdits.setBatchTimeout>[0]) => configEdits.setBatchTimeout(config, 250)
    expect(await failure(network.channel('main').update(edit, { signedBy: ['Org1', 'Org2'] }))).toMatchObject({
      duty: 'fix-input',
    })
    await network.channel('main').update(edit, { signedBy: ['Orderer'] })
    expect(network.channel('main').config.ordering.batchTimeout).toBe(250)
  })

  it('leave room for the next update even at the smallest accepted size limit', async () => {
    const channel = (await open()).channel('main')
    const limit = (absoluteMaxBytes: number) => channel.setBatchSize({ absoluteMaxBytes, preferredMaxBytes: 1000 })
    const { needed } = ((await failure(limit(5_000))) as { data: { needed: number } }).data
    expect(await failure(limit(needed - 1))).toMatchObject({ code: 'CONFIG_UPDATE_LOCKS_OUT' })
    await limit(needed)
    await limit(1_000_000)
    expect(channel.config.ordering.batchSize.absoluteMaxBytes).toBe(1_000_000)
  })

  it('are not signed if they would lock the members out of the channel', async () => {
    await open()
    const channel = network.channel('main')
    const { height } = channel
    const policies = (config: Config) =>
      configEdits.editConfig(config, (root) => void root.groups.get('Application')!.policies.delete('Admins'))
    const steps: Record<string, () => Promise<unknown>> = {
      'a misspelled member': () => channel.setPolicy('/Channel/Application/Admins', "AND('Org1MSP.admin','Org3MSP.admin')"),
      'a misspelled policy': () => channel.setPolicy('/Channel/Admins', 'MAJORITY Admin'),
      'Writers needs several signatures': () => channel.setPolicy('/Channel/Writers', 'ALL Writers'),
      'Readers needs several signatures': () => channel.setPolicy('/Channel/Readers', "AND('Org1MSP.member','Org2MSP.member')"),
      'no orderer may sign blocks': () => channel.setPolicy('/Channel/Orderer/BlockValidation', "OR('OrdererMPS.orderer')"),
      'orderers of another role': () => channel.setPolicy('/Channel/Orderer/BlockValidation', "OR('OrdererMSP.admin')"),
      'the only orderer revoked': () => channel.revoke('Orderer', 'orderer0.orderer'),
      'the orderer organization removed': () =>
        channel.update((config) => configEdits.removeOrganization(config, 'orderer', 'Orderer')),
      'an ACL that refers to a missing policy': () => channel.setAcls({ 'peer/Propose': 'Writerz' }),
      'no room for another update': () => channel.setBatchSize({ preferredMaxBytes: 1000, absoluteMaxBytes: 1000 }),
      'no modification policy': () => channel.update(policies),
    }
    for (const [what, step] of Object.entries(steps))
      expect(await failure(step()), what).toMatchObject({ code: 'CONFIG_UPDATE_LOCKS_OUT' })
    expect(channel.height).toBe(height)
    await network.organization('Orderer').enroll('fired', { role: 'admin' })
    await channel.revoke('Orderer', 'fired')
    await asset1().submit('put', 'a', '1')
    // A policy that requires a departing organization must change in the same update.
    await channel.setPolicy('/Channel/Application/Admins', "AND('Org1MSP.admin','Org2MSP.admin')")
    const leave = (config: Config) => configEdits.removeOrganization(config, 'application', 'Org2')
    expect(await failure(channel.update(leave))).toMatchObject({
      code: 'CONFIG_UPDATE_LOCKS_OUT',
      message: expect.stringContaining('Org2MSP'),
    })
    await channel.update((config) => configEdits.setPolicy(leave(config), '/Channel/Application/Admins', 'MAJORITY Admins'))
    await channel.setAcls({ 'peer/Propose': '/Channel/Application/Admins' })
  })

  it('reject unknown names in ACLs and endorsement policies, as a config file does', async () => {
    await open()
    const channel = network.channel('main')
    expect(await failure(channel.setAcls({ 'peer/Purpose': '/Channel/Application/Writers' }))).toMatchObject({
      code: 'CHANNEL_BAD_DEFINITION',
      message: expect.stringContaining('peer/Propose'),
    })
    for (const endorsement of [
      "AND('Org1MSP.peer','Org3MSP.peer')",
      "OR('Org1MSP.peer','Org3MSP.peer')",
      '/Channel/Application/Endorsment',
    ])
      expect(await failure(channel.deploy('second', { chaincode: asset, endorsement })), endorsement).toMatchObject({
        code: 'CONFIG_CONTRADICTION',
      })
    await channel.addOrganization('Org3')
    await channel.deploy('second', { chaincode: asset, endorsement: "OR('Org1MSP.peer','Org3MSP.peer')" })
    await network.gateway('Org1').contract('second').submit('put', 'a', '1')
  })

  it('are serialized when requested concurrently: two added organizations and two revocations', async () => {
    await open()
    const channel = network.channel('main')
    await Promise.all(['Org3', 'Org4'].map((name) => channel.addOrganization(name)))
    expect(channel.config.organizations.application).toHaveLength(4)
    const gone = ['m1', 'm2']
    for (const name of gone) await network.organization('Org1').enroll(name)
    await Promise.all(gone.map((name) => channel.revoke('Org1', name)))
    for (const as of gone)
      expect(await failure(network.gateway('Org1', { as }).contract('asset').submit('put', 'a', '1'))).toMatchObject({
        code: 'ENDORSE_REFUSED',
      })
  })

  it('may mutate the configuration passed to the edit; a failed edit changes nothing', async () => {
    await open({ organizations: ['Org1', 'Org2', 'Org3'] })
    const channel = network.channel('main')
    const remove = (config: Config, name: string) => config.channelGroup?.groups.get('Application')?.groups.delete(name)
    const failing = (config: Config): Config => {
      remove(config, 'Org2')
      throw new Error('changed my mind')
    }
    expect(await failure(channel.update(failing))).toMatchObject({ message: 'changed my mind' })
    await channel.update((config) => {
      remove(config, 'Org3')
      return config
    })
    expect(channel.config.organizations.application.map(({ name }) => name)).toEqual(['Org1', 'Org2'])
    expect(await failure(channel.update((async (config: Config) => config) as never))).toMatchObject({
      code: 'NETWORK_BAD_ARGUMENT',
    })
    await asset1('Org2').submit('put', 'a', '1')
  })

  it('make the channel reject transactions in maintenance mode, with that reason', async () => {
    await open()
    const setMaintenance = (on: boolean) => network.channel('main').update((config) => configEdits.setMaintenance(config, on))
    await setMaintenance(true)
    expect(await failure(asset1().submit('put', 'a', '1'))).toMatchObject({
      code: 'SUBMIT_UNAVAILABLE',
      message: expect.stringMatching(/maintenance mode$/),
    })
    await setMaintenance(false)
    await asset1().submit('put', 'a', '1')
  })

  it('cannot name a consensus type that the orderers have no plugin for, and the channel can leave maintenance mode afterward', async () => {
    await open()
    const channel = network.channel('main')
    await channel.update((config) => configEdits.setMaintenance(config, true))
    const error = await failure(channel.update((config) => configEdits.setConsensusType(config, 'kafka', new Uint8Array(0))))
    expect(error).toMatchObject({ duty: 'fix-input', message: expect.stringContaining('heddle channel migrate') })
    await channel.update((config) => configEdits.setMaintenance(config, false))
    await asset1().submit('put', 'a', '1')
  })

  it('fail with the name of an unknown signer', async () => {
    await open()
    expect(await failure(network.channel('main').setBatchTimeout(1, { signedBy: ['Ordrer'] }))).toMatchObject({
      code: 'NETWORK_UNKNOWN_NAME',
      message: expect.stringContaining("did you mean 'Orderer'?"),
    })
  })
})

describe('a revoked certificate', () => {
  it('is rejected for proposals, broadcasts and events, while other members are not', async () => {
    await open()
    const mallory = await network.organization('Org1').enroll('mallory')
    const gateway = network.gateway(mallory)
    const prepared = await gateway.contract('asset').newProposal('put', 'a', '1').endorse()
    await network.channel('main').revoke('Org1', 'mallory')
    expect(await failure(prepared.submit())).toMatchObject({ code: 'SUBMIT_REFUSED' })
    expect(await failure(gateway.contract('asset').evaluate('get', 'a'))).toMatchObject({ code: 'EVALUATE_REFUSED' })
    const events = async (): Promise<void> => {
      for await (const block of gateway.channel('main').blockEvents({ startBlock: 0 })) throw new Error(`block ${block.number}`)
    }
    expect(await failure(events())).toMatchObject({ code: 'EVENTS_REFUSED' })
    await asset1().submit('put', 'a', '1')
  })

  it('is revoked with all other certificates of its owner, who can enroll again afterward', async () => {
    await open()
    const organization = network.organization('Org1')
    const first = await organization.enroll('mallory', { attributes: { desk: 'letters' }, affiliation: 'org1.trade' })
    const second = await organization.renew('mallory')
    expect(second.certificate).not.toBe(first.certificate)
    const put = (user: UserIdentity) => network.gateway(user).contract('asset').submit('put', 'a', '1')
    await put(first)
    await put(second)
    await network.channel('main').revoke('Org1', 'mallory')
    for (const user of [first, second]) expect(await failure(put(user))).toMatchObject({ code: 'ENDORSE_REFUSED' })
    const third = await organization.renew('mallory')
    await put(third)
    const { membership } = network.channel('main').config
    expect(membership.identity(third.identity)).toMatchObject({
      attributes: { desk: 'letters', 'hf.Affiliation': 'org1.trade', 'hf.EnrollmentID': 'mallory', 'hf.Type': 'client' },
      organizationalUnits: ['client', 'org1', 'trade'],
    })
    expect(await failure(organization.renew('peer0.org1'))).toMatchObject({ code: 'NETWORK_BAD_ARGUMENT' })
  })

  it('does not add all earlier revocations to the configuration again', async () => {
    await open()
    const lengths: number[] = []
    for (let i = 0; i < 5; i++) {
      await network.organization('Org1').enroll(`m${i}`)
      await network.channel('main').revoke('Org1', `m${i}`)
      lengths.push(network.channel('main').config.configBytes.length)
    }
    // Each revocation adds one CRL entry, not another CRL.
    expect(lengths[4]! - lengths[0]!).toBeLessThan(4 * 100)
    expect(await failure(network.gateway('Org1', { as: 'm0' }).contract('asset').submit('put', 'a', '1'))).toMatchObject({
      code: 'ENDORSE_REFUSED',
    })
  })

  it('of a peer invalidates its endorsements, and the gateway uses another peer', async () => {
    await open({ organizations: ['Org1', { name: 'Org2', peers: 2 }] })
    await network.channel('main').revoke('Org2', 'peer0.org2')
    for (const key of ['a', 'b', 'c']) await asset1().submit('put', key, '1')
    await network.channel('main').synchronize()
    expect(commitHashes().size).toBe(1)
  })

  it('invalidates a transaction that was signed before the revocation and ordered after it', async () => {
    await open()
    const mallory = await network.organization('Org1').enroll('mallory')
    const prepared = await network.gateway(mallory).contract('asset').newProposal('put', 'a', '1').endorse()
    // Both are in flight, so their order decides: the transaction commits first, is rejected, or is marked invalid.
    const [outcome] = await Promise.all([
      prepared
        .submit()
        .then((commit) => commit.getStatus())
        .catch((error: unknown) => error as { code: string }),
      network.channel('main').revoke('Org1', 'mallory'),
    ])
    const result = 'status' in outcome ? outcome.status : outcome.code
    expect(['VALID', 'BAD_CREATOR_SIGNATURE', 'SUBMIT_REFUSED']).toContain(result)
    await network.channel('main').synchronize()
    expect(commitHashes().size).toBe(1)
  })
})
