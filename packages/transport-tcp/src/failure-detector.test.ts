import { MemoryMetrics } from '@heddle/sdk'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { blackHoleProxy, pausingClock, TestNetwork } from '../test/support/tcp.fixture.ts'

const tick = () => new Promise((resolve) => setImmediate(resolve))
const nothing = new Uint8Array(0)
const route = { to: 'b', service: 'echo', channel: 'c' }
const slow = { ...route, service: 'slow' }

let network: TestNetwork
let proxy: Awaited<ReturnType<typeof blackHoleProxy>>
beforeEach(() => {
  network = new TestNetwork()
})
afterEach(async () => {
  await network.stop()
  proxy.close()
})

/** Connects two nodes through a proxy that can hold back traffic, and counts the `onUnresponsive` calls. */
async function world() {
  const b = await network.node('b')
  const answer = Promise.withResolvers<Uint8Array>()
  b.onRequest('echo', 'c', async (_from, message) => message)
  b.onRequest('slow', 'c', () => answer.promise)
  b.onStream('items', 'c', async function* (_from, message, signal) {
    yield message
    await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }))
  })
  proxy = await blackHoleProxy(network.nodes.get('b')!.address!)
  network.nodes.set('b', { ...network.nodes.get('b')!, address: proxy.at })
  const { pass, ...clock } = pausingClock()
  const metrics = new MemoryMetrics()
  const a = await network.node('a', { clock, metrics })
  await a.request(route, nothing)
  const notified = { times: 0 }
  const onUnresponsive = (): void => void notified.times++
  const received = (): number => metrics.value('heddle_transport_received_bytes_total', { node: 'a' }) ?? 0
  return { a, answer, told: notified, mute: onUnresponsive, pass, received }
}

describe('a caller that waits for a response', () => {
  it('is notified within two seconds if the remote side is unresponsive, and still gets a late response', async () => {
    const { a, answer, told: notified, mute: onUnresponsive, pass } = await world()
    proxy.hold()
    const pending = a.request(slow, nothing, undefined, onUnresponsive)
    await tick()
    for (let i = 0; i < 2; i++) pass(500)
    expect(notified.times).toBe(0)
    for (let i = 0; i < 2; i++) pass(500)
    expect(notified.times).toBe(1)
    // Later callers are notified immediately.
    const next = a.request(route, nothing, undefined, onUnresponsive)
    await tick()
    expect(notified.times).toBe(2)
    proxy.release()
    answer.resolve(Uint8Array.of(7))
    expect([...(await pending)]).toEqual([7])
    await next
    await a.request(route, nothing, undefined, onUnresponsive)
    expect(notified.times).toBe(2)
  })

  it('is not notified while the remote side is working, however long it takes', async () => {
    const { a, answer, told: notified, mute: onUnresponsive, pass, received } = await world()
    const pending = a.request(slow, nothing, undefined, onUnresponsive)
    await tick()
    for (let i = 0; i < 60; i++) {
      const before = received()
      pass(500)
      // The remote side is pinged and responds.
      while (received() === before) await tick()
    }
    answer.resolve(nothing)
    await pending
    expect(notified.times).toBe(0)
  })

  it('does not count a pause of its own process as silence', async () => {
    const { a, answer, told: notified, mute: onUnresponsive, pass } = await world()
    const pending = a.request(slow, nothing, undefined, onUnresponsive)
    await tick()
    for (const milliseconds of [500, 500, 60_000]) pass(milliseconds)
    answer.resolve(nothing)
    await pending
    expect(notified.times).toBe(0)
  })

  it('is notified while reading a stream, each time that the remote side becomes unresponsive', async () => {
    const { a, told: notified, mute: onUnresponsive, pass, received } = await world()
    const end = new AbortController()
    const items = a.stream({ ...route, service: 'items' }, nothing, end.signal, onUnresponsive)[Symbol.asyncIterator]()
    await items.next()
    const next = items.next()
    for (let times = 1; times < 3; times++) {
      proxy.hold()
      for (let i = 0; i < 4; i++) pass(500)
      expect(notified.times).toBe(times)
      const before = received()
      proxy.release()
      while (received() === before) await tick()
    }
    end.abort()
    await expect(next).rejects.toMatchObject({ code: 'TRANSPORT_ABORTED' })
  })
})
