import { InProcessHub } from '@heddle/api/internal/transport/in-process-transport'
import type { Ordered } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Transport } from '@heddle/api/transport'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { decodeBatch, decodeOutcomes, encodeBatch, encodeOutcomes } from './broadcast-codec.ts'
import { Broadcaster, serveEnvelopes } from './broadcaster.ts'
import { MAX_BATCH_ENVELOPES } from './limits.ts'

const where = { to: 'orderer', service: 'broadcast-at', channel: 'main' }
const anyBytes = fc.uint8Array({ maxLength: 60 })

/** Creates a client and an orderer that passes each envelope to `order`. `requests` records the size of each batch. */
async function world(order: (envelope: Uint8Array, height: number) => Promise<Ordered>) {
  const hub = new InProcessHub()
  const client = hub.connect({ name: 'client', identity: new Uint8Array(1) })
  const orderer = hub.connect({ name: 'orderer', identity: new Uint8Array(1) })
  await Promise.all([client.start(), orderer.start()])
  serveEnvelopes(orderer, 'main', order)
  const requests: number[] = []
  const counting: Transport = Object.create(client)
  counting.request = (route, message, signal) => {
    requests.push(decodeBatch(message.subarray(6)).length)
    return client.request(route, message, signal)
  }
  return { requests, broadcaster: new Broadcaster({ ...where, node: 'orderer', via: () => counting }), hub, orderer }
}

const numbered = async (envelope: Uint8Array): Promise<Ordered> => ({ blockNumber: envelope[0]! })

describe('envelope batches', () => {
  it('round-trip through the codec', () => {
    fc.assert(
      fc.property(fc.array(anyBytes, { minLength: 1, maxLength: 40 }), (envelopes) => {
        expect(decodeBatch(encodeBatch(envelopes)).map((each) => [...each])).toEqual(envelopes.map((each) => [...each]))
      }),
    )
  })

  it('are rejected with a typed error if malformed', () => {
    const group = encodeBatch([new Uint8Array(5), new Uint8Array(3)])
    for (let length = 0; length < group.length; length++)
      if (length !== 9) expect(() => decodeBatch(group.subarray(0, length))).toThrow(OrderError)
    const many = encodeBatch(Array.from({ length: MAX_BATCH_ENVELOPES + 1 }, () => new Uint8Array(0)))
    expect(() => decodeBatch(many)).toThrow(expect.objectContaining({ code: 'ORDER_MALFORMED_ENVELOPE' }))
  })

  it('have outcomes that round-trip, and are rejected if truncated or miscounted', () => {
    const numbers = fc.array(fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER }), { minLength: 1, maxLength: 20 })
    fc.assert(
      fc.property(numbers, fc.nat(300), (blocks, cut) => {
        const outcomes = blocks.map((blockNumber, i) =>
          i % 3 === 2 ? new OrderError('ORDER_UNAVAILABLE', `${blockNumber}`) : { blockNumber },
        )
        const bytes = encodeOutcomes(outcomes)
        const read = decodeOutcomes(bytes, blocks.length, where)
        expect(read?.map((each) => (each instanceof Error ? each.message : each.blockNumber))).toEqual(
          outcomes.map((each) => (each instanceof Error ? each.message : each.blockNumber)),
        )
        if (cut < bytes.length) expect(decodeOutcomes(bytes.subarray(0, cut), blocks.length, where)).toBeUndefined()
        expect(decodeOutcomes(bytes, blocks.length + 1, where)).toBeUndefined()
      }),
    )
  })
})

describe('a broadcaster', () => {
  it('batches the envelopes of one tick into one request and gives each call its own outcome', async () => {
    const { broadcaster, requests } = await world(async (envelope) => {
      if (envelope[0] === 2) throw new OrderError('ORDER_FORBIDDEN', 'not you')
      return { blockNumber: envelope[0]! }
    })
    const outcomes = await Promise.allSettled([1, 2, 3].map((n) => broadcaster.broadcast(Uint8Array.of(n))))
    expect(outcomes).toMatchObject([
      { status: 'fulfilled', value: { blockNumber: 1 } },
      { status: 'rejected', reason: { code: 'ORDER_FORBIDDEN', duty: 'fix-input' } },
      { status: 'fulfilled', value: { blockNumber: 3 } },
    ])
    expect(requests).toEqual([3])
    expect((outcomes[1] as PromiseRejectedResult).reason).toBeInstanceOf(OrderError)
  })

  it('sends a large envelope in its own request and keeps the order', async () => {
    const { broadcaster, requests } = await world(numbered)
    const large = new Uint8Array(40_000).fill(9)
    const all = await Promise.all(
      [1, large, 2, 3].map((n) => broadcaster.broadcast(typeof n === 'number' ? Uint8Array.of(n) : n)),
    )
    expect(all.map(({ blockNumber }) => blockNumber)).toEqual([1, 9, 2, 3])
    expect(requests).toEqual([1, 1, 2])
  })

  it("splits batches at the orderer's limit", async () => {
    const { broadcaster, requests } = await world(numbered)
    const calls = Array.from({ length: MAX_BATCH_ENVELOPES + 5 }, (_, i) => broadcaster.broadcast(Uint8Array.of(i % 256)))
    const all = await Promise.all(calls)
    expect(all.every(({ blockNumber }, i) => blockNumber === i % 256)).toBe(true)
    expect(requests).toEqual([MAX_BATCH_ENVELOPES, 5])
  })

  it('lets one caller abort without affecting the others', async () => {
    const held = Promise.withResolvers<void>()
    const arrived = Promise.withResolvers<void>()
    const { broadcaster } = await world(async (envelope) => {
      if (envelope[0] === 2) arrived.resolve()
      await held.promise
      return { blockNumber: envelope[0]! }
    })
    const abort = new AbortController()
    const [first, second] = [broadcaster.broadcast(Uint8Array.of(1), abort.signal), broadcaster.broadcast(Uint8Array.of(2))]
    const refused = expect(first).rejects.toMatchObject({ code: 'TRANSPORT_ABORTED' })
    await arrived.promise
    abort.abort()
    await refused
    held.resolve()
    expect(await second).toEqual({ blockNumber: 2 })
    await expect(broadcaster.broadcast(Uint8Array.of(3), abort.signal)).rejects.toMatchObject({ code: 'TRANSPORT_ABORTED' })
  })

  it('fails every call of a batch if the orderer is unreachable', async () => {
    const { broadcaster, hub } = await world(numbered)
    hub.cut('client', 'orderer')
    const outcomes = await Promise.allSettled([1, 2].map((n) => broadcaster.broadcast(Uint8Array.of(n))))
    expect(outcomes.map((each) => (each as PromiseRejectedResult).reason?.code)).toEqual([
      'TRANSPORT_UNREACHABLE',
      'TRANSPORT_UNREACHABLE',
    ])
  })
})

it("tells an orderer the peer's height", async () => {
  const { broadcaster } = await world(async (_, height) => ({ blockNumber: height }))
  const send = (height: number) => broadcaster.broadcast(Uint8Array.of(1), undefined, undefined, height)
  expect(await Promise.all([send(7), send(2 ** 40)])).toEqual([{ blockNumber: 2 ** 40 }, { blockNumber: 2 ** 40 }])
})
