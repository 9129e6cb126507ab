import type { BlockVerdict, DeliverEndpoint, PeerChannelHost } from '@heddle/api/dissemination'
import type { ManualClock } from '@heddle/api/internal/environment/clock'
import type { Block } from '@heddle/api/ledger'
import { manualClock, noMetrics, seededRandom, silentLogger, sleep } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { DeliverDissemination } from './deliver-dissemination.ts'

const block = (number: number, history = 'one'): Block =>
  ({ number, hash: () => Buffer.from(`${history} ${number}`) }) as unknown as Block

/** Creates a channel that accepts blocks in order, except those that `bad` selects. */
function channelWith(orderers: readonly DeliverEndpoint[], bad: (block: Block, from: string) => boolean = () => false) {
  const clock = manualClock()
  const taken: string[] = []
  const warnings: string[] = []
  let height = 1
  const reached = new Map<number, () => void>()
  // Only the members that direct delivery uses.
  const channel = {
    channel: 'main',
    mspId: 'Org1MSP',
    node: 'peer0',
    get height() {
      return height
    },
    async receive(given: Block, from: string): Promise<BlockVerdict> {
      if (given.number < height) return 'known'
      if (given.number > height) return 'ahead'
      if (bad(given, from)) return 'refused'
      height++
      taken.push(`${given.number} from ${from}`)
      reached.get(height)?.()
      return 'accepted'
    },
    blocks: () => {
      throw new Error('not asked')
    },
    block: async (number: number) => (number >= 0 && number < height ? block(number) : undefined),
    orderers: () => orderers,
    environment: {
      clock,
      random: seededRandom('deliver'),
      logger: {
        ...silentLogger,
        child: () => ({ ...silentLogger, warn: (_: object, message: string) => void warnings.push(message) }),
      },
      metrics: noMetrics,
      disk: undefined as never,
      transport: undefined as never,
    },
  } as unknown as PeerChannelHost
  const reach = (wanted: number) =>
    height >= wanted ? Promise.resolve() : new Promise<void>((resolve) => reached.set(wanted, resolve))
  /** Advances the clock through backoffs until the height is reached. */
  const run = async (wanted: number): Promise<void> => {
    let done = false
    const end = reach(wanted).then(() => {
      done = true
    })
    while (!done) {
      await new Promise(setImmediate)
      clock.advance(10_000)
    }
    await end
  }
  return { channel, taken, run, warnings, clock }
}

/** Advances the clock in steps, running promise callbacks in between. */
async function pass(clock: ManualClock, seconds: number): Promise<void> {
  for (let i = 0; i < seconds * 10; i++) {
    clock.advance(100)
    await new Promise(setImmediate)
  }
}

/** Creates an orderer that sends some blocks and then either waits or fails. */
function orderer(
  name: string,
  blocks: readonly number[],
  after: 'wait' | 'fail' = 'wait',
): DeliverEndpoint & { asked: number[] } {
  const asked: number[] = []
  return {
    name,
    asked,
    async *deliver(from, signal) {
      asked.push(from)
      for (const number of blocks) if (number >= from) yield block(number)
      if (after === 'fail') throw new Error('gone')
      if (!signal.aborted) await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }))
    },
  }
}

it('fails over to another orderer and resumes at the needed block', async () => {
  const a = orderer('a', [1, 2], 'fail')
  const b = orderer('b', [1, 2, 3, 4])
  const { channel, run } = channelWith([a, b])
  const deliver = new DeliverDissemination()
  await deliver.join(channel)
  await run(5)
  expect(deliver.status('main')).toMatchObject({ source: 'b' })
  expect(b.asked.at(-1)).toBeLessThanOrEqual(3)
  await deliver.stop()
})

it('fails over from an orderer whose block was rejected', async () => {
  const liar = orderer('liar', [1, 2, 3])
  const honest = orderer('honest', [1, 2, 3])
  const { channel, run, taken } = channelWith([liar, honest], ({ number }, from) => from === 'liar' && number === 2)
  const deliver = new DeliverDissemination()
  await deliver.join(channel)
  await run(4)
  expect(taken.slice(-2)).toEqual(['2 from honest', '3 from honest'])
  await deliver.stop()
})

