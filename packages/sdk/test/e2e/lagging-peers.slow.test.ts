import { setImmediate as turn } from 'node:timers/promises'
import type { EnvelopeView } from '@heddle/api/ledger'
import { OrderError } from '@heddle/api/ordering-service'
import { type ManualClock } from '@heddle/api/utilities'
import type { EndorserEndpoint } from '@heddle/core/internal/node/directory'
import { OrdererNode } from '@heddle/core/internal/node/orderer-node'
import { PeerNode } from '@heddle/core/internal/node/peer/peer-node'
import { createNetwork, defineChaincode, definePlugin, manualClock, type Network } from '@heddle/sdk'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { afterEach, beforeEach, expect, it, type MockInstance, vi } from 'vitest'
import { asset, text } from '../support/network/asset.fixture.ts'

/** Commits on Org2's peer wait for this. */
let disk: PromiseWithResolvers<void> | undefined

/** How many more times Org2's peer returns the previous version of a key. */
let stale = 0

/** A state database that commits the genesis block immediately and delays later blocks. */
class NewStateDB extends MemoryStateDB {
  override async commit(...args: Parameters<MemoryStateDB['commit']>) {
    if (args[1].blockNumber > 0) await disk?.promise
    return super.commit(...args)
  }
}

class HangingStateDB extends MemoryStateDB {
  override async commit(...args: Parameters<MemoryStateDB['commit']>) {
    await disk?.promise
    return super.commit(...args)
  }

  override snapshot() {
    const snapshot = super.snapshot()
    const read = snapshot.get.bind(snapshot)
    snapshot.get = (namespace, key) => {
      const found = read(namespace, key)
      if (key !== 'hot' || found === undefined || stale-- <= 0) return found
      return { ...found, version: { ...found.version, blockNumber: found.version.blockNumber - 1 } }
    }
    return snapshot
  }
}

const stateDb = definePlugin<'stateDb'>({
  name: 'hanging-state',
  provides: 'stateDb',
  capabilities: { durable: false, snapshot: true, richQuery: false },
  create: ({ node }) => ({
    open: async () => {
      if (node === 'peer1.org2') return new NewStateDB()
      return node === 'peer0.org2' ? new HangingStateDB() : new MemoryStateDB()
    },
    close: async () => {},
  }),
})

let clock: ManualClock
let network: Network
beforeEach(async () => {
  disk = undefined
  stale = 0
  clock = manualClock()
  network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    stateDb,
    clock,
    debug: { determinism: false },
    base: import.meta.url,
    chaincodes: { asset: { chaincode: asset, endorsement: "OR('Org1MSP.peer','Org2MSP.peer')" } },
  })
})
afterEach(async () => {
  disk?.resolve()
  await network.stop()
})

/**
 * Resolves when the gateway requests the height of Org2's peer. The endorsers have then disagreed, and only the clock
 * decides the outcome.
 */
function disagreement(reach?: EndorserEndpoint['reach']): Promise<void> {
  const honest = PeerNode.prototype.endorserEndpoint
  const asked = Promise.withResolvers<void>()
  const endpoint = vi.spyOn(PeerNode.prototype, 'endorserEndpoint').mockImplementation(function (this: PeerNode, channel) {
    const real = honest.call(this, channel)
    if (this.name !== 'peer0.org2' || vi.isMockFunction(real.reach)) return real
    const answer = reach ?? real.reach
    vi.spyOn(real, 'reach').mockImplementation((...args) => {
      endpoint.mockRestore()
      asked.resolve()
      return answer(...args)
    })
    return real
  })
  return asked.promise
}

/** Advances the clock until `waiting` settles, and returns its result. */
async function later<T>(waiting: Promise<T>): Promise<T> {
  let over = false
  const end = () => {
    over = true
  }
  waiting.then(end, end)
  while (!over) {
    clock.advance(100)
    await turn()
  }
  return waiting
}

it("serves the previous state while a peer's disk hangs in the middle of a block", async () => {
  const contract = network.gateway('Org1').contract('asset')
  await contract.submit('put', 'a', '1')
  await network.channel('main').synchronize()
  disk = Promise.withResolvers()
  await contract.submit('put', 'a', '2')
  const there = { endorsingOrganizations: ['Org2MSP'] }
  expect(text(await later(contract.evaluate('get', 'a', there)))).toBe('1')
  const transaction = await later(contract.newProposal('put', 'b', '1', there).endorse())
  expect(await (await transaction.submit()).getStatus()).toMatchObject({ successful: true })
  disk.resolve()
  await network.channel('main').synchronize()
  expect(text(await contract.evaluate('get', 'a', there))).toBe('2')
})

