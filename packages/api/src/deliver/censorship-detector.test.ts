import { describe, expect, it, onTestFinished } from 'vitest'
import { sleep } from '../concurrency/sleep.ts'
import { manualClock } from '../environment/clock.ts'
import { seededRandom } from '../environment/random.ts'
import { silentLogger } from '../environment/silent-logger.ts'
import { Block } from '../model/block.ts'
import type { DeliverEndpoint } from '../ports/dissemination.ts'
import { DeliverClient } from './deliver-client.ts'

const SIGNED = [Uint8Array.of(1)]
const block = (number: number, metadata = SIGNED): Block =>
  Block.of({ number, previousHash: new Uint8Array(32), dataHash: new Uint8Array(32) }, [], metadata)

interface Behavior {
  /** How long the orderer takes to send each new block. */
  readonly blockMs?: number
  /** The number of parts of 16 kB in which each block arrives, evenly over `blockMs`. Default: it arrives whole. */
  readonly parts?: number
  readonly repeatsOldBlock?: boolean
  readonly forgesHeaders?: boolean
}

/** Creates a client with 5 blocks whose first source is the first orderer. The channel has `chain.height` blocks. */
function setUp(...behaviors: Behavior[]) {
  const clock = manualClock()
  const chain = { height: 5 }
  const seen = { sources: [] as string[], headerStreams: 0, openHeaderStreams: 0, verified: 0 }
  const exists = async (number: number, signal: AbortSignal): Promise<boolean> => {
    while (number >= chain.height && !signal.aborted) await sleep(clock, 50, signal)
    return !signal.aborted
  }
  const orderers = behaviors.map(
    ({ blockMs = 0, parts = 0, repeatsOldBlock, forgesHeaders }, i): DeliverEndpoint => ({
      name: `orderer${i}`,
      async *deliver(from, signal, _onAnnounced, _onUnresponsive, onProgress) {
        const sendParts = async (): Promise<void> => {
          for (let part = 0; part < parts && !signal.aborted; part++) {
            await sleep(clock, blockMs / parts, signal)
            onProgress!(16_000)
          }
        }
        seen.sources.push(`orderer${i}`)
        if (parts > 0) await sendParts()
        if (signal.aborted) return
        yield block(from)
        if (repeatsOldBlock) yield block(from)
        for (let number = from + 1; await exists(number, signal); number++) {
          if (parts > 0) await sendParts()
          else if (blockMs > 0) await sleep(clock, blockMs, signal)
          if (!signal.aborted) yield block(number)
        }
      },
      async *headers(from, signal) {
        seen.headerStreams++
        seen.openHeaderStreams++
        try {
          if (forgesHeaders) yield block(from, [])
          else if (await exists(from, signal)) yield block(from)
        } finally {
          seen.openHeaderStreams--
        }
      },
    }),
  )
  const sink = {
    height: 5,
    async receive({ number }: Block) {
      if (number < sink.height) return 'known' as const
      sink.height++
      return 'accepted' as const
    },
  }
  const source = {
    isBft: true,
    orderers: () => orderers,
    async verifyHeader({ metadata }: Block) {
      seen.verified++
      return metadata === SIGNED ? ('good' as const) : ('bad' as const)
    },
  }
  const random = Object.assign(seededRandom(1), { float: () => 0 })
  const client = new DeliverClient({ sink, source, clock, random, logger: silentLogger, backoff: { min: 50, max: 50 } })
  onTestFinished(() => client.stop())
  const pass = async (seconds: number): Promise<void> => {
    client.start()
    for (let i = 0; i < seconds * 20; i++) {
      await new Promise((resolve) => setImmediate(resolve))
      clock.advance(50)
    }
  }
  return { client, chain, sink, source, seen, pass }
}

const WITHHOLDS = { blockMs: 1e9 }

describe('a deliver client on a BFT channel', () => {
  it('leaves sources that withhold a block whose header another orderer has', async () => {
    const { chain, sink, seen, pass } = setUp(WITHHOLDS, WITHHOLDS, {}, {})
    await pass(5)
    chain.height = 6
    await pass(10)
    expect(sink.height).toBe(6)
    expect(seen.sources).toEqual(['orderer0', 'orderer1', 'orderer2'])
  })

  it.each([300, 1900])('leaves a source that delays each block by %d ms', async (blockMs) => {
    const { chain, sink, pass } = setUp({ blockMs }, {}, {}, {})
    chain.height = 200
    await pass(10)
    expect(sink.height).toBe(200)
  })

  it('leaves a source that repeats an old block', async () => {
    const { client, pass } = setUp({ repeatsOldBlock: true }, {}, {}, {})
    await pass(1)
    expect([client.orderer, client.refused]).toEqual(['orderer1', { orderer0: 1 }])
  })

  it('keeps its source despite forged headers, and rarely verifies them', async () => {
    const { seen, pass } = setUp({}, { forgesHeaders: true }, {}, {})
    await pass(45)
    expect(seen.sources).toEqual(['orderer0'])
    expect(seen.verified).toBe(2)
  })

  it('verifies no header while the source keeps up, and closes its header streams when it stops', async () => {
    const { client, chain, sink, seen, pass } = setUp({}, {}, {}, {})
    for (; chain.height < 20; chain.height++) await pass(0.3)
    await pass(1)
    expect(sink.height).toBe(20)
    expect(seen).toMatchObject({ sources: ['orderer0'], verified: 0, openHeaderStreams: 3 })
    await client.stop()
    await new Promise((resolve) => setImmediate(resolve))
    expect(seen.openHeaderStreams).toBe(0)
  })

  it('gets a block that every orderer needs a long time to send', async () => {
    const slow = { blockMs: 12_000 }
    const { chain, sink, pass } = setUp(slow, slow, slow, slow)
    chain.height = 6
    await pass(40)
    expect(sink.height).toBe(6)
  })

  it.each([true, false])('stays with a source on a slow link once a correct one must be slow (BFT: %s)', async (isBft) => {
    const slow = { blockMs: 20_000, parts: 100 }
    const { chain, sink, source, seen, pass } = setUp(slow, slow, slow, slow)
    chain.height = 9
    Object.assign(source, { isBft, ordered: isBft ? undefined : chain.height })
    await pass(115)
    expect([sink.height, seen.sources.length]).toEqual([9, isBft ? 3 : 2])
  })

  it('leaves a source that trickles a block each time that it is its turn, while the others are fast', async () => {
    const { client, chain, sink, pass } = setUp({ blockMs: 20_000, parts: 100 }, {}, {}, {})
    for (const height of [6, 7, 8]) {
      chain.height = height
      await pass(10)
      expect(sink.height).toBe(height)
      await client.stop()
    }
  })

  it('opens header streams only from the moment that the channel uses BFT ordering', async () => {
    const { chain, sink, source, seen, pass } = setUp(WITHHOLDS, {}, {}, {})
    source.isBft = false
    chain.height = 6
    await pass(20)
    expect([sink.height, seen.headerStreams]).toEqual([5, 0])
    source.isBft = true
    await pass(5)
    expect(sink.height).toBe(6)
  })
})
