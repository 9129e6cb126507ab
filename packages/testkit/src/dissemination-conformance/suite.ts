import assert from 'node:assert/strict'
import type { Dissemination } from '@heddle/api/dissemination'
import { Block } from '@heddle/api/ledger'
import type { Environment } from '@heddle/api/utilities'
import { longChain } from '../block-store-conformance/chain.ts'
import { registerSuite, ruleTimeout, type SuiteOptions, type TestApi } from '../test-api.ts'
import { turn, until, within } from '../wait.ts'
import { FakeOrderer, type OrdererBehavior } from './fake-orderer.ts'
import { FakePeer } from './fake-peer.ts'
import { type InstantClock, instantEnvironment, type LogLine } from './instant-environment.ts'

/** A dissemination plugin under test, not yet started. */
export interface DisseminationSubject {
  readonly dissemination: Dissemination
  dispose(): Promise<void>
}

/** The options of {@link disseminationConformance}. */
export interface DisseminationSuite extends SuiteOptions {
  readonly name: string
  /** Creates the plugin for one test. The peer's environment fires timers immediately, and the tests read its log. */
  create(environment: Environment): Promise<DisseminationSubject> | DisseminationSubject
  /** A disk and a transport, for a plugin that needs them. Default: none. */
  readonly environment?: Partial<Environment>
  /** The number of blocks that the plugin may prefetch while the peer applies backpressure. Default: 16. */
  readonly readAhead?: number
}

interface Harness {
  readonly dissemination: Dissemination
  readonly environment: Environment
  readonly clock: InstantClock
  readonly log: readonly LogLine[]
  readonly readAhead: number
  dispose(): Promise<void>
  until(condition: () => boolean, what: string): Promise<void>
  settled<T>(promise: Promise<T>, what: string): Promise<T>
}

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, i) => from + i)
const fails = (after: number): OrdererBehavior => ({ kind: 'fails', after })

/** Starts the plugin and joins a new peer to it. */
async function joined(harness: Harness, orderers: FakeOrderer[], height = 0, chain: readonly Block[] = []): Promise<FakePeer> {
  const peer = new FakePeer(harness.environment, orderers, chain.slice(0, height))
  await harness.dissemination.start()
  await harness.dissemination.join(peer)
  return peer
}

/** Allows the peer's last block to be requested again, which checks that the orderer has the same block. */
function assertRequestsFrom(height: number, request: number | undefined): void {
  assert.ok(
    request === height || request === height - 1,
    `the peer has ${height} blocks, but the request starts at block ${request}`,
  )
}

/** Lets all runnable work finish. Anything still pending afterward is blocked. */
async function settle(): Promise<void> {
  for (let i = 0; i < 50; i++) await turn()
}

/** Returns the chain with block `at` replaced by one with a wrong previous hash. */
function forged(chain: readonly Block[], at: number): Block[] {
  const { number } = chain[at]!
  return [...chain.slice(0, at), Block.create(number, new Uint8Array(32).fill(9), [Uint8Array.of(1)]), ...chain.slice(at + 1)]
}

