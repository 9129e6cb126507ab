import { Block } from '@heddle/api/ledger'
import { type Logger, manualClock, seededRandom, silentLogger, sleep } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { GossipError } from '../errors.ts'
import { MAX_ARRIVAL_WAIT_MS } from '../limits/limits.ts'
import type { OfferResult } from '../relay/chain.ts'
import { CatchUp } from './catch-up.ts'
import type { Pull } from './pull-plan.ts'
import type { PulledBlocks } from './pull-protocol.ts'

const MIB = 1024 * 1024
const TIMEOUT_MS = 10_000
const LIMITS = { parallel: 4, perSource: 4, blocks: 8, bytes: 2 * MIB, windows: 8, backoffMs: 100 }

interface Setup {
  readonly line?: number
  readonly grace?: number
  readonly isBlockArriving?: () => boolean
  readonly logger?: Logger
  /** Answers for the neighbors whose names start with `mallory`, which are one party, after `delay` milliseconds. */
  readonly hostile?: { readonly delay: number; readonly answer: (pull: Pull) => PulledBlocks }
}

/** Creates a gated chain and a neighbor that serves these blocks over a link of `line` bytes per second. */
function setUp(blocks: readonly Block[], setup: Setup = {}) {
  const { logger = silentLogger, hostile, grace = 0, isBlockArriving = () => false } = setup
  let { line = Number.POSITIVE_INFINITY } = setup
  const clock = manualClock()
  const taken: number[] = []
  const offsets: string[] = []
  let room = true
  let wake = (): void => {}
  const chain = {
    get next() {
      return taken.length
    },
    prepare: () => {},
    async offer({ number }: Block): Promise<OfferResult> {
      while (!room) await new Promise<void>((resolve) => (wake = resolve))
      if (number !== taken.length) return 'known'
      taken.push(number)
      return 'accepted'
    },
  }
  const travel = async (bytes: number): Promise<void> => {
    await new Promise(setImmediate)
    clock.advance(Math.min(TIMEOUT_MS, (bytes / line) * 1_000))
    if (bytes / line > TIMEOUT_MS / 1_000) throw new GossipError('GOSSIP_STREAM_BROKEN', 'no answer in time')
  }
  const fetch = async ({ from, count, offset, bytes: most }: Pull): Promise<PulledBlocks> => {
    const first = blocks[from]!.encode()
    if (first.length > most || offset > 0) {
      offsets.push(`${from}@${offset / LIMITS.bytes}`)
      const bytes = first.subarray(offset, offset + most)
      await travel(bytes.length)
      return { kind: 'part', bytes, total: first.length }
    }
    const small: Block[] = []
    let bytes = 0
    for (const block of blocks.slice(from, from + count)) {
      bytes += block.encode().length
      if (bytes > most) break
      small.push(block)
    }
    await travel(Math.min(bytes, most))
    return { kind: 'blocks', blocks: small }
  }
  const catchUp = new CatchUp({
    chain,
    limits: LIMITS,
    clock,
    random: seededRandom('pulls'),
    logger,
    grace,
    isBlockArriving,
    farLag: 4,
    maxBlockBytes: 100 * MIB,
    partyOf: (peer) => (peer.startsWith('mallory') ? 'Mallory' : peer),
    fetch: (pull, signal) =>
      pull.source.startsWith('mallory') ? sleep(clock, hostile!.delay, signal).then(() => hostile!.answer(pull)) : fetch(pull),
    onPulled: () => {},
    onMisbehavior: (_peer, why) => expect.unreachable(why),
  })
  const open = (): void => {
    room = true
    wake()
  }
  const carries = (bytes: number): void => {
    line = bytes
  }
  return { catchUp, clock, taken, offsets, open, shut: () => (room = false), carries }
}

const chainOf = (sizes: readonly number[]): Block[] =>
  sizes.map((bytes, i) => Block.create(i, new Uint8Array(32).fill(i), [new Uint8Array(bytes)]))

const until = async (holds: () => boolean): Promise<void> => {
  while (!holds()) await new Promise(setImmediate)
}

it("pulls a neighbor's blocks in order, and large blocks in chunks", async () => {
  const blocks = chainOf([100, 100, 5 * MIB, 100, 100, 3 * MIB, 9 * MIB, 100])
  const { catchUp, taken, offsets } = setUp(blocks)
  catchUp.onHeight('a', blocks.length)
  await until(() => taken.length === blocks.length)
  expect(taken).toEqual([0, 1, 2, 3, 4, 5, 6, 7])
  const chunks = [0, 0.25, 1.25, 2.25, 3.25, 4.25].map((windows) => `6@${windows}`)
  expect(offsets.filter((each) => each.startsWith('6@'))).toEqual(chunks)
  await catchUp.stop()
})

it('bounds the large blocks that wait for earlier ones', async () => {
  // Eight blocks that do not fit in memory together, behind one that the peer has no room for.
  const blocks = chainOf([100, ...new Array<number>(8).fill(12 * MIB)])
  const { catchUp, taken, open, shut } = setUp(blocks)
  const waiting = (): number => (catchUp as unknown as { largeBytes: number }).largeBytes
  shut()
  catchUp.onHeight('a', blocks.length)
  let most = 0
  for (let i = 0; i < 500; i++) {
    await new Promise(setImmediate)
    most = Math.max(most, waiting())
  }
  expect(most).toBeGreaterThan(12 * MIB)
  expect(most).toBeLessThanOrEqual(32 * MIB)
  open()
  await until(() => taken.length === blocks.length)
  expect(waiting()).toBe(0)
  await catchUp.stop()
})

