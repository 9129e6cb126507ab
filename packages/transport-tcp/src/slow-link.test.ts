import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { manualClock } from '@heddle/api/utilities'
import { MemoryMetrics } from '@heddle/sdk'
import { expect, it, onTestFinished } from 'vitest'
import { TestNetwork } from '../test/support/tcp.fixture.ts'
import { slowProxy, Uplink } from '../test/support/uplink.fixture.ts'
import { CONFIRM_AFTER_BYTES, MAX_PENDING_CONFIRMATIONS } from './limits.ts'
import { UnconfirmedBytes } from './unconfirmed-bytes.ts'

const route = { to: 'b', service: 'echo', channel: 'c' }
const EMPTY = new Uint8Array(0)
const turn = () => new Promise((resolve) => setImmediate(resolve))

/** Connects `a` to `b`. What one side sends moves at 40 kB/s of a manual clock. */
async function world(slowSide: 'caller' | 'server', role: 'peer' | 'client' = 'peer') {
  const network = new TestNetwork()
  const clock = manualClock(Date.now())
  const metrics = { caller: new MemoryMetrics(), server: new MemoryMetrics() }
  const b = await network.node('b', { clock, metrics: metrics.server })
  const messages: number[] = []
  b.onMessage('echo', 'c', (_from, { length }) => messages.push(length))
  b.onRequest('echo', 'c', async () => EMPTY)
  b.onStream('echo', 'c', async function* (_from, [megabytes = 0]) {
    yield new Uint8Array(megabytes << 20)
  })
  const uplink = new Uplink(40_000, 0, clock)
  const proxy = await slowProxy(b.endpoint!.port, { [slowSide]: uplink })
  onTestFinished(() => {
    proxy[Symbol.dispose]()
    return network.stop()
  })
  network.nodes.set('b', { ...network.nodes.get('b')!, address: proxy })
  const options = { clock, metrics: metrics.caller }
  const a =
    role === 'peer' ? await network.node('a', options) : network.transport('a', network.enroll('Org1MSP', 'ann', role), options)
  await a.start()

  const received = (side: keyof typeof metrics): number =>
    metrics[side].value('heddle_transport_received_bytes_total', { node: side === 'caller' ? 'a' : 'b' }) ?? 0
  /** Lets time pass in small steps, between which the sockets are served. */
  async function runUntil(condition: () => boolean): Promise<void> {
    while (!condition()) {
      clock.advance(5)
      for (let i = 0; i < 3; i++) await turn()
      // An idle link may be waiting for a timer of the kernel, such as a window probe. At full speed, its 200 ms would be a minute.
      if (uplink.isIdle) await sleep(1)
    }
  }
  async function run<T>(task: Promise<T>): Promise<T> {
    let isSettled = false
    void Promise.allSettled([task]).then(() => (isSettled = true))
    await runUntil(() => isSettled)
    return task
  }
  await run(Promise.all([a.request(route, EMPTY), buffer(a.stream(route, EMPTY))]))
  return { a, clock, uplink, proxy, messages, received, run, runUntil }
}

it("an urgent message does not wait behind the bytes in a socket's buffer, which count as backlog", async () => {
  const { a, messages, received, runUntil } = await world('caller')
  a.send(route, new Uint8Array(200_000))
  await runUntil(() => received('server') > 20_000)
  expect(a.backlog(route)).toBe(200_000)
  a.send({ ...route, urgent: true }, EMPTY)
  await runUntil(() => a.backlog(route) < 200_000)
  expect([messages, a.backlog(route) > 0]).toEqual([[0], true])
  await runUntil(() => a.backlog(route) === 0)
  expect(messages).toEqual([0, 200_000])
})

it('the backlog counts the messages that wait for a connection, and none of a lost connection', async () => {
  const { a, proxy, runUntil } = await world('caller')
  a.send(route, new Uint8Array(1 << 20))
  proxy[Symbol.dispose]()
  await runUntil(() => a.backlog(route) === 0)
  await runUntil(() => {
    a.send(route, new Uint8Array(7))
    return a.backlog(route) > 0
  })
  expect(a.backlog(route)).toBe(7)
})

it.each(['peer', 'client'] as const)('a request of a %s that takes a minute to send is no failure', async (role) => {
  const { a, run } = await world('caller', role)
  let reports = 0
  await run(a.request(route, new Uint8Array(2_400_000), undefined, () => reports++))
  expect(reports).toBe(0)
})

it('a message that fills the buffers of its socket for a minute arrives', async () => {
  const { a, uplink, messages, received, runUntil } = await world('caller')
  uplink.bytesPerSecond = 20_000
  a.send(route, new Uint8Array(20 << 20))
  await runUntil(() => received('server') > 1_200_000 || a.backlog(route) === 0)
  uplink.bytesPerSecond *= 400
  await runUntil(() => a.backlog(route) === 0)
  expect(messages).toEqual([20 << 20])
})

it('a stream item that stays in the buffers of its source for a minute reports its progress, and is no failure', async () => {
  const { a, uplink, run, runUntil } = await world('server')
  let progress = 0
  const item = buffer(a.stream(route, Uint8Array.of(10), undefined, undefined, (bytes) => (progress += bytes)))
  await Promise.race([item, runUntil(() => progress > 2_400_000)])
  uplink.bytesPerSecond *= 100
  expect([(await run(item)).length, progress]).toEqual([10 << 20, 10 << 20])
})

it('pongs that are forged, repeated or withheld confirm nothing twice, and bound the pings', () => {
  const pings: number[] = []
  const unconfirmed = new UnconfirmedBytes(manualClock(0), (id) => pings.push(id))
  for (let i = 0; i < 1000; i++) unconfirmed.written('route', CONFIRM_AFTER_BYTES)
  expect(pings).toHaveLength(MAX_PENDING_CONFIRMATIONS)
  for (const id of [0, 999_999, pings[0]!, pings[0]!]) unconfirmed.onPong(id)
  expect(unconfirmed.of('route')).toBe(999 * CONFIRM_AFTER_BYTES)
  for (const id of pings) unconfirmed.onPong(id)
  expect(unconfirmed.of('route')).toBe(0)
})