it('fails over from an orderer that lags behind the peer', async () => {
  const behind = ['a', 'b'].map((name) => orderer(name, []))
  const [ahead, rest] = [orderer('c', [0, 1, 2, 3]), orderer('d', [])]
  const { channel, run, taken } = channelWith([...behind, ahead, rest])
  const deliver = new DeliverDissemination()
  await deliver.join(channel)
  await run(4)
  expect(taken.at(-1)).toBe('3 from c')
  await deliver.stop()
})

it('closes the orderer’s stream when leaving a channel', async () => {
  let ended = 0
  const only: DeliverEndpoint = {
    name: 'only',
    async *deliver(_from, signal) {
      yield block(1)
      await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }))
      ended++
    },
  }
  const { channel, run } = channelWith([only])
  const deliver = new DeliverDissemination()
  await deliver.join(channel)
  await run(2)
  await deliver.leave('main')
  expect(ended).toBe(1)
  expect(deliver.status('main')).toEqual({})
})

it('passes announced blocks to preverify before they are delivered', async () => {
  const preverified: number[] = []
  const only: DeliverEndpoint = {
    name: 'only',
    async *deliver(_from, _signal, announced) {
      announced?.(block(1))
      yield block(1)
    },
  }
  const { channel, run } = channelWith([only])
  channel.preverify = ({ number }) => preverified.push(number)
  const deliver = new DeliverDissemination()
  await deliver.join(channel)
  await run(2)
  expect(preverified[0]).toBe(1)
  await deliver.stop()
})

it('resets the backoff after a long-lived stream', async () => {
  let asked = 0
  let isGone = true
  let cut = (): void => {}
  const only: DeliverEndpoint = {
    name: 'only',
    async *deliver() {
      asked++
      if (!isGone)
        await new Promise<void>((resolve) => {
          cut = resolve
        })
      yield* []
      throw new Error('gone')
    },
  }
  const { channel } = channelWith([only])
  const clock = channel.environment.clock as ManualClock
  const pass = async (time: number): Promise<void> => {
    clock.advance(time)
    await new Promise(setImmediate)
  }
  const deliver = new DeliverDissemination()
  await deliver.join(channel)
  for (let i = 0; i < 12; i++) await pass(10_000)
  isGone = false
  await pass(10_000)
  await pass(3_600_000)
  const before = asked
  cut()
  await pass(0)
  await pass(50)
  expect(asked).toBe(before + 1)
  cut()
  await deliver.stop()
})

it('stops during a backoff, and without any orderer', async () => {
  const { channel } = channelWith([])
  const deliver = new DeliverDissemination()
  await deliver.join(channel)
  await new Promise(setImmediate)
  await deliver.stop()
})

it.each(['good', 'forked'] as const)(
  'reports a fork when an orderer has a validly signed conflicting block (verification result: %s)',
  async (finding) => {
    const other: DeliverEndpoint = {
      name: 'other',
      async *deliver(from) {
        yield block(from, 'another')
      },
    }
    const { channel, run } = channelWith([orderer('a', [1, 2, 3], 'fail')])
    const deliver = new DeliverDissemination()
    await deliver.join(channel)
    await run(4)
    channel.orderers = () => [other]
    channel.verifyBlock = async (given, { after } = {}) => (given.number === after!.number + 1 ? finding : 'bad')
    const forked = new Promise<[Block, Block]>((resolve) => {
      channel.reportFork = (...blocks) => resolve(blocks)
    })
    await deliver.join(channel)
    expect((await forked).map((each) => `${each.hash()}`)).toEqual(['one 3', 'another 3'])
    await deliver.stop()
  },
)