it('fails an endorsement that needs a block which a hung peer lacks, and names the peer', async () => {
  const contract = network.gateway('Org1', { timeouts: { endorse: 60_000 } }).contract('asset')
  await contract.submit('put', 'a', '1')
  await network.channel('main').synchronize()
  disk = Promise.withResolvers()
  await contract.submit('put', 'a', '2')
  const both = { endorsingOrganizations: ['Org1MSP', 'Org2MSP'] }
  await expect(later(contract.newProposal('add', 'a', '1', both).endorse())).rejects.toMatchObject({
    code: 'ENDORSE_UNAVAILABLE',
    data: { details: [{ node: 'peer0.org2' }] },
  })
  disk.resolve()
  expect(text((await contract.newProposal('add', 'a', '1', both).endorse()).getResult())).toBe('3')
})

it('does not blame the chaincode for a key that changes on every endorsement attempt', async () => {
  const contract = network.gateway('Org1').contract('asset')
  await contract.submit('put', 'hot', '1')
  stale = 10
  await contract.submit('add', 'hot', '1', { endorsingOrganizations: ['Org1MSP', 'Org2MSP'] })
  stale = 1_000
  await expect(contract.submit('add', 'hot', '1', { endorsingOrganizations: ['Org1MSP', 'Org2MSP'] })).rejects.toMatchObject({
    code: 'ENDORSERS_DISAGREE',
    data: { difference: { kind: 'version', key: 'hot' } },
  })
})

it('retries endorsers that read another channel on which one of them is a block behind', async () => {
  const reader = defineChaincode({
    async read(stub, key = '') {
      return (await stub.invokeChaincode('asset', ['get', key], 'main')).payload
    },
  })
  await using side = await createNetwork({
    organizations: ['Org1', 'Org2'],
    channels: { main: {}, side: {} },
    stateDb,
    clock,
    base: import.meta.url,
    chaincodes: {
      asset: { chaincode: asset, endorsement: "OR('Org1MSP.peer','Org2MSP.peer')" },
      reader: { chaincode: reader, endorsement: "AND('Org1MSP.peer','Org2MSP.peer')" },
    },
  })
  const gateway = side.gateway('Org1')
  await gateway.channel('main').contract('asset').submit('put', 'a', '1')
  await side.channel('main').synchronize()
  disk = Promise.withResolvers()
  await gateway.channel('main').contract('asset').submit('put', 'a', '2')
  const endorsing = gateway.channel('side').contract('reader').newProposal('read', 'a').endorse()
  endorsing.catch(() => {})
  // Give the endorsers time to disagree.
  for (let i = 0; i < 200; i++) await turn()
  disk.resolve()
  expect(text((await endorsing).getResult())).toBe('2')
  disk = Promise.withResolvers()
  await gateway.channel('main').contract('asset').submit('put', 'a', '3')
  // The error arrives within the usual client timeout and does not blame the chaincode.
  const disagreed = disagreement()
  const waiting = gateway.channel('side').contract('reader').newProposal('read', 'a').endorse()
  await disagreed
  await expect(later(waiting)).rejects.toMatchObject({
    code: 'ENDORSE_UNAVAILABLE',
    data: { details: [{ node: 'peer0.org1' }, { node: 'peer0.org2' }] },
  })
  disk.resolve()
})

it("returns a retryable error while an organization's only peer lacks the block that defines the chaincode", async () => {
  const contract = network.gateway('Org2').contract('asset')
  await contract.submit('put', 'a', '1')
  await network.channel('main').synchronize()
  disk = Promise.withResolvers()
  await network.organization('Org2').addPeer('peer1.org2')
  await network.peer('peer0.org2').stop()
  expect(text(await contract.evaluate('get', 'a'))).toBe('1')
  expect(text((await contract.newProposal('add', 'a', '1').endorse()).getResult())).toBe('2')
  const ofOrg2 = () => contract.evaluate('get', 'a', { endorsingOrganizations: ['Org2MSP'] })
  await expect(ofOrg2()).rejects.toMatchObject({ code: 'EVALUATE_UNAVAILABLE', duty: 'retry' })
  disk.resolve()
  await network.channel('main').synchronize()
  expect(text(await ofOrg2())).toBe('1')
  await expect(network.gateway('Org2').contract('none').evaluate('get', 'a')).rejects.toMatchObject({ code: 'EVALUATE_REFUSED' })
})

