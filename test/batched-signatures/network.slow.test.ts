import { EnvelopeView } from '@heddle/api/ledger'
import { ConfigUpdate, SignedProposal } from '@heddle/api/model'
import { batchedFormat, batchedSignatures } from '@heddle/batched-signatures'
import { x509Identity } from '@heddle/identity-x509'
import { pkcs11 } from '@heddle/pkcs11'
import { type Gateway, loadPlugin, type Network, type NetworkOptions, Tokens } from '@heddle/sdk'
import { configEdits, receiptTrust, verifyReceipt } from '@heddle/sdk/admin'
import { checkServable } from '@heddle/sdk/host'
import { describe, expect, it } from 'vitest'
import { computeConfigUpdate } from '../../packages/core/src/channel/update/compute-update.ts'
import { configUpdateEnvelope, signConfigUpdate } from '../../packages/core/src/channel/update/sign-update.ts'
import { transaction } from '../../packages/core/test/support/validate/test-ledger.fixture.ts'
import { member, orderingOf, proposalBytes, startNetwork } from '../../packages/sdk/test/bad-input/bad-input.fixture.ts'
import { alwaysBatching, batchedIn, isBatched } from './signatures.fixture.ts'

const { capability } = batchedFormat
const BATCHING = { signatureFormat: batchedFormat }

const start = (options: Partial<NetworkOptions> = {}) => startNetwork({ identity: batchedSignatures(), ...options })

async function startEnabled(options: Partial<NetworkOptions> = {}): Promise<Network> {
  const network = await start(options)
  await network.channel('main').addCapability(capability)
  return network
}

let keys = 0
/** Commits transactions that are ready together, and returns which kinds of signature in their blocks are batched. */
async function write(network: Network, gateway: Gateway, count = 20, name = 'main') {
  const channel = network.channel(name)
  const from = channel.height
  const contract = gateway.channel(name).contract('asset')
  await Promise.all(Array.from({ length: count }, () => contract.submit('put', `key ${keys++}`, 'value')))
  return batchedIn(channel.blocks(from))
}

describe('who batches', () => {
  it('peers do from the capability on, clients if they opt in, and nobody for a lone transaction or on another channel', async () => {
    await using network = await start({ channels: { main: {}, other: {} } })
    const [ordinary, batching] = [network.gateway('Org1'), network.gateway('Org1', BATCHING)]
    expect(await write(network, ordinary)).toEqual({ creators: false, endorsements: false })
    await network.channel('main').addCapability(capability)
    expect(await write(network, ordinary)).toEqual({ creators: false, endorsements: true })
    expect(await write(network, batching)).toEqual({ creators: true, endorsements: true })
    expect(await write(network, batching, 1)).toEqual({ creators: false, endorsements: false })
    expect(await write(network, ordinary, 20, 'other')).toEqual({ creators: false, endorsements: false })
    await expect(write(network, batching, 20, 'other')).rejects.toThrow(`needs a channel with the capability ${capability}`)
  })

  it.each([
    ['raft', 3],
    ['bft', 4],
  ])('%s orders them, also after a migration and a restart of every node', async (ordering, orderers) => {
    await using network = await startEnabled()
    await write(network, network.gateway('Org1', BATCHING))
    await network.channel('main').migrate({ ordering, orderers })
    for (const node of [...network.peers, ...network.orderers.filter(({ running }) => running)])
      await node.stop().then(() => node.start())
    expect(await write(network, network.gateway('Org2', BATCHING))).toEqual({ creators: true, endorsements: true })
  })
})

it('a receipt with batched signatures needs the identity plugin, and the verifier says so', async () => {
  await using network = await startEnabled()
  const trust = await receiptTrust((await network.channel('main').block(0))!.encode(), { chaincodes: ['asset'] })
  const contract = network.gateway('Org1').contract('asset')
  const options = { endorsingOrganizations: ['Org1MSP', 'Org2MSP'] }
  const receipts = await Promise.all(Array.from({ length: 20 }, () => contract.newProposal('get', 'key', options).receipt()))
  const receipt = receipts.find(isBatched)!
  await expect(verifyReceipt(receipt, trust)).rejects.toThrow('give the verifier its identity plugin')
  expect(await verifyReceipt(receipt, trust, { identity: batchedSignatures() })).toMatchObject({ kind: 'read' })
})