const tests: Record<string, (harness: Harness) => Promise<void>> = {
  'delivers each block once and in order, from the genesis block': async (harness) => {
    const chain = longChain(30)
    const peer = await joined(harness, [new FakeOrderer('orderer0', chain)])
    await harness.until(() => peer.height === 30, 'the whole chain')
    assert.deepEqual(peer.received, range(0, 30))
    assert.deepEqual([...new Set(peer.verdicts)], ['accepted'])
  },

  "resumes at the peer's height": async (harness) => {
    const chain = longChain(20)
    const orderer = new FakeOrderer('orderer0', chain)
    const peer = await joined(harness, [orderer], 12, chain)
    await harness.until(() => peer.height === 20, 'the rest of the chain')
    assert.deepEqual(peer.received, range(12, 20))
    assertRequestsFrom(12, orderer.requests[0])
  },

  'delivers new blocks as they are ordered': async (harness) => {
    const chain = longChain(12)
    const orderer = new FakeOrderer('orderer0', chain.slice(0, 2))
    const peer = await joined(harness, [orderer])
    for (let number = 2; number < 12; number++) {
      await harness.until(() => peer.height === number, `block ${number - 1}`)
      orderer.append(chain[number]!)
    }
    await harness.until(() => peer.height === 12, 'the last block')
    assert.deepEqual(peer.received, range(0, 12))
  },

  'loses no block when an orderer fails mid-stream': async (harness) => {
    const chain = longChain(25)
    const orderers = [new FakeOrderer('orderer0', chain, [fails(7)]), new FakeOrderer('orderer1', chain, [fails(9)])]
    const peer = await joined(harness, orderers)
    await harness.until(() => peer.height === 25, 'the whole chain')
    assert.deepEqual(peer.received, range(0, 25))
  },

  'fails over when an orderer closes the stream without an error': async (harness) => {
    const chain = longChain(10)
    const silent = Array.from({ length: 100_000 }, (): OrdererBehavior => ({ kind: 'ends', after: 0 }))
    const peer = await joined(harness, [new FakeOrderer('orderer0', chain, silent), new FakeOrderer('orderer1', chain)])
    await harness.until(() => peer.height === 10, 'the whole chain')
    assert.deepEqual(peer.received, range(0, 10))
  },

  'fails over and closes all its streams, also on a BFT channel and when a client has seen later blocks': async (harness) => {
    const chain = longChain(6)
    await harness.dissemination.start()
    for (const hint of [{ ordered: chain.length }, { isBft: true }]) {
      const orderers = [new FakeOrderer('orderer0', chain, [fails(3)]), new FakeOrderer('orderer1', chain)]
      const peer = new FakePeer(harness.environment, orderers)
      const verifyHeader = (header: Block) => peer.verifyBlock(header, { headerOnly: true })
      await harness.dissemination.join(Object.assign(peer, hint, { verifyHeader }))
      await harness.until(() => peer.height === chain.length, `the whole chain, given ${JSON.stringify(hint)}`)
      await harness.dissemination.leave(peer.channel)
      await harness.until(() => orderers.every(({ open }) => open === 0), 'all streams to close')
    }
  },

  'finds the only one of five orderers that is up': async (harness) => {
    const chain = longChain(3)
    const down = Array.from({ length: 100_000 }, () => fails(0))
    const peer = await joined(
      harness,
      range(0, 5).map((i) => new FakeOrderer(`orderer${i}`, chain, i === 3 ? [] : down)),
    )
    await harness.until(() => peer.height === 3, 'the whole chain')
  },

  'backs off and retries when all orderers are down': async (harness) => {
    const chain = longChain(5)
    const down = [fails(0), fails(0), fails(0), fails(0)]
    const orderers = [new FakeOrderer('orderer0', chain, down), new FakeOrderer('orderer1', chain, down)]
    const peer = await joined(harness, orderers)
    await harness.until(() => peer.height === 5, 'the whole chain')
    assert.ok(harness.clock.waits.length > 0, 'the plugin retried without a backoff')
    assert.ok(harness.clock.waits.every((delay) => delay > 0 && Number.isFinite(delay)))
  },

  'waits until the config lists an orderer': async (harness) => {
    const orderers: FakeOrderer[] = []
    const peer = await joined(harness, orderers)
    await settle()
    assert.equal(peer.height, 0)
    orderers.push(new FakeOrderer('orderer0', longChain(3)))
    await harness.until(() => peer.height === 3, 'the whole chain')
  },

  'uses the orderers of the current config': async (harness) => {
    const chain = longChain(8)
    const old = new FakeOrderer('old', chain, [fails(4)])
    const orderers = [old]
    const peer = await joined(harness, orderers)
    orderers.splice(0, 1, new FakeOrderer('new', chain))
    await harness.until(() => peer.height === 8, 'the whole chain')
    assert.equal(old.requests.length, 1, 'an orderer that was removed from the config must not be called again')
  },

  'logs a block that the peer rejects and fails over to another orderer': async (harness) => {
    const chain = longChain(10)
    const lies: OrdererBehavior = { kind: 'forges', blocks: forged(chain, 4) }
    const liar = new FakeOrderer(
      'liar',
      chain,
      Array.from({ length: 50 }, () => lies),
    )
    const orderers = [liar]
    const peer = await joined(harness, orderers)
    await harness.until(() => peer.verdicts.includes('refused'), 'the forged block')
    orderers.push(new FakeOrderer('honest', chain))
    await harness.until(() => peer.height === 10, 'the whole chain')
    assert.deepEqual(peer.received, range(0, 10))
    assert.ok(
      harness.log.some(({ level }) => level === 'warn' || level === 'error'),
      'the rejected block was not logged',
    )
  },

  'requests a missing block again': async (harness) => {
    const chain = longChain(10)
    const orderer = new FakeOrderer('orderer0', chain, [{ kind: 'skips' }, { kind: 'skips' }])
    const peer = await joined(harness, [orderer])
    await harness.until(() => peer.height === 10, 'the whole chain')
    assert.deepEqual(peer.received, range(0, 10))
  },

  'continues when the peer has received blocks from another source': async (harness) => {
    const chain = longChain(12)
    const orderer = new FakeOrderer('orderer0', chain.slice(0, 3))
    const peer = await joined(harness, [orderer])
    await harness.until(() => peer.height === 3, 'the first blocks')
    peer.accepted.push(...chain.slice(3, 8))
    orderer.append(...chain.slice(3))
    await harness.until(() => peer.height === 12, 'the whole chain')
  },

  "respects the peer's backpressure": async (harness) => {
    const orderer = new FakeOrderer('orderer0', longChain(200))
    const peer = new FakePeer(harness.environment, [orderer])
    let open = (): void => {}
    peer.gate = new Promise((resolve) => {
      open = resolve
    })
    await harness.dissemination.start()
    await harness.dissemination.join(peer)
    await harness.until(() => peer.open > 0, 'a first block')
    await settle()
    assert.equal(peer.maxConcurrent, 1, 'the next block must wait until the peer has accepted the previous one')
    assert.ok(orderer.given <= harness.readAhead + 1, `${orderer.given} blocks were fetched despite backpressure`)
    open()
    await harness.until(() => peer.height === 200, 'the whole chain')
    assert.equal(peer.maxConcurrent, 1)
  },

  'join returns without waiting for blocks': async (harness) => {
    const peer = new FakePeer(harness.environment, [])
    await harness.dissemination.start()
    await harness.settled(harness.dissemination.join(peer), 'join()')
  },

  'leave closes the stream, and no block is delivered afterward': async (harness) => {
    const chain = longChain(40)
    const orderer = new FakeOrderer('orderer0', chain.slice(0, 20))
    const peer = await joined(harness, [orderer])
    await harness.until(() => peer.height >= 5, 'some blocks')
    await harness.settled(harness.dissemination.leave(peer.channel), 'leave()')
    peer.closed = true
    orderer.append(...chain.slice(20))
    await settle()
    assert.equal(peer.receivedAfterClose, 0)
    assert.equal(orderer.open, 0, 'the stream to the orderer is still open')
  },

  'leaving one channel does not affect another': async (harness) => {
    const chain = longChain(4)
    const orderer = new FakeOrderer('orderer0', chain.slice(0, 2))
    const left = await joined(harness, [new FakeOrderer('orderer0', chain)])
    const other = new FakePeer(harness.environment, [orderer], [], 'other')
    await harness.dissemination.join(other)
    await harness.dissemination.leave(left.channel)
    orderer.append(...chain.slice(2))
    await harness.until(() => other.height === 4, 'the blocks of the channel that was not left')
    await harness.dissemination.leave(other.channel)
  },

  "resumes at the peer's height when a channel is joined again": async (harness) => {
    const chain = longChain(20)
    const orderer = new FakeOrderer('orderer0', chain.slice(0, 10))
    const peer = await joined(harness, [orderer])
    await harness.until(() => peer.height === 10, 'the first blocks')
    await harness.settled(harness.dissemination.leave(peer.channel), 'leave()')
    orderer.append(...chain.slice(10))
    await harness.dissemination.join(peer)
    await harness.until(() => peer.height === 20, 'the whole chain')
    assert.deepEqual(peer.received, range(0, 20))
    assertRequestsFrom(10, orderer.requests.at(-1))
  },

  'stop closes all streams while blocks are arriving': async (harness) => {
    const chain = longChain(60)
    const orderers = [new FakeOrderer('orderer0', chain.slice(0, 30)), new FakeOrderer('orderer1', chain.slice(0, 30))]
    const peer = await joined(harness, orderers)
    await harness.until(() => peer.height >= 5, 'some blocks')
    await harness.settled(harness.dissemination.stop(), 'stop()')
    peer.closed = true
    for (const orderer of orderers) orderer.append(...chain.slice(30))
    await settle()
    assert.equal(peer.receivedAfterClose, 0)
    assert.deepEqual(
      orderers.map(({ open }) => open),
      [0, 0],
    )
  },

  'stop cancels a pending retry': async (harness) => {
    const down = Array.from({ length: 100_000 }, () => fails(0))
    const orderer = new FakeOrderer('orderer0', longChain(3), down)
    await joined(harness, [orderer])
    await harness.until(() => orderer.requests.length > 2, 'some attempts')
    await harness.settled(harness.dissemination.stop(), 'stop()')
    const { length } = orderer.requests
    await settle()
    assert.equal(orderer.requests.length, length)
  },

  'stop under backpressure resolves once the peer accepts the block': async (harness) => {
    const orderer = new FakeOrderer('orderer0', longChain(30))
    const peer = new FakePeer(harness.environment, [orderer])
    let open = (): void => {}
    peer.gate = new Promise((resolve) => {
      open = resolve
    })
    await harness.dissemination.start()
    await harness.dissemination.join(peer)
    await harness.until(() => peer.open > 0, 'a first block')
    const stopped = harness.dissemination.stop()
    open()
    await harness.settled(stopped, 'stop()')
    const { height } = peer
    peer.closed = true
    await settle()
    assert.equal(peer.height, height)
    assert.equal(peer.receivedAfterClose, 0)
  },

  'stop is idempotent and safe before start, and leave ignores an unknown channel': async (harness) => {
    await harness.settled(harness.dissemination.stop(), 'stop()')
    await harness.settled(harness.dissemination.stop(), 'stop()')
    await harness.settled(harness.dissemination.leave('never joined'), 'leave()')
  },

  'keeps channels separate': async (harness) => {
    const chains = [longChain(15, 1), longChain(15, 3)]
    await harness.dissemination.start()
    const peers = chains.map(
      (chain, i) => new FakePeer(harness.environment, [new FakeOrderer(`orderer${i}`, chain)], [], `channel${i}`),
    )
    for (const peer of peers) await harness.dissemination.join(peer)
    await harness.until(() => peers.every(({ height }) => height === 15), 'both chains')
    await harness.settled(harness.dissemination.leave('channel0'), 'leave()')
    for (const [i, peer] of peers.entries()) {
      assert.deepEqual(
        peer.accepted.map((block) => Buffer.from(block.hash())),
        chains[i]!.map((block) => Buffer.from(block.hash())),
      )
    }
  },

  'returns its status as plain data, also for an unknown channel': async (harness) => {
    const peer = await joined(harness, [new FakeOrderer('orderer0', longChain(3))])
    await harness.until(() => peer.height === 3, 'the whole chain')
    for (const channel of [peer.channel, 'unknown']) {
      const status = harness.dissemination.status(channel)
      assert.deepEqual(structuredClone(status), { ...status })
    }
  },
}

/**
 * Registers the conformance tests of a dissemination plugin, on one peer with in-process orderers: ordered delivery
 * despite orderer faults, backpressure, and clean shutdown.
 */
export function disseminationConformance(api: TestApi, suite: DisseminationSuite): void {
  const timeoutMs = ruleTimeout(suite)
  let seed = 0
  const create = async (): Promise<Harness> => {
    const { environment, clock, log } = instantEnvironment(++seed, suite.environment)
    const { dissemination, dispose } = await suite.create(environment)
    return {
      dissemination,
      environment,
      clock,
      log,
      readAhead: suite.readAhead ?? 16,
      dispose,
      until: (condition, what) => until(timeoutMs, condition, what),
      settled: (promise, what) => within(timeoutMs, promise, what),
    }
  }
  const name = `Dissemination: ${suite.name}`
  // The harness's own timeout comes first, because its message says what it waited for.
  registerSuite(
    api,
    { name, rules: tests, create, dispose: (harness) => harness.dispose() },
    { ...suite, timeoutMs: 2 * timeoutMs },
  )
}
