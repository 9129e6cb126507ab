import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { buffer } from 'node:stream/consumers'
import type { Transport } from '@heddle/api/transport'
import type { Rules } from '../test-api.ts'
import { awaiting, progress, turn, until } from '../wait.ts'
import type { TransportSubject } from './subject.ts'

const route = { to: 'b', service: 'echo', channel: 'c' }
const EMPTY = new Uint8Array(0)
/** Far more than a busy machine needs to move some megabytes. */
const DELIVERY_TIMEOUT_MS = 30_000
const BULK = new Uint8Array(60_000)

function sendBulk(from: Transport, count: number): void {
  for (let i = 0; i < count; i++) from.send(route, BULK)
}

/** The rules for what a call, a burst or a stop leaves behind. */
export const enduranceRules: Rules<TransportSubject> = {
  'thousands of calls, successful or not, use up no capacity and leave no listener on their signal': async ({ a, b }) => {
    b.onRequest('echo', 'c', async (_from, message) => (message.length === 0 ? message : assert.fail('refused')))
    b.onStream('echo', 'c', async function* () {
      yield EMPTY
    })
    const { signal } = new AbortController()
    for (let i = 0; i < 50; i++) {
      await Promise.all([
        ...Array.from({ length: 85 }, () => a.request(route, EMPTY)),
        a.request(route, EMPTY, signal, () => {}),
        assert.rejects(a.request(route, Uint8Array.of(1), signal), { code: 'TRANSPORT_HANDLER_FAILED' }),
        buffer(a.stream(route, EMPTY, signal, () => {})),
      ])
      progress()
    }
    assert.ok(getEventListeners(signal, 'abort').length <= 1, 'the listeners leak')
  },

  'delivers one burst after another, with each urgent message once and the others in order': async ({ a, b }) => {
    const sent = [...Array(20).keys()]
    const isOrdinary = (i: number): boolean => i % 3 !== 0
    for (let burst = 0; burst < 3; burst++) {
      const got: number[] = []
      await awaiting(
        'the handler to get every message of a burst',
        new Promise<void>((resolve) => {
          b.onMessage('echo', 'c', (_from, [i]) => got.push(i!) === sent.length && resolve())
          for (const i of sent) a.send({ ...route, urgent: !isOrdinary(i) }, Uint8Array.of(i))
        }),
      )
      b.withdraw('echo', 'c')
      assert.deepEqual(new Set(got), new Set(sent))
      assert.deepEqual(got.filter(isOrdinary), sent.filter(isOrdinary))
    }
  },

  'an urgent message does not wait for a backlog of other messages': async ({ a, b }) => {
    const backlogs: number[] = []
    let arrived = 0
    b.onMessage('echo', 'c', (_from, message) => {
      if (message.length === 0) backlogs.push(a.backlog(route))
      arrived++
    })
    // The first messages open the connections.
    for (const urgent of [false, true]) a.send({ ...route, urgent }, Uint8Array.of(1))
    await until(DELIVERY_TIMEOUT_MS, () => arrived === 2, 'the first messages')
    sendBulk(a, 500)
    const before = a.backlog(route)
    a.send({ ...route, urgent: true }, EMPTY)
    await until(DELIVERY_TIMEOUT_MS, () => arrived === 503, 'all messages')
    assert.ok(backlogs[0]! >= before / 4, `the urgent message arrived when ${backlogs[0]} of ${before} bytes were left`)
  },

  'the backlog of a route counts its messages until they have arrived, and no others': async ({ a, b }) => {
    let arrived = 0
    b.onMessage('echo', 'c', (_from, { length }) => {
      arrived += length
    })
    let sent = 0
    for (const count of [1, 50, 1]) {
      a.send({ ...route, urgent: true }, EMPTY)
      sendBulk(a, count)
      sent += count * BULK.length
      for (const other of [{ to: 'nobody' }, { service: 'other' }, { channel: 'other' }])
        assert.equal(a.backlog({ ...route, ...other }), 0)
      await until(DELIVERY_TIMEOUT_MS, () => a.backlog(route) === 0, 'the backlog to reach 0')
      // A receiver may hold a message that has arrived for one more turn of the event loop.
      await turn()
      assert.equal(arrived, sent, 'the backlog was 0 before the message had arrived')
    }
    a.send({ ...route, urgent: true }, new Uint8Array(100))
    assert.equal(a.backlog(route), 0, 'an urgent message counts')
  },

  'the backlog forgets the messages to a node that has stopped': async ({ a, b }) => {
    b.onRequest('echo', 'c', async () => EMPTY)
    await a.request(route, EMPTY)
    sendBulk(a, 100)
    await b.stop()
    await until(DELIVERY_TIMEOUT_MS, () => a.backlog(route) === 0, 'the backlog to reach 0')
  },

  "finishes the handler's iterator when the reader stops": async ({ a, b }) => {
    const finished = Promise.withResolvers<void>()
    b.onStream('echo', 'c', async function* () {
      try {
        for (;;) yield new Uint8Array(10_000)
      } finally {
        finished.resolve()
      }
    })
    for await (const _ of a.stream(route, EMPTY)) break
    await awaiting("the handler's iterator to be finished", finished.promise)
  },

  'a node that stops fails its own calls, aborts their handlers, and sends nothing more': async ({ a, b }) => {
    const [started, aborted] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    b.onRequest('echo', 'c', (_from, _message, signal) => {
      signal.addEventListener('abort', () => aborted.resolve())
      started.resolve()
      return new Promise(() => {})
    })
    const failed = assert.rejects(a.request(route, EMPTY), { code: 'TRANSPORT_CLOSED' })
    await Promise.all([started.promise.then(() => a.stop()), failed, aborted.promise])
    const sender = new Promise((resolve) => b.onMessage('echo', 'c', ({ name }) => resolve(name)))
    a.send(route, EMPTY)
    b.send(route, EMPTY)
    assert.equal(await sender, 'b')
  },
}