it("waits for a peer that lacks the block with its organization's approval", async () => {
  const endorsement = "AND('Org1MSP.peer','Org2MSP.peer')"
  await using three = await createNetwork({
    organizations: ['Org1', { name: 'Org2', peers: ['peer2', 'peer1'] }, 'Org3'],
    stateDb,
    clock,
    base: import.meta.url,
    chaincodes: { asset: { chaincode: asset, endorsement } },
  })
  const own = ['peer2.org2', 'peer1.org2'].map((name) => three.peer(name))
  for (const peer of own) await peer.stop()
  const upgrade = { chaincode: asset, endorsement, version: '2', sequence: 2 }
  await three.channel('main').deploy('asset', upgrade)
  for (const peer of own) await peer.start()
  await three.channel('main').synchronize()
  disk = Promise.withResolvers()
  // The organization that was down approves the committed definition.
  await three.channel('main').deploy('asset', upgrade)
  await own[0]!.stop()
  const endorsing = three.gateway('Org2').contract('asset').newProposal('put', 'a', '1').endorse()
  endorsing.catch(() => {})
  for (let i = 0; i < 200; i++) await turn()
  disk.resolve()
  expect((await endorsing).getEndorsers().toSorted()).toEqual(['Org1MSP', 'Org2MSP'])
})

it("bases a config update on the orderers' configuration, even if no peer has committed it yet", async () => {
  await using lone = await createNetwork({ organizations: ['Org2'], stateDb, clock, base: import.meta.url })
  const channel = lone.channel('main')
  const honest = OrdererNode.prototype.broadcastEndpoint
  const endpoint = vi.spyOn(OrdererNode.prototype, 'broadcastEndpoint').mockImplementation(function (this: OrdererNode, name) {
    const real = honest.call(this, name)
    const broadcast = async (envelope: EnvelopeView) => {
      await real.broadcast(envelope)
      throw new OrderError('ORDER_OUTCOME_UNKNOWN', 'the orderer ended before it answered')
    }
    return Object.create(real, { broadcast: { value: broadcast } })
  })
  disk = Promise.withResolvers()
  // The response is lost, but the orderer's ledger shows the block.
  const first = await later(channel.setBatchTimeout(5)).catch((error: unknown) => error)
  endpoint.mockRestore()
  expect(first).toMatchObject({ code: 'NETWORK_PEERS_STUCK', data: { blockNumber: 1 } })
  const next = channel.setBatchTimeout(6)
  next.catch(() => {})
  for (let i = 0; i < 200; i++) await turn()
  disk.resolve()
  await later(next)
  expect(channel.config.ordering.batchTimeout).toBe(6)
})

it("reports a commit only once the same peer's state contains it", async () => {
  const contract = network.gateway('Org1').contract('asset')
  const other = network.gateway('Org2')
  await contract.submit('put', 'a', '1')
  await network.channel('main').synchronize()
  disk = Promise.withResolvers()
  const commit = await (await contract.newProposal('put', 'a', '2').endorse()).submit()
  await commit.getStatus()
  const status = other.newCommit(commit.getBytes()).getStatus()
  const first = await Promise.race([status, turn(undefined).then(() => turn('nothing yet'))])
  expect(first).toBe('nothing yet')
  disk.resolve()
  expect(await status).toMatchObject({ successful: true })
  expect(text(await other.contract('asset').evaluate('get', 'a'))).toBe('2')
})

it('lets a peer that reports an unreachable height delay only one rejection', async () => {
  const honest = PeerNode.prototype.endorserEndpoint
  const lying = new Map<PeerNode, EndorserEndpoint>()
  let reach: MockInstance<EndorserEndpoint['reach']> | undefined
  const endpoint = vi.spyOn(PeerNode.prototype, 'endorserEndpoint').mockImplementation(function (this: PeerNode, channel) {
    const real = honest.call(this, channel)
    if (this.name !== 'peer0.org2') {
      if (!vi.isMockFunction(real.reach)) reach = vi.spyOn(real, 'reach')
      return real
    }
    const known = lying.get(this) ?? Object.create(real, { height: { value: 2 ** 50 }, isHeightLive: { value: false } })
    lying.set(this, known)
    return known
  })
  const contract = network.gateway('Org1', { timeouts: { endorse: 60_000 } }).contract('asset')
  await expect(later(contract.newProposal('fail').endorse())).rejects.toMatchObject({ code: 'ENDORSE_UNAVAILABLE' })
  await expect(later(contract.newProposal('fail').endorse())).rejects.toMatchObject({ code: 'ENDORSE_REFUSED' })
  // For a remote peer each wait is a request, and requests that are never canceled would fill the connection.
  expect(reach?.mock.calls.map(([, signal]) => signal?.aborted)).toEqual([true])
  endpoint.mockRestore()
})

