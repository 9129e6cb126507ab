import assert from 'node:assert/strict'
import type { RemoteNode } from '@heddle/api/transport'
import { HeddleError } from '@heddle/api/utilities'
import { OrderError } from '@heddle/consensus-kit'
import { hasCode } from '../has-code.ts'
import { NotTested, registerSuite, type SuiteOptions, type TestApi } from '../test-api.ts'
import { awaiting } from '../wait.ts'
import { enduranceRules } from './endurance.ts'
import type { TransportSubject } from './subject.ts'

export type { TransportSubject }

/** The options of {@link transportConformance}. */
export interface TransportSuite extends SuiteOptions {
  readonly name: string
  create(): Promise<TransportSubject>
  /** A message size in bytes that exceeds the transport's limit. Omit it if the limit is too large to test. */
  readonly tooLarge?: number
}

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
const string = (data: Uint8Array): string => new TextDecoder().decode(data)
const route = { to: 'b', service: 'echo', channel: 'c' }
async function drain(stream: AsyncIterable<Uint8Array>): Promise<string[]> {
  const all: string[] = []
  for await (const message of stream) all.push(string(message))
  return all
}

const tests: Record<string, (subject: TransportSubject, suite: TransportSuite) => Promise<void>> = {
  "delivers a message with the sender's name and identity": async ({ a, b, identity = bytes('a') }) => {
    const got = new Promise<{ from: RemoteNode; message: Uint8Array }>((resolve) => {
      b.onMessage('echo', 'c', (from, message) => resolve({ from, message }))
    })
    a.send(route, bytes('hello'))
    const { from, message } = await awaiting('the handler to get the message', got)
    assert.deepEqual([from.name, a.self], ['a', 'a'])
    assert.deepEqual(Buffer.from(from.identity), Buffer.from(identity))
    assert.equal(string(message), 'hello')
  },

  "passes the caller's name and identity to request and stream handlers": async ({ a, b, identity = bytes('a') }) => {
    b.onRequest('echo', 'c', async (from) => from.identity)
    b.onStream('echo', 'c', async function* (from) {
      yield bytes(from.name)
      yield from.identity
    })
    assert.deepEqual(Buffer.from(await a.request(route, bytes(''))), Buffer.from(identity))
    const seen: Uint8Array[] = []
    for await (const message of a.stream(route, bytes(''))) seen.push(message)
    assert.deepEqual(
      seen.map((each) => Buffer.from(each)),
      [bytes('a'), identity].map((each) => Buffer.from(each)),
    )
  },

  'delivers empty and large messages intact': async ({ a, b }) => {
    const sizes = [0, 1, 63, 64, 65, 4095, 4096, 16_319, 16_320, 16_321, 32_768, 60_000]
    const samples = sizes.map((size) => Uint8Array.from({ length: size }, (_, i) => (i * 31 + size) & 0xff))
    const messages: Uint8Array[] = []
    const all = new Promise<void>((resolve) => {
      b.onMessage('echo', 'c', (_from, message) => {
        messages.push(message)
        if (messages.length === samples.length) resolve()
      })
    })
    for (const sample of samples) a.send(route, sample)
    await awaiting('the handler to get every message', all)
    samples.forEach((sample, i) => void assert.deepEqual(Buffer.from(messages[i]!), Buffer.from(sample)))
    b.onRequest('echo', 'c', async (_from, message) => message)
    const responses = await Promise.all(samples.map((sample) => a.request(route, sample)))
    samples.forEach((sample, i) => void assert.deepEqual(Buffer.from(responses[i]!), Buffer.from(sample)))
    b.onStream('echo', 'c', async function* () {
      yield* samples
    })
    let i = 0
    for await (const item of a.stream(route, bytes(''))) assert.deepEqual(Buffer.from(item), Buffer.from(samples[i++]!))
    assert.equal(i, samples.length)
  },

  'handles concurrent requests in both directions': async ({ a, b }) => {
    a.onRequest('echo', 'c', async (from) => bytes(`a for ${from.name}`))
    b.onRequest('echo', 'c', async (from) => bytes(`b for ${from.name}`))
    const requests = Array.from({ length: 50 }, () => [a.request(route, bytes('')), b.request({ ...route, to: 'a' }, bytes(''))])
    const responses = await Promise.all(requests.flat())
    assert.deepEqual([...new Set(responses.map(string))].sort(), ['a for b', 'b for a'])
  },

  'aborting a request does not affect others': async ({ a, b }) => {
    let free: () => void = () => {}
    const freed = new Promise<void>((resolve) => {
      free = resolve
    })
    b.onRequest('echo', 'c', async (_from, message) => {
      await freed
      return message
    })
    const controller = new AbortController()
    const given = a.request(route, bytes('given up'), controller.signal)
    const kept = a.request(route, bytes('kept'))
    controller.abort()
    await assert.rejects(given, hasCode('TRANSPORT_ABORTED'))
    free()
    assert.equal(string(await kept), 'kept')
    assert.equal(string(await a.request(route, bytes('after'))), 'after')
  },

  'runs streams concurrently, and an unread stream blocks no other': async ({ a, b }) => {
    b.onStream('echo', 'c', async function* (_from, message) {
      for (let i = 0; i < 100; i++) yield new Uint8Array(30_000).fill(message[0]!)
    })
    const idle = a.stream(route, Uint8Array.of(9))[Symbol.asyncIterator]()
    await idle.next()
    const sums = await Promise.all(
      [1, 2, 3].map(async (n) => {
        let sum = 0
        for await (const item of a.stream(route, Uint8Array.of(n)))
          if (Buffer.alloc(item.length, n).equals(item)) sum += item.length
        return sum
      }),
    )
    assert.deepEqual(sums, [3_000_000, 3_000_000, 3_000_000])
    await idle.return?.()
  },

  'an error carries its data': async ({ a, b }) => {
    b.onRequest('echo', 'c', async () => {
      throw new HeddleError('SAMPLE_CODE', 'retry', 'the message', { number: 7, list: ['x'] })
    })
    await assert.rejects(a.request(route, bytes('')), (error: HeddleError) => {
      assert.deepEqual({ ...error.data }, { number: 7, list: ['x'] })
      return true
    })
  },

  "delivers a sender's messages in order and asynchronously": async ({ a, b }) => {
    const got: string[] = []
    const all = new Promise<void>((resolve) => {
      b.onMessage('echo', 'c', (_from, message) => {
        got.push(string(message))
        if (got.length === 1000) resolve()
      })
    })
    for (let i = 0; i < 1000; i++) a.send(route, bytes(`${i}`))
    assert.equal(got.length, 0)
    await awaiting('the handler to get every message', all)
    assert.deepEqual(
      got,
      Array.from({ length: 1000 }, (_, i) => `${i}`),
    )
  },

  'silently drops a message to an unknown node or service': async ({ a }) => {
    a.send({ ...route, to: 'nobody' }, bytes('x'))
    a.send({ ...route, service: 'nothing' }, bytes('x'))
  },

  'returns the response to a request': async ({ a, b }) => {
    b.onRequest('echo', 'c', async (from, message) => bytes(`${from.name}: ${string(message)}`))
    assert.equal(string(await a.request(route, bytes('hello'))), 'a: hello')
    const responses = await Promise.all(Array.from({ length: 100 }, (_, i) => a.request(route, bytes(`${i}`))))
    assert.deepEqual(
      responses.map(string),
      Array.from({ length: 100 }, (_, i) => `a: ${i}`),
    )
  },

  'keeps services and channels separate': async ({ a, b }) => {
    b.onRequest('echo', 'c', async () => bytes('echo c'))
    b.onRequest('echo', 'd', async () => bytes('echo d'))
    b.onRequest('other', 'c', async () => bytes('other c'))
    assert.equal(string(await a.request({ ...route, channel: 'd' }, bytes(''))), 'echo d')
    assert.equal(string(await a.request({ ...route, service: 'other' }, bytes(''))), 'other c')
    assert.equal(string(await a.request(route, bytes(''))), 'echo c')
  },

  'a remote error of a known family is an instance of that family': async ({ a, b }) => {
    b.onRequest('echo', 'c', async () => {
      throw new OrderError('ORDER_UNAVAILABLE', 'not now', { channel: 'c' })
    })
    await assert.rejects(a.request(route, bytes('')), (error: Error) => {
      assert.ok(error instanceof OrderError, 'instanceof the family')
      assert.equal(error.duty, 'retry')
      return true
    })
  },

  'a node can send a request to itself': async ({ b }) => {
    b.onRequest('echo', 'c', async (from) => bytes(from.name))
    assert.equal(string(await b.request(route, bytes(''))), 'b')
  },

  "a handler's typed error arrives with its code and duty": async ({ a, b }) => {
    b.onRequest('echo', 'c', async () => {
      throw new HeddleError('SAMPLE_CODE', 'fix-input', 'the message', { number: 7 })
    })
    await assert.rejects(a.request(route, bytes('')), (error: HeddleError) => {
      assert.equal(error.code, 'SAMPLE_CODE')
      assert.equal(error.duty, 'fix-input')
      assert.match(error.message, /the message/)
      return true
    })
  },

  'any other handler error becomes TRANSPORT_HANDLER_FAILED': async ({ a, b }) => {
    b.onRequest('echo', 'c', async () => {
      throw new TypeError('inside')
    })
    await assert.rejects(a.request(route, bytes('')), hasCode('TRANSPORT_HANDLER_FAILED'))
  },

  'distinguishes an unknown node from an unknown service': async ({ a }) => {
    await assert.rejects(a.request({ ...route, to: 'nobody' }, bytes('')), hasCode('TRANSPORT_UNREACHABLE'))
    await assert.rejects(a.request({ ...route, service: 'nothing' }, bytes('')), hasCode('TRANSPORT_NO_SERVICE'))
    await assert.rejects(drain(a.stream({ ...route, service: 'nothing' }, bytes(''))), hasCode('TRANSPORT_NO_SERVICE'))
  },

  'an aborted request rejects immediately': async ({ a, b }) => {
    b.onRequest('echo', 'c', () => new Promise(() => {}))
    const controller = new AbortController()
    const waiting = a.request(route, bytes(''), controller.signal)
    controller.abort()
    await assert.rejects(waiting, hasCode('TRANSPORT_ABORTED'))
    await assert.rejects(a.request(route, bytes(''), AbortSignal.abort()), hasCode('TRANSPORT_ABORTED'))
  },

  'a call aborted in the same tick rejects immediately, also on an open connection': async ({ a, b }) => {
    b.onRequest('echo', 'c', (_from, message) => (message.length === 0 ? Promise.resolve(message) : new Promise(() => {})))
    b.onStream('echo', 'c', async function* (_from, message) {
      if (message.length > 0) await new Promise(() => {})
      yield message
    })
    await a.request(route, bytes(''))
    await drain(a.stream(route, bytes('')))
    const controller = new AbortController()
    const waiting = a.request(route, bytes('x'), controller.signal)
    const next = a.stream(route, bytes('x'), controller.signal)[Symbol.asyncIterator]().next()
    controller.abort()
    await Promise.all([waiting, next].map((each) => assert.rejects(each, hasCode('TRANSPORT_ABORTED'))))
  },

  "aborts the handler's signal when the caller aborts": async ({ a, b }) => {
    const aborted = new Promise<void>((resolve) => {
      b.onRequest('echo', 'c', (_from, _message, signal) => {
        signal.addEventListener('abort', () => resolve())
        a.send({ ...route, to: 'b', service: 'started' }, bytes(''))
        return new Promise(() => {})
      })
    })
    const started = new Promise<void>((resolve) => b.onMessage('started', 'c', () => resolve()))
    const controller = new AbortController()
    const waiting = a.request(route, bytes(''), controller.signal)
    const failed = assert.rejects(waiting, hasCode('TRANSPORT_ABORTED'))
    await awaiting('the handler to get the request', started)
    controller.abort()
    await failed
    await awaiting("the handler's signal to abort", aborted)
  },

  'a stream delivers all items in order and then ends': async ({ a, b }) => {
    b.onStream('echo', 'c', async function* (_from, message) {
      for (let i = 0; i < Number(string(message)); i++) yield bytes(`${i}`)
    })
    assert.deepEqual(
      await drain(a.stream(route, bytes('500'))),
      Array.from({ length: 500 }, (_, i) => `${i}`),
    )
    assert.deepEqual(await drain(a.stream(route, bytes('0'))), [])
  },

  'a stream reports no more progress than has arrived': async ({ a, b }) => {
    const item = new Uint8Array(60_000)
    b.onStream('echo', 'c', async function* () {
      yield item
    })
    let reported = 0
    await drain(a.stream(route, bytes('')))
    await drain(a.stream(route, bytes(''), undefined, undefined, (size) => (reported += size)))
    // A source of blocks earns time by these bytes. Framing may count.
    assert.ok(reported <= 1.1 * item.length, `${reported} bytes were reported for an item of ${item.length}`)
  },

  'a slow reader applies backpressure to the stream': async ({ a, b }) => {
    let produced = 0
    b.onStream('echo', 'c', async function* () {
      for (;;) {
        produced++
        yield new Uint8Array(64 << 10)
      }
    })
    const reader = a.stream(route, bytes(''))[Symbol.asyncIterator]()
    for (let i = 0; i < 5; i++) await reader.next()
    for (let i = 0; i < 1000; i++) await undefined
    assert.ok(produced < 500, `${produced} items were produced for a reader that consumed 5`)
    await reader.return?.()
  },

  "aborts the stream's handler when the reader stops": async ({ a, b }) => {
    const ended = new Promise<void>((resolve) => {
      b.onStream('echo', 'c', async function* (_from, _message, signal) {
        signal.addEventListener('abort', () => resolve())
        for (let i = 0; ; i++) yield bytes(`${i}`)
      })
    })
    for await (const message of a.stream(route, bytes(''))) if (string(message) === '3') break
    await awaiting('the handler of the stream to be aborted', ended)
  },

  'an aborted stream rejects and aborts its handler': async ({ a, b }) => {
    const ended = new Promise<void>((resolve) => {
      b.onStream('echo', 'c', async function* (_from, _message, signal) {
        signal.addEventListener('abort', () => resolve())
        yield bytes('first')
        await new Promise(() => {})
      })
    })
    const controller = new AbortController()
    const reader = a.stream(route, bytes(''), controller.signal)[Symbol.asyncIterator]()
    assert.equal(string((await reader.next()).value), 'first')
    const next = reader.next()
    controller.abort()
    await assert.rejects(next, hasCode('TRANSPORT_ABORTED'))
    await awaiting('the handler of the stream to be aborted', ended)
  },

  'a stream error arrives after the items before it': async ({ a, b }) => {
    b.onStream('echo', 'c', async function* () {
      yield bytes('one')
      throw new HeddleError('SAMPLE_CODE', 'retry', 'no more')
    })
    const reader = a.stream(route, bytes(''))[Symbol.asyncIterator]()
    assert.equal(string((await reader.next()).value), 'one')
    await assert.rejects(reader.next(), hasCode('SAMPLE_CODE'))
  },

  "withdraw removes a service's handlers and allows new ones": async ({ a, b }) => {
    b.onRequest('echo', 'c', async () => bytes('first'))
    assert.throws(() => b.onRequest('echo', 'c', async () => bytes('second')), hasCode('TRANSPORT_BAD_HANDLER'))
    b.withdraw('echo', 'c')
    await assert.rejects(a.request(route, bytes('')), hasCode('TRANSPORT_NO_SERVICE'))
    b.onRequest('echo', 'c', async () => bytes('second'))
    assert.equal(string(await a.request(route, bytes(''))), 'second')
  },

  'routes messages and streams by service and channel, and withdraws only the pair that is named': async ({ a, b }) => {
    const routes = [route, { ...route, service: 'other' }, { ...route, channel: 'd' }]
    const received = routes.map(() => Promise.withResolvers<string>())
    for (const [i, { service, channel }] of routes.entries()) {
      b.onMessage(service, channel, (_from, message) => received[i]!.resolve(string(message)))
      b.onStream(service, channel, async function* () {
        yield bytes(`${i}`)
      })
    }
    for (const [i, each] of routes.entries()) {
      a.send(each, bytes(`${i}`))
      assert.equal(
        await awaiting(`the handler of ${each.service} on ${each.channel} to get its message`, received[i]!.promise),
        `${i}`,
      )
    }
    for (const [i, each] of routes.entries()) {
      assert.deepEqual(await drain(a.stream(each, bytes(''))), [`${i}`])
      b.withdraw(each.service, each.channel)
    }
  },

  'stop rejects the pending requests of other nodes and is idempotent': async ({ a, b }) => {
    b.onRequest('echo', 'c', () => new Promise(() => {}))
    const waiting = a.request(route, bytes(''))
    const failed = assert.rejects(waiting, hasCode('TRANSPORT_CLOSED', 'TRANSPORT_UNREACHABLE'))
    await undefined
    await b.stop()
    await b.stop()
    await failed
    await assert.rejects(a.request(route, bytes('')), hasCode('TRANSPORT_UNREACHABLE'))
    await assert.rejects(b.request({ ...route, to: 'a' }, bytes('')), hasCode('TRANSPORT_CLOSED'))
  },

  "rejects a response above the caller's bound, and no other call": async ({ a, b }) => {
    const sized = (message: Uint8Array) => new Uint8Array(Number(string(message)))
    b.onRequest('echo', 'c', async (_from, message) => sized(message))
    b.onStream('echo', 'c', async function* (_from, message) {
      yield sized(message)
    })
    for (const size of [2000, 40_000]) {
      const [fits, exceeds] = [size, size - 1].map((maxResponseBytes) => ({ ...route, maxResponseBytes }))
      const message = bytes(`${size}`)
      const [response, items] = await Promise.all([
        a.request(fits!, message),
        drain(a.stream(fits!, message)),
        assert.rejects(a.request(exceeds!, message), hasCode('TRANSPORT_TOO_LARGE')),
        assert.rejects(drain(a.stream(exceeds!, message)), hasCode('TRANSPORT_TOO_LARGE')),
      ])
      assert.deepEqual([response.length, items.length], [size, 1])
      assert.equal((await a.request(route, message)).length, size)
    }
  },

  'rejects an oversized message': async ({ a, b }, suite) => {
    if (suite.tooLarge === undefined) throw new NotTested('`tooLarge` was not given')
    const large = new Uint8Array(suite.tooLarge)
    b.onRequest('echo', 'c', async (_from, message) => message)
    assert.throws(() => a.send(route, large), hasCode('TRANSPORT_TOO_LARGE'))
    await assert.rejects(a.request(route, large), hasCode('TRANSPORT_TOO_LARGE'))
    await assert.rejects(drain(a.stream(route, large)), hasCode('TRANSPORT_TOO_LARGE'))
    b.onStream('echo', 'c', async function* () {
      yield large
    })
    await assert.rejects(drain(a.stream(route, bytes(''))), hasCode('TRANSPORT_TOO_LARGE'))
  },
}

/** Registers the conformance tests of the Transport port. */
export function transportConformance(api: TestApi, suite: TransportSuite): void {
  const bound = Object.fromEntries(
    Object.entries(tests).map(([title, test]) => [title, (subject: TransportSubject) => test(subject, suite)]),
  )
  registerSuite(
    api,
    {
      name: `Transport: ${suite.name}`,
      rules: { ...bound, ...enduranceRules },
      create: () => suite.create(),
      dispose: (subject) => subject.dispose(),
    },
    suite,
  )
}