it('warns about an orderer that lags behind the peer, but not about one at the same height', async () => {
  const warned: string[] = []
  for (const blocks of [[1, 2, 3], [1]]) {
    const { channel, run } = channelWith([orderer('a', [0, 1, 2, 3], 'fail')])
    const deliver = new DeliverDissemination()
    await deliver.join(channel)
    await run(4)
    const logger = { ...silentLogger, warn: ({ block }: { block: number }) => warned.push(`${blocks.length}: ${block}`) }
    Object.assign(channel.environment, { logger: { ...logger, child: () => logger } })
    channel.orderers = () => [orderer('b', blocks)]
    await deliver.join(channel)
    for (let i = 0; i < 3; i++) {
      await new Promise(setImmediate)
      ;(channel.environment.clock as ManualClock).advance(10_000)
    }
    await new Promise(setImmediate)
    await deliver.stop()
  }
  expect(warned).toEqual(['1: 3'])
})

it('warns once when no orderer delivers blocks', async () => {
  const refusing = (name: string): DeliverEndpoint => ({
    name,
    // biome-ignore lint/correctness/useYield: it throws before the first block
    async *deliver() {
      throw new Error('FORBIDDEN')
    },
  })
  const { channel, warnings, clock } = channelWith([refusing('orderer0'), refusing('orderer1')])
  const dissemination = new DeliverDissemination()
  await dissemination.join(channel)
  for (let i = 0; i < 100; i++) {
    clock.advance(1000)
    await new Promise(setImmediate)
  }
  await dissemination.stop()
  expect(warnings).toEqual(['no orderer is delivering blocks to this peer; its ledger is not advancing'])
})

it('fails over from a hung orderer once the next block is known to exist', async () => {
  let unresponsive: string | undefined
  const endpoint = (name: string): DeliverEndpoint => ({
    name,
    async *deliver(_from, signal) {
      unresponsive ??= name
      yield block(0)
      if (name !== unresponsive) yield block(1)
      await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }))
    },
  })
  const { channel, taken, clock } = channelWith([endpoint('one'), endpoint('two')])
  const dissemination = new DeliverDissemination()
  await dissemination.join(channel)
  await pass(clock, 20)
  // An idle channel looks the same.
  expect(taken).toEqual([])
  Object.assign(channel, { ordered: 2 })
  await pass(clock, 3)
  expect(taken).toHaveLength(1)
  expect(taken).not.toContain(`1 from ${unresponsive}`)
  await dissemination.stop()
})

it('adapts the stall timeout to large blocks on a slow link', async () => {
  let [sent, asked] = [0, 0]
  const slow = (name: string): DeliverEndpoint => ({
    name,
    async *deliver(from, signal) {
      asked++
      for (let number = from; ; number++) {
        await sleep(clock, number < 20 ? 5_000 : 1e9, signal)
        if (signal.aborted) return
        sent++
        yield block(number)
      }
    },
  })
  const { channel, taken, clock } = channelWith([slow('one'), slow('two')])
  Object.assign(channel, { ordered: 20 })
  const dissemination = new DeliverDissemination()
  await dissemination.join(channel)
  await pass(clock, 150)
  await dissemination.stop()
  expect(taken).toHaveLength(19)
  // No more streams are abandoned once the timeout has adapted to the link.
  expect([sent, asked]).toEqual([21, 4])
})

it('fails over from an unresponsive orderer on an idle channel, unless it is the only one', async () => {
  const blocks = [1, 2, 3]
  const asked: string[] = []
  const falling = (name: string): DeliverEndpoint => ({
    name,
    async *deliver(_from, signal, _announced, unresponsive) {
      asked.push(name)
      setImmediate(() => unresponsive?.())
      await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }))
      yield* []
    },
  })
  const { channel, run, taken } = channelWith([falling('a'), falling('b'), orderer('c', blocks)])
  const deliver = new DeliverDissemination()
  await deliver.join(channel)
  await run(4)
  expect(taken.at(-1)).toBe('3 from c')
  await deliver.stop()

  asked.length = 0
  const alone = channelWith([falling('only')])
  await deliver.join(alone.channel)
  await pass(alone.clock, 20)
  expect(asked).toEqual(['only'])
  await deliver.stop()
})