it('requests less at a time on a link that is too slow for a full window', async () => {
  const blocks = chainOf([100, 1.5 * MIB, 1.5 * MIB, 100, 3 * MIB])
  const { catchUp, clock, taken } = setUp(blocks, { line: 60_000 })
  catchUp.onHeight('a', blocks.length)
  await until(() => {
    clock.advance(100)
    return taken.length === blocks.length || clock.monotonic() > 1_000_000
  })
  expect(taken).toEqual([0, 1, 2, 3, 4])
  await catchUp.stop()
})

it('fits the chunks of an announced block to the link, and keeps that size for the next block', async () => {
  const { catchUp, carries } = setUp(chainOf([5 * MIB]))
  const { signal } = new AbortController()
  const lengthFrom = async (offset: number): Promise<number> => {
    const answer = await catchUp.fetchChunk('a', 0, offset, signal)
    return answer.kind === 'part' ? answer.bytes.length : 0
  }
  catchUp.onHeight('a', 0)
  for (const mebibytes of [0.25, 0.5, 1, 2]) expect(await lengthFrom(0)).toBe(mebibytes * MIB)
  carries(60_000)
  expect(await lengthFrom(2 * MIB)).toBe(MIB / 2)
  expect(await lengthFrom(0)).toBe(MIB / 2)
  // A neighbor that sends nothing of a block is not retried.
  carries(1)
  await expect(lengthFrom(0)).rejects.toMatchObject({ code: 'GOSSIP_STREAM_BROKEN' })
  await catchUp.stop()
})

it.each([
  { missing: 1, arrivesFor: 5_000, pulledAt: 5_000 },
  { missing: 1, arrivesFor: Number.POSITIVE_INFINITY, pulledAt: MAX_ARRIVAL_WAIT_MS },
  { missing: 4, arrivesFor: Number.POSITIVE_INFINITY, pulledAt: 0 },
])('puts off a pull while a block arrives by gossip, within bounds: %o', async ({ missing, arrivesFor, pulledAt }) => {
  const isBlockArriving = (): boolean => clock.monotonic() < arrivesFor
  const { catchUp, clock, taken } = setUp(chainOf(new Array<number>(missing).fill(100)), { grace: 500, isBlockArriving })
  catchUp.onHeight('a', missing)
  for (; clock.monotonic() <= MAX_ARRIVAL_WAIT_MS; clock.advance(500)) {
    for (let i = 0; i < 5; i++) await new Promise(setImmediate)
    if (taken.length > 0) break
  }
  expect(clock.monotonic()).toBe(pulledAt)
  await catchUp.stop()
})

it('periodically logs why an advertised block does not arrive', async () => {
  const warned: object[] = []
  const warn = (fields: object): void => void warned.push(fields)
  const { catchUp, clock } = setUp(chainOf([100]), { line: 1, logger: { ...silentLogger, warn } })
  catchUp.onHeight('a', 1)
  while (clock.monotonic() < 300_000) {
    for (let i = 0; i < 5; i++) await new Promise(setImmediate)
    catchUp.warnIfStuck()
    clock.advance(1_000)
  }
  const fields = { block: 0, peers: ['a'], reason: 'no answer in time' }
  expect(warned).toEqual([fields, fields])
  await catchUp.stop()
})

it('drops a partial block once the chain has passed it', async () => {
  const { catchUp, taken, offsets } = setUp(chainOf([20 * MIB]))
  catchUp.onHeight('a', 1)
  await until(() => offsets.length === 2)
  taken.push(0)
  for (let i = 0; i < 50; i++) await new Promise(setImmediate)
  expect(offsets).toEqual(['0@0', '0@0.125'])
  expect((catchUp as unknown as { largeBytes: number }).largeBytes).toBe(0)
  await catchUp.stop()
})

const SMALL_BLOCKS = chainOf(new Array<number>(400).fill(100))

it.each<[string, number, (pull: Pull) => PulledBlocks]>([
  ['trickles chunks', 5_000, () => ({ kind: 'part', bytes: new Uint8Array(32 * 1024), total: 100 * MIB })],
  ['supplies one block at a time', 1_500, ({ from }) => ({ kind: 'blocks', blocks: SMALL_BLOCKS.slice(from, from + 1) })],
])('catches up from an honest neighbor while an organization with many neighbors %s', async (_, delay, answer) => {
  const { catchUp, clock, taken } = setUp(SMALL_BLOCKS, { hostile: { delay, answer } })
  for (let i = 0; i < 100; i++) catchUp.onHeight(`mallory${i}`, 1e6)
  catchUp.onHeight('honest', SMALL_BLOCKS.length)
  for (let second = 0; second < 4; second++) {
    clock.advance(1_000)
    catchUp.pump()
    for (let i = 0; i < 200; i++) await new Promise(setImmediate)
  }
  expect(taken.length).toBe(SMALL_BLOCKS.length)
  await catchUp.stop()
})