describe('an orderer', () => {
  const broadcast = async (network: Network, envelope: Uint8Array) => orderingOf(network).broadcast(new EnvelopeView(envelope))

  it('takes a batched transaction only with the capability, and never with bytes added', async () => {
    await using network = await start()
    const creator = alwaysBatching(await member(network))
    await expect(broadcast(network, await transaction({}, { channel: 'main', creator }))).rejects.toMatchObject({
      code: 'ORDER_FORBIDDEN',
    })
    await network.channel('main').addCapability(capability)
    await broadcast(network, await transaction({}, { channel: 'main', creator }))
    const signature = async (message: Uint8Array) => Buffer.concat([await creator.sign(message), Buffer.of(0)])
    await expect(broadcast(network, await transaction({}, { channel: 'main', creator, signature }))).rejects.toMatchObject({
      code: 'ORDER_FORBIDDEN',
    })
  })

  it('takes only ordinary signatures on a config update and on its envelope', async () => {
    await using network = await startEnabled()
    const { config } = network.channel('main').config
    const update = ConfigUpdate.encode(computeConfigUpdate('main', config, configEdits.setBatchTimeout(config, 77)))
    const { signer, ...rest } = network.organization('Orderer').identity('admin')
    const admin = { ...rest, sign: (message: Uint8Array) => signer!.sign(message) }
    const seed = { nonce: new Uint8Array(24).fill(1), timestamp: Date.now() }
    const send = async (approver: typeof admin, sender: typeof admin) =>
      broadcast(network, await configUpdateEnvelope(update, [await signConfigUpdate(update, approver, seed.nonce)], sender, seed))
    await expect(send(alwaysBatching(admin), admin)).rejects.toMatchObject({ data: { reason: 'CONFIG_UPDATE_NOT_AUTHORIZED' } })
    await expect(send(admin, alwaysBatching(admin))).rejects.toMatchObject({ code: 'ORDER_FORBIDDEN' })
    await send(admin, admin)
  })
})

it('a peer takes only ordinary signatures on a request for a status', async () => {
  await using network = await startEnabled()
  const user = network.organization('Org1').identity('admin')
  const gateway = network.gateway({ ...user, signer: alwaysBatching({ sign: (message) => user.signer!.sign(message) }) })
  const request = { identity: user.identity, data: Uint8Array.of(1) }
  const authorize = async (signer: typeof user.signer) =>
    network.peers[0]!.api.authorize('gateway/CommitStatus', 'main', { ...request, signature: await signer!.sign(request.data) })
  await authorize(user.signer)
  await expect(authorize(gateway.identity.signer)).rejects.toMatchObject({ code: 'ENDORSER_BAD_SIGNATURE' })
})

it('a revocation takes effect although every node has verified the root', async () => {
  await using network = await startEnabled()
  const user = await member(network, 'Org1', 'mallory')
  const signer = batchedFormat.signer(user)
  const creator = { ...user, sign: (message: Uint8Array) => signer.sign(message) }
  const signedSteps = async () => {
    const bytes = proposalBytes(user.identity, { args: ['put', 'a', '1'] })
    const [envelope, signature] = await Promise.all([transaction({}, { channel: 'main', creator }), signer.sign(bytes)])
    expect(isBatched(signature)).toBe(true)
    return {
      endorse: () => network.peers[0]!.api.endorse(SignedProposal.encode({ proposalBytes: bytes, signature })),
      order: () => orderingOf(network).broadcast(new EnvelopeView(envelope)),
    }
  }
  const [before, after] = await Promise.all([signedSteps(), signedSteps()])
  await Promise.all([before.endorse(), before.order()])
  await network.channel('main').revoke('Org1', 'mallory')
  for (const step of [after.endorse, after.order]) await expect(step()).rejects.toThrow('revoked')
})