it('reports disagreeing endorsers before the deadline, even if one does not report its height', async () => {
  const odd = defineChaincode({ run: async (stub) => stub.putState('a', Buffer.from(String(Math.random()))) })
  await network.channel('main').deploy('odd', { chaincode: odd, endorsement: "AND('Org1MSP.peer','Org2MSP.peer')" })
  const disagreed = disagreement(() => new Promise(() => {}))
  const endorsing = network.gateway('Org1').contract('odd').newProposal('run').endorse()
  await disagreed
  await expect(later(endorsing)).rejects.toMatchObject({ code: 'ENDORSERS_DISAGREE' })
})

it('lets the client retry if endorsers read different versions and one does not report its height', async () => {
  const contract = network.gateway('Org1').contract('asset')
  await contract.submit('put', 'hot', '1')
  stale = 1
  const disagreed = disagreement(() => new Promise(() => {}))
  const endorsing = contract.newProposal('add', 'hot', '1', { endorsingOrganizations: ['Org1MSP', 'Org2MSP'] }).endorse()
  await disagreed
  await expect(later(endorsing)).rejects.toMatchObject({ code: 'ENDORSE_UNAVAILABLE', duty: 'retry' })
})

it('does not wait for a remote peer that lost its ledger if another peer of its organization can endorse', async () => {
  const honest = PeerNode.prototype.endorserEndpoint
  const distant = new Map<EndorserEndpoint, EndorserEndpoint>()
  const spy = vi.spyOn(PeerNode.prototype, 'endorserEndpoint').mockImplementation(function (this: PeerNode, channel) {
    const real = honest.call(this, channel)
    const known = distant.get(real) ?? Object.create(real, { isHeightLive: { value: false } })
    distant.set(real, known)
    return known
  })
  const contract = network.gateway('Org1').contract('asset')
  for (let i = 0; i < 120; i++) await contract.submit('put', 'a', String(i))
  await network.channel('main').synchronize()
  disk = Promise.withResolvers()
  await network.organization('Org2').addPeer('peer1.org2')
  const both = { endorsingOrganizations: ['Org1MSP', 'Org2MSP'] }
  // The gateway rotates among the peers of an organization.
  for (let i = 0; i < 4; i++) expect(text((await contract.newProposal('add', 'a', '1', both).endorse()).getResult())).toBe('120')
  expect(text(await network.gateway('Org2').contract('asset').evaluate('get', 'a'))).toBe('119')
  spy.mockRestore()
})

it('returns a retryable error, not an unsatisfiable policy, while remote peers are briefly unavailable', async () => {
  const code = { chaincode: defineChaincode({ run: (stub) => stub.putState('a', Buffer.from('1')) }) }
  await network.channel('main').deploy('both', { ...code, endorsement: "AND('Org1MSP.peer','Org2MSP.peer')" })
  await network.channel('main').deploy('others', { ...code, endorsement: "AND('Org1MSP.peer','Org2MSP.admin')" })
  const honest = PeerNode.prototype.endorserEndpoint
  const away = vi.spyOn(PeerNode.prototype, 'endorserEndpoint').mockImplementation(function (this: PeerNode, channel) {
    const real = honest.call(this, channel)
    return this.name === 'peer0.org2' ? Object.create(real, { alive: { value: false } }) : real
  })
  const endorse = (chaincode: string) => network.gateway('Org1').contract(chaincode).newProposal('run').endorse()
  await expect(endorse('both')).rejects.toMatchObject({
    code: 'ENDORSE_UNAVAILABLE',
    duty: 'retry',
    data: { details: [{ node: 'peer0.org2', mspId: 'Org2MSP' }] },
  })
  await expect(endorse('others')).rejects.toMatchObject({ code: 'ENDORSE_POLICY_UNSATISFIABLE' })
  away.mockRestore()
})
