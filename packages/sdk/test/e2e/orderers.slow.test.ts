import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { EnvelopeView } from '@heddle/api/ledger'
import { type Consenter, type LogChannel, OrderError, type OrderedLogProvider, orderingFromLog } from '@heddle/consensus-kit'
import { createNetwork, definePlugin, type Network, seededRandom } from '@heddle/sdk'
import { MemoryLogs } from '@heddle/testkit'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { asset, BOTH, text } from '../support/network/asset.fixture.ts'

/** The names of the orderers that accepted an envelope, in order. */
let taken: string[]
/** The orderers that order an envelope but lose the response. */
let losingResponses: Set<string>
let network: Network

/** Returns an ordering plugin for three orderers on one log. It records submissions and can lose responses. */
const sharedLog = () => {
  const logs = new MemoryLogs(seededRandom('shared log'))
  return definePlugin<'ordering'>({
    name: 'shared-log',
    provides: 'ordering',
    capabilities: { faultModel: 'crash', simulable: true, nodes: { min: 1 } },
    create: ({ node }) => watched(orderingFromLog({ provider: watchedLogs(logs.provider(), node) }), node),
  })
}

/** By orderer name, how far the peers were ahead of the orderer when it opened its log. */
const missed = new Map<string, Awaited<ReturnType<NonNullable<LogChannel['furthest']>>>>()

function watchedLogs(provider: OrderedLogProvider, node: string): OrderedLogProvider {
  return {
    ...provider,
    async open(channel, about) {
      missed.set(node, await about.furthest?.(new AbortController().signal))
      return provider.open(channel, about)
    },
  }
}

function watched(consenter: Consenter, node: string): Consenter {
  return {
    start: () => consenter.start(),
    stop: () => consenter.stop(),
    validateMetadata: (previous, next) => consenter.validateMetadata(previous, next),
    isConsenter: (config, identity) => consenter.isConsenter(config, identity),
    join(host) {
      const service = consenter.join(host)
      return {
        start: () => service.start(),
        stop: () => service.stop(),
        configure: (submission, signal) => service.configure(submission, signal),
        receive: (from, message, identity) => service.receive(from, message, identity),
        adopted: (tip, block, durable) => service.adopted(tip, block, durable),
        status: () => service.status(),
        failed: service.failed,
        async submit(submission, signal) {
          taken.push(node)
          const ordered = await service.submit(submission, signal)
          if (losingResponses.has(node)) throw new OrderError('ORDER_OUTCOME_UNKNOWN', 'the answer was lost')
          return ordered
        },
      }
    },
  }
}

beforeEach(async () => {
  taken = []
  losingResponses = new Set()
  network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    orderers: 3,
    ordering: sharedLog(),
    base: import.meta.url,
    chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
  })
  taken = []
})
afterEach(() => network.stop())

const contract = () => network.gateway('Org1').contract('asset')

/** Returns the validation code of each ledger entry with this transaction ID. */
async function entries(txId: string): Promise<number[]> {
  const codes: number[] = []
  for await (const block of network.channel('main').blocks())
    for (let i = 0; i < block.data.length; i++) if (block.envelope(i).txId === txId) codes.push(block.metadataAt(2)[i]!)
  return codes
}

