import { ManualClock } from '@heddle/api/internal/environment/clock'
import { EnvelopeView } from '@heddle/api/ledger'
import {
  ChaincodeAction,
  ChaincodeActionPayload,
  Envelope,
  Payload,
  ProposalResponsePayload,
  Transaction,
} from '@heddle/api/model'
import { ReadWriteSetBuilder } from '@heddle/core/internal/endorse/read-write-set'
import { describe, expect, it } from 'vitest'
import { settled } from '../../../core/test/support/order/ordering.fixture.ts'
import { type BatchingOptions, BatchPacer, resolveBatching } from './batch-pacer.ts'

/** A clock that only the test advances, but that does not report itself as manual, so that the pacer measures load. */
class SteppedClock extends ManualClock {
  override readonly manual = false as unknown as true
}

function setup(batching: Partial<BatchingOptions> = {}, batchTimeout = 1_000) {
  const clock = new SteppedClock()
  const load = { ingress: 0, inFlight: 0, blocks: 0 }
  const cuts: { at: number; size: number }[] = []
  let pending = 0
  const pacer = new BatchPacer({
    clock,
    load: () => load,
    batchTimeout: () => batchTimeout,
    pending: () => pending,
    cut: () => {
      cuts.push({ at: clock.monotonic(), size: pending })
      pending = 0
      load.blocks++
    },
    batching,
  })
  return {
    clock,
    cuts,
    pacer,
    load,
    arrive(count = 1, envelope?: () => EnvelopeView) {
      for (let i = 0; i < count; i++) {
        pending++
        load.inFlight++
        pacer.arrived(envelope?.())
      }
    },
    durable() {
      load.inFlight = pending
      load.blocks = 0
      pacer.released()
    },
    async pass(milliseconds: number) {
      for (let i = 0; i < milliseconds; i++) {
        clock.advance(1)
        await settled()
      }
    },
  }
}

function writing(key: string, collection?: string): EnvelopeView {
  const set = new ReadWriteSetBuilder()
  if (collection === undefined) set.write('chaincode', key, Uint8Array.of(1))
  else set.writePrivate('chaincode', collection, key, Uint8Array.of(1))
  const proposalResponsePayload = ProposalResponsePayload.encode({ extension: ChaincodeAction.encode({ results: set.encode() }) })
  const data = Transaction.encode({
    actions: [{ payload: ChaincodeActionPayload.encode({ action: { proposalResponsePayload } }) }],
  })
  return new EnvelopeView(Envelope.encode({ payload: Payload.encode({ data }) }))
}

describe('batch pacer', () => {
  it('cuts a single envelope immediately', async () => {
    const { arrive, cuts } = setup()
    arrive()
    await settled()
    expect(cuts).toEqual([{ at: 0, size: 1 }])
  })

  it('cuts sequential envelopes immediately, however many arrive', async () => {
    const { arrive, cuts, durable } = setup()
    for (let i = 0; i < 50; i++) {
      arrive()
      await settled()
      durable()
    }
    expect(cuts).toEqual(Array.from({ length: 50 }, () => ({ at: 0, size: 1 })))
  })

  it('puts envelopes that arrive while a block is being written into the next block', async () => {
    const { arrive, cuts, durable } = setup()
    arrive()
    await settled()
    arrive(3)
    await settled()
    expect(cuts).toHaveLength(1)
    durable()
    await settled()
    expect(cuts.map(({ size }) => size)).toEqual([1, 3])
  })

  it('waits for the end of a burst under load', async () => {
    const { arrive, cuts, pass } = setup({ loadThreshold: 4, idleTimeout: 3, maxDelay: 50 })
    arrive(10)
    await pass(1)
    arrive(10)
    await pass(10)
    expect(cuts).toHaveLength(1)
    expect(cuts[0]!.size).toBe(20)
    expect(cuts[0]!.at).toBeLessThanOrEqual(6)
  })

  it('cuts every maxDelay under steady load, whether or not the disk is idle', async () => {
    const { arrive, cuts, pass } = setup({ loadThreshold: 4, idleTimeout: 3, maxDelay: 20 })
    for (let i = 0; i < 100; i++) {
      arrive(2)
      await pass(1)
    }
    expect(cuts.length).toBeGreaterThanOrEqual(4)
    expect(cuts.length).toBeLessThanOrEqual(6)
  })

  it('never waits longer than the batch timeout', async () => {
    const { arrive, cuts, pass } = setup({ loadThreshold: 0, idleTimeout: 1_000, maxDelay: 1_000 }, 7)
    arrive()
    await pass(10)
    expect(cuts).toEqual([{ at: 7, size: 1 }])
  })

  it('cuts immediately again once the load has ended', async () => {
    const { arrive, cuts, durable, pass } = setup({ loadThreshold: 4 })
    arrive(20)
    await pass(10)
    durable()
    await pass(150)
    arrive()
    await settled()
    expect(cuts.at(-1)).toEqual({ at: 160, size: 1 })
  })

  it('cuts without timers on a manual clock', async () => {
    const clock = new ManualClock()
    let pending = 100
    const cut = (): void => {
      pending = 0
    }
    const load = { ingress: 0, inFlight: 100, blocks: 0 }
    const pacer = new BatchPacer({
      clock,
      load: () => load,
      batchTimeout: () => 1,
      pending: () => pending,
      cut,
      batching: { loadThreshold: 0 },
    })
    for (let i = 0; i < 100; i++) pacer.arrived()
    await settled()
    expect(pending).toBe(0)
  })
})

