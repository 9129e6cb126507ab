import { SOURCE_RATE_MEMORY_MS } from '@heddle/api/internal/deliver/limits'
import { ManualClock } from '@heddle/api/internal/environment/clock'
import { CATCH_UP_SOURCE_TIMEOUT_MS, CATCH_UP_TIMEOUTS_PER_ORGANIZATION } from '@heddle/api/internal/ordering/limits'
import { Block } from '@heddle/api/ledger'
import { SeekContentType, SeekInfo } from '@heddle/api/model'
import type { Transport } from '@heddle/api/transport'
import type { Environment } from '@heddle/api/utilities'
import { silentLogger, sleep } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import { plainProvider } from '../../test/support/channel/plain-identity.fixture.ts'
import { CatchUp } from './catch-up.ts'
import type { OrderedChain } from './ordered-chain.ts'

it.each(['stall', 'send large forged blocks late'])(
  'spends only a few timeouts on the nodes of an organization that %s',
  async (kind) => {
    const clock = new ManualClock()
    const stop = new AbortController()
    const asked: string[] = []
    const forged = Block.create(1, Uint8Array.of(1), [new Uint8Array(30e6)]).encode()
    const transport = {
      self: 'self',
      async *stream({ to }: { to: string }, _request: Uint8Array, signal: AbortSignal) {
        asked.push(to)
        if (to === 'honest') stop.abort()
        else clock.advance(CATCH_UP_SOURCE_TIMEOUT_MS * (kind === 'stall' ? 1 : 0.9))
        signal.throwIfAborted()
        yield forged
      },
    }
    const silent = Array.from({ length: 64 }, (_, i) => `silent${i}`)
    const catchUp = new CatchUp({
      channel: 'main',
      chain: { tip: { number: 0 }, isBft: false } as OrderedChain,
      environment: { clock, transport, logger: silentLogger } as unknown as Environment,
      provider: plainProvider,
      members: () => [...silent, 'honest'],
      mspIdOf: (node) => (node === 'honest' ? 'HonestMSP' : 'MalloryMSP'),
      adopted: () => {},
    })
    await catchUp.pull(1, 1, stop.signal)
    expect(asked).toEqual([...silent.slice(0, CATCH_UP_TIMEOUTS_PER_ORGANIZATION + (kind === 'stall' ? 0 : 1)), 'honest'])
  },
)

describe('on a BFT channel whose next block takes 80 s to arrive', () => {
  function setUp(senders: readonly string[]) {
    const clock = new ManualClock()
    const transfers: string[] = []
    let stop = new AbortController()
    const stream: Transport['stream'] = async function* ({ to }, request, signal, _onUnresponsive, onProgress) {
      if (SeekInfo.decode(request).contentType === SeekContentType.BLOCK) {
        signal!.throwIfAborted()
        if (!senders.includes(to)) throw new Error('it does not have the block')
        for (let part = 0; part < 400 && !signal!.aborted; part++) {
          await sleep(clock, 200, signal!)
          onProgress!(25_000)
        }
        transfers.push(signal!.aborted ? 'given up' : `from ${to}`)
        // The test ends here, so that it needs no valid block.
        if (!signal!.aborted) stop.abort()
        throw new Error('ended')
      }
      yield Block.create(1, Uint8Array.of(1), []).encode()
    }
    const catchUp = new CatchUp({
      channel: 'main',
      chain: { tip: { number: 0 }, isBft: true } as OrderedChain,
      environment: { clock, transport: { self: 'self', stream }, logger: silentLogger } as unknown as Environment,
      provider: plainProvider,
      members: () => ['self', 'a', 'b', 'c'],
      adopted: () => {},
    })
    /** Returns what became of the transfers of one pull. */
    async function run(pull = (signal: AbortSignal) => catchUp.pull(1, 1, signal)): Promise<string[]> {
      stop = new AbortController()
      let isSettled = false
      void Promise.allSettled([pull(stop.signal)]).then(() => (isSettled = true))
      while (!isSettled) {
        await new Promise((resolve) => setImmediate(resolve))
        clock.advance(100)
      }
      return transfers.splice(0)
    }
    return { clock, catchUp, run }
  }

  it('waits for it once more than f sources were too slow, and remembers that for a while', async () => {
    const { clock, catchUp, run } = setUp(['a', 'b', 'c'])
    expect(await run()).toEqual(['given up', 'given up', 'from c'])
    expect(await run((signal) => catchUp.pullFromEach(['a'], signal))).toEqual(['from a'])
    clock.advance(SOURCE_RATE_MEMORY_MS)
    expect(await run((signal) => catchUp.pullFromEach(['a'], signal))).toEqual(['given up'])
  })

  it('then fetches it from one source at a time', async () => {
    const { catchUp, run } = setUp(['a', 'b', 'c'])
    await run()
    const fromBoth = async (signal: AbortSignal) =>
      void (await Promise.all(['a', 'b'].map((node) => catchUp.pullFromEach([node], signal))))
    expect(await run(fromBoth)).toEqual(['from a'])
  })

  it('never waits for it because of one source, however often that one trickles', async () => {
    const { run } = setUp(['a'])
    expect(new Set([...(await run()), ...(await run())])).toEqual(new Set(['given up']))
  })
})