describe('several orderers', () => {
  it('are used round-robin', async () => {
    for (const key of ['a', 'b', 'c', 'd', 'e', 'f']) await contract().submit('put', key, '1')
    const first = taken.slice(0, 3)
    expect(new Set(first).size).toBe(3)
    expect(taken).toEqual([...first, ...first])
  })

  it('continue when one stops, which catches up with the same blocks after a restart', async () => {
    await contract().submit('put', 'a', '1')
    await network.orderer('orderer1.orderer').stop()
    taken = []
    for (const key of ['b', 'c', 'd', 'e']) await contract().submit('put', key, '1')
    expect(new Set(taken)).toEqual(new Set(['orderer0.orderer', 'orderer2.orderer']))
    await network.orderer('orderer1.orderer').start()
    // All three order again. The third must have caught up, or it could not number its block.
    for (const key of ['f', 'g', 'h']) await contract().submit('put', key, '1')
    expect(taken).toContain('orderer1.orderer')
    const height = network.channel('main').height
    await network.orderer('orderer0.orderer').stop()
    await network.orderer('orderer2.orderer').stop()
    // The peers now pull blocks from the orderer that was down.
    await contract().submit('put', 'i', '1')
    await network.channel('main').synchronize()
    expect(network.channel('main').height).toBe(height + 1)
    expect(network.orderer('orderer1.orderer').height('main')).toBe(height + 1)
    expect(new Set(network.peers.map((peer) => peer.commitHash('main'))).size).toBe(1)
  })

  it('learn from the peers that they lag behind an orderer that is down', async () => {
    await contract().submit('put', 'a', '1')
    const [first, second, third] = network.orderers
    await second!.stop()
    await third!.stop()
    await contract().submit('put', 'b', '1')
    await network.channel('main').synchronize()
    await first!.stop()
    await second!.start()
    expect(missed.get(second!.name)).toMatchObject({ peer: expect.stringMatching(/^peer0\.org[12]$/) })
    await first!.start()
    expect(missed.get(first!.name)).toBeUndefined()
  })

  it('reject a transaction while all are down, and accept it once one is back', async () => {
    const withShortTimeout = network.gateway('Org1', { timeouts: { submit: 1_000 } }).contract('asset')
    const transaction = await withShortTimeout.newProposal('add', 'n', '1').endorse()
    for (const orderer of network.orderers) await orderer.stop()
    await expect(transaction.submit()).rejects.toMatchObject({ code: 'SUBMIT_UNAVAILABLE', duty: 'retry' })
    await network.orderer('orderer2.orderer').start()
    expect(await (await transaction.submit()).getStatus()).toMatchObject({ successful: true })
    for (const orderer of network.orderers) await orderer.start()
    expect(await entries(transaction.getTransactionId())).toEqual([0])
  })

  it('get the same bytes when one loses its response, and the transaction commits once', async () => {
    losingResponses.add('orderer0.orderer').add('orderer1.orderer')
    for (let i = 1; i <= 3; i++) {
      const transaction = await contract().newProposal('add', 'sum', '1').endorse()
      expect(await (await transaction.submit()).getStatus()).toMatchObject({ successful: true })
      const codes = await entries(transaction.getTransactionId())
      expect(codes.filter((code) => code === 0)).toHaveLength(1)
      expect(text(await contract().evaluate('get', 'sum'))).toBe(String(i))
    }
  })

  it('never commit twice when all lose their responses and the client resubmits after OUTCOME_UNKNOWN', async () => {
    for (const { name } of network.orderers) losingResponses.add(name)
    const transaction = await contract().newProposal('add', 'sum', '1').endorse()
    const attempt = () => transaction.submit().catch((error: unknown) => error)
    for (let i = 0; i < 3; i++) {
      const outcome = await attempt()
      // If the peer has already committed the transaction, the outcome is known after all.
      if (outcome instanceof Error) expect(outcome).toMatchObject({ code: 'OUTCOME_UNKNOWN', duty: 'ask-status' })
    }
    losingResponses.clear()
    expect(await (await transaction.submit()).getStatus()).toMatchObject({ successful: true })
    const codes = await entries(transaction.getTransactionId())
    expect(codes.filter((code) => code === 0)).toHaveLength(1)
    expect(codes.filter((code) => code !== 0 && code !== 9)).toEqual([])
    expect(text(await contract().evaluate('get', 'sum'))).toBe('1')
  })
})

it('an orderer that lost both its disk and its log recovers the blocks from the peers', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-lost-'))
  const open = (logs: MemoryLogs, begins: number): Promise<Network> =>
    createNetwork({
      organizations: ['Org1', 'Org2'],
      ordering: definePlugin<'ordering'>({
        name: 'lost-log',
        provides: 'ordering',
        capabilities: { faultModel: 'crash', simulable: true, nodes: { min: 1 } },
        create: () => orderingFromLog({ provider: { ...logs.provider(), startsAfterBlock: () => begins } }),
      }),
      base: import.meta.url,
      storage: { folder },
      chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
    })
  try {
    const before = await open(new MemoryLogs(seededRandom('first')), 0)
    for (const key of ['a', 'b', 'c']) await before.gateway('Org1').contract('asset').submit('put', key, '1')
    const { height } = before.channel('main')
    await before.stop()
    await rm(join(folder, 'nodes', 'orderer0.orderer', 'ledgers'), { recursive: true })
    await using after = await open(new MemoryLogs(seededRandom('second')), height - 1)
    const asset = after.gateway('Org1').contract('asset')
    await asset.submit('put', 'd', text(await asset.evaluate('get', 'c')))
    await after.channel('main').synchronize()
    expect(after.channel('main').height).toBe(height + 1)
    expect(after.orderer('orderer0.orderer').height('main')).toBe(height + 1)
    expect(new Set(after.peers.map((peer) => peer.commitHash('main'))).size).toBe(1)
  } finally {
    await rm(folder, { recursive: true })
  }
})

it('an orderer that is still opening its channels returns a retryable error', async () => {
  let opened: Promise<unknown> = Promise.resolve()
  await using two = await createNetwork({
    organizations: ['Org1'],
    channels: { main: {}, side: {} },
    overrides: {
      async channel(_container, { channel, node }) {
        if (channel === 'side' && node.role === 'orderer') await opened
      },
    },
  })
  const [orderer] = two.orderers
  const broadcast = (channel: string) => orderer!.api.broadcast(channel, new EnvelopeView(new Uint8Array(0)))
  await orderer!.stop()
  const held = Promise.withResolvers<void>()
  opened = held.promise
  const starting = orderer!.start()
  await expect.poll(() => orderer!.api.channels).toEqual(['main'])
  await expect(broadcast('side')).rejects.toMatchObject({ code: 'NODE_STOPPED', duty: 'retry' })
  held.resolve()
  await starting
  await expect(broadcast('side')).rejects.toMatchObject({ code: expect.stringMatching(/^ORDER_/) })
  await expect(broadcast('none')).rejects.toMatchObject({ code: 'NODE_UNKNOWN_CHANNEL' })
})