describe('the capability', () => {
  const lacking = (name: string): Partial<NetworkOptions> => ({
    overrides: {
      node(container, node) {
        if (node.name === name) container.wrap(Tokens.IdentityProvider, () => ({ signatureFormat: undefined as never }))
      },
    },
  })

  it('is refused while a node lacks the plugin or does not respond; if it is forced, that node halts', async () => {
    await using network = await start({ organizations: ['Org1', 'Org2', 'Org3'], ...lacking('peer0.org2') })
    const channel = network.channel('main')
    await network.peer('peer0.org3').stop()
    await expect(channel.addCapability(capability)).rejects.toThrow(/peer0.org2 would halt.*peer0.org3 did not respond/)
    const { blockNumber } = await channel.addCapability(capability, { force: true })
    await expect
      .poll(() => network.peer('peer0.org2').status().channels[0])
      .toMatchObject({
        height: blockNumber,
        halted: { message: expect.stringContaining('configure the identity plugin that provides it') },
      })
  })

  it.each([
    ['raft', 3],
    ['bft', 4],
  ])('halts a %s orderer that lacks the plugin, which says why', async (ordering, orderers) => {
    await using network = await start({ ordering, orderers, ...lacking('orderer2.orderer') })
    // A Raft leader without the plugin would refuse the update.
    const orderer = network.orderers.find(({ name }) => name === 'orderer2.orderer')!
    await orderer.stop()
    await network.channel('main').addCapability(capability, { force: true })
    await orderer.start()
    await write(network, network.gateway('Org1', BATCHING))
    await expect
      .poll(() => orderer.status().channels[0], { timeout: 60_000 })
      .toMatchObject({ halted: { message: expect.stringContaining('configure the identity plugin that provides it') } })
  })

  it('is refused by an orderer without the plugin', async () => {
    await using network = await startNetwork()
    await expect(network.channel('main').addCapability(capability)).rejects.toThrow(
      'configure the identity plugin that provides it',
    )
  })

  it('is refused on a channel that is shared with Fabric, even by force', async () => {
    await using network = await start({ channels: { main: { fabric: true } } })
    await expect(network.channel('main').addCapability(capability, { force: true })).rejects.toThrow('shared with Fabric')
  })

  it('is refused in the genesis block of a channel that is shared with Fabric, and when one is joined as such', async () => {
    const main = { capabilities: [capability] }
    await expect(start({ channels: { main: { ...main, fabric: true } } })).rejects.toThrow('shared with Fabric')
    await using network = await start({ channels: { main } })
    expect(() => checkServable(network.channel('main').config)).toThrow('set `fabric: false`')
  })

  it('cannot be removed, even by force', async () => {
    await using network = await startEnabled()
    const removal = network
      .channel('main')
      .update((config) => configEdits.setCapabilities(config, 'channel', ['V2_0']), { force: true })
    await expect(removal).rejects.toThrow('cannot be removed')
  })
})

describe('the wrapped plugin', () => {
  const load = (identity: unknown) =>
    loadPlugin('identity', { use: 'batched-signatures', options: { identity } }, import.meta.url)

  it('is selected in any form, and lends its capabilities', async () => {
    for (const form of [undefined, 'x509', x509Identity, { use: 'x509' }])
      expect((await load(form)).capabilities).toEqual({ verifies: true })
    expect((await load(pkcs11({ library: 'a', token: 'b', pin: { env: 'PIN' } }))).capabilities).toMatchObject({
      externalKeys: true,
    })
  })

  it.each([
    ['nothing-like-it', 'PLUGIN_NOT_FOUND'],
    ['level', 'PLUGIN_WRONG_KIND'],
    [7, 'PLUGIN_INVALID'],
    [{ use: 'x509', options: { cachesize: 1 } }, 'PLUGIN_BAD_OPTIONS'],
  ])('is checked when the network loads: %j', (identity, code) => expect(load(identity)).rejects.toMatchObject({ code }))
})
