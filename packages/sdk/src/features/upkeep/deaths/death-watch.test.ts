import { setImmediate as turn } from 'node:timers/promises'
import { manualClock, silentLogger } from '@heddle/api/utilities'
import { MemoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { describe, expect, it } from 'vitest'
import { ATTEMPT_OUTAGE_CHECK_MS } from '../limits.ts'
import { AttemptTurns, type BlockAttempts } from './block-attempts.ts'
import { DeathWatch } from './death-watch.ts'

const HEIGHT = 10
const PIPELINE_BLOCKS = 3
const never = (): Promise<never> => new Promise(() => {})
const survive = async (): Promise<void> => {}

/** A peer with the channels `a` and `b`. A start without a stop before it follows a death. */
async function peer() {
  const disk = new MemoryDisk()
  for (const channel of ['a', 'b']) await disk.makeFolder(`ledgers/${channel}`)
  return async (height = HEIGHT) => {
    const [clock, retrier] = [manualClock(), { isOutage: false }]
    const environment = { disk, clock, logger: silentLogger }
    const deps = { node: 'peer0', environment, retrier, turns: new AttemptTurns(), pipelineBlocks: PIPELINE_BLOCKS }
    const watch = await DeathWatch.start({ ...deps, isPersistent: true })
    const [a, b] = [watch.of('a'), watch.of('b')]
    for (const each of [a, b]) await each.opened(height)
    return { a, b, clock, retrier, stop: () => watch.stop() }
  }
}

/** Resolves when the process is in an attempt that it will not survive. */
function dieAt(attempts: BlockAttempts, block: number): Promise<void> {
  expect(attempts.isNeeded(block)).toBe(true)
  return new Promise((resolve) => void attempts.run(block, () => Promise.resolve(resolve()).then(never)))
}

/** Returns a peer that has died once in ordinary operation, and once in an attempt of a block of `a`. */
async function diedTwiceAt(block: number) {
  const start = await peer()
  await start()
  await dieAt((await start()).a, block)
  return start
}

describe('deaths at a block', () => {
  it('need no attempts after a clean stop, and after a death only of the blocks in the pipeline', async () => {
    const start = await peer()
    await (await start()).stop()
    expect((await start()).a.isNeeded(HEIGHT)).toBe(false)
    const { a } = await start()
    expect([0, HEIGHT, HEIGHT + 2, HEIGHT + 3].map((block) => a.isNeeded(block))).toEqual([false, true, true, false])
  })

  it('halt that channel alone after the third, also across a clean stop', async () => {
    const start = await diedTwiceAt(HEIGHT + 2)
    const third = await start()
    expect(third.a.fatalBlock).toBeUndefined()
    for (const block of [HEIGHT, HEIGHT + 1]) await third.a.run(block, survive)
    await dieAt(third.a, HEIGHT + 2)
    await (await start(HEIGHT + 2)).stop()
    const { a, b } = await start(HEIGHT + 2)
    expect(a.refusal(HEIGHT + 2)).toMatchObject({ code: 'PEER_BLOCK_FATAL', data: { block: HEIGHT + 2, channel: 'a' } })
    expect([b.fatalBlock, b.isNeeded(HEIGHT + 2)]).toEqual([undefined, false])
  })

  it('let no other channel commit during the last attempt', async () => {
    const { a, b } = await (await diedTwiceAt(HEIGHT))()
    expect(b.isNeeded(1_000)).toBe(true)
    const events: string[] = []
    const work = (name: string) => async () => {
      events.push(`${name} begins`)
      await turn()
      events.push(`${name} ends`)
    }
    await Promise.all([a.run(HEIGHT, work('a')), b.run(1_000, work('b'))])
    expect(events).toEqual(['a begins', 'a ends', 'b begins', 'b ends'])
    expect(b.isNeeded(1_001)).toBe(false)
  })

  it('let other channels commit beside a slow block after the first', async () => {
    const start = await peer()
    await start()
    const { a, b } = await start()
    await dieAt(a, HEIGHT)
    expect(await b.run(HEIGHT, async () => 'committed')).toBe('committed')
  })

  it.each(['before', 'after'])(
    'spare a block that was in progress at the second, if it comes %s the fatal one',
    async (order) => {
      const start = await peer()
      await start()
      const second = await start()
      await Promise.all([dieAt(second.a, HEIGHT), dieAt(second.b, HEIGHT)])
      const third = await start()
      if (order === 'before') void third.b.run(HEIGHT, turn)
      await dieAt(third.a, HEIGHT)
      if (order === 'after') void third.b.run(HEIGHT, never)
      await turn()
      const { a, b } = await start()
      expect([a.fatalBlock, b.fatalBlock]).toEqual([HEIGHT, undefined])
    },
  )

  it('begin no last attempt while a block of another channel is in progress', async () => {
    const start = await diedTwiceAt(HEIGHT)
    const { a, b } = await start()
    await dieAt(b, HEIGHT)
    void a.run(HEIGHT, never)
    await turn()
    expect((await start()).a.fatalBlock).toBeUndefined()
  })

  it('never add up across blocks', async () => {
    const start = await diedTwiceAt(HEIGHT)
    for (let block = HEIGHT + 1; block < HEIGHT + 6; block++) {
      const { a } = await start(block - 1)
      expect(a.fatalBlock).toBeUndefined()
      await dieAt(a, block)
    }
  })

  it('do not blame a channel for the deaths at a block of another', async () => {
    const start = await diedTwiceAt(HEIGHT)
    for (let i = 0; i < 2; i++) await dieAt((await start()).b, HEIGHT)
    expect((await start()).b.fatalBlock).toBeUndefined()
  })

  it('count from zero after a clean stop', async () => {
    const start = await diedTwiceAt(HEIGHT)
    await (await start()).stop()
    await start()
    await dieAt((await start()).a, HEIGHT)
    expect((await start()).a.fatalBlock).toBeUndefined()
  })

  it('do not count an attempt that was survived, and keep the count if the block was refused', async () => {
    const start = await diedTwiceAt(HEIGHT)
    await (await start()).a.run(HEIGHT, survive, () => false)
    const { a } = await start()
    expect(a.fatalBlock).toBeUndefined()
    await dieAt(a, HEIGHT)
    expect((await start()).a.fatalBlock).toBe(HEIGHT)
    // As after a rebuild of the state.
    expect((await start(HEIGHT + 1)).a.fatalBlock).toBeUndefined()
  })

  it('neither count nor stop other channels while the block waits for private data', async () => {
    const start = await diedTwiceAt(HEIGHT)
    const { a, b } = await start()
    void a.run(HEIGHT, () => a.whileWaiting(never))
    await b.run(HEIGHT, survive)
    expect((await start()).a.fatalBlock).toBeUndefined()
  })

  it('neither count nor stop other channels while a backend is down', async () => {
    const start = await diedTwiceAt(HEIGHT)
    const { a, b, clock, retrier } = await start()
    await dieAt(a, HEIGHT)
    await clock.advance(ATTEMPT_OUTAGE_CHECK_MS)
    retrier.isOutage = true
    await clock.advance(ATTEMPT_OUTAGE_CHECK_MS)
    await b.run(HEIGHT, survive)
    expect((await start()).a.fatalBlock).toBeUndefined()
  })
})