describe('under saturation', () => {
  /** Every `intervalMs`, up to `burst` of the clients submit, unless they wait for the open batch. Returns the sizes of the batches. */
  async function run(
    { clock, cuts, arrive, durable, load }: ReturnType<typeof setup>,
    clients: number,
    burst: number,
    intervalMs = 20,
  ) {
    const before = cuts.length
    for (let ms = 0; ms < 6_000; ms++) {
      if (ms % intervalMs === 0) arrive(Math.min(burst, clients - load.inFlight))
      await Promise.resolve()
      clock.advance(1)
      if (load.blocks > 0) durable()
    }
    return cuts.slice(before).map(({ size }) => size)
  }
  const median = (sizes: number[]) => sizes.slice(-20).sort((a, b) => a - b)[10]!
  const total = (sizes: number[]) => sizes.reduce((a, b) => a + b)

  it('joins the bursts of many clients', async () => {
    expect(median(await run(setup(), 400, 20))).toBe(140)
    // Slower clients reach the saturated delay before the target.
    expect(median(await run(setup(), 200, 10))).toBe(100)
  })

  it.each([
    [{ saturatedDelay: 0 }, 1_000, 10],
    [{ maxDelay: 30 }, 1_000, 20],
    [{}, 50, 30],
  ])('respects %o and a batch timeout of %i ms', async (batching, timeout, most) => {
    expect(Math.max(...(await run(setup(batching, timeout), 200, 10)))).toBeLessThanOrEqual(most)
  })

  it.each([8, 10, 24, 60])('costs %i clients that wait for their blocks at most 4 percent', async (clients) => {
    const without = total(await run(setup({ saturatedDelay: 0 }), clients, 10))
    expect(total(await run(setup(), clients, 10))).toBeGreaterThanOrEqual(0.96 * without)
  })

  it.each([
    ['a hot key', 1],
    ['independent arrivals', 1_000],
  ])('returns to single envelopes for %s', async (_, clients) => {
    const pacer = setup()
    await run(pacer, 200, 10)
    expect((await run(pacer, clients, 1, 10)).length).toBeGreaterThan(570)
  })

  it.each([
    ['a hot key', () => writing('hot'), false],
    ['a hot private key', () => writing('hot', 'collection'), false],
    ['a large transaction', (ms: number) => writing(`${ms}`.padEnd(40_000)), false],
    ['other keys', (ms: number) => writing(`cold${ms}`), true],
    ['a malformed envelope', () => new EnvelopeView(Uint8Array.of(0xff)), true],
  ])("beside another client's bursts, decides whether %s may wait", async (_, envelopeAt, waits) => {
    const { arrive, clock, durable, load } = setup()
    let [keys, updates, nextAt] = [0, 0, 0]
    for (let ms = 0; ms < 6_000; ms++) {
      if (ms % 40 === 0) arrive(16, () => writing(`bulk${keys++}`))
      if (ms === nextAt) arrive(1, () => envelopeAt(ms))
      await Promise.resolve()
      clock.advance(1)
      if (load.blocks === 0) continue
      durable()
      if (ms < nextAt) continue
      nextAt = ms + 15
      if (ms >= 2_000) updates++
    }
    if (waits) expect(updates).toBeLessThan(40)
    else expect(updates).toBeGreaterThan(190)
  })

  it('does not delay a burst after a pause', async () => {
    const pacer = setup()
    await run(pacer, 200, 10)
    await pacer.pass(500)
    pacer.durable()
    pacer.arrive(20)
    await pacer.pass(6)
    expect(pacer.cuts.at(-1)!.at).toBeGreaterThanOrEqual(6_500)
  })
})

describe('resolveBatching', () => {
  it('fills in the defaults', () => {
    expect(resolveBatching({ batching: { maxDelay: 20 } })).toEqual({
      loadThreshold: 8,
      idleTimeout: 3,
      maxDelay: 20,
      saturatedDelay: 20,
    })
    expect(resolveBatching({}).saturatedDelay).toBe(200)
  })
})
