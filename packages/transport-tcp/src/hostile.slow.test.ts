import { once } from 'node:events'
import net from 'node:net'
import tls from 'node:tls'
import { requestScheduler } from '@heddle/api/transport'
import { manualClock, seededRandom } from '@heddle/api/utilities'
import { MemoryMetrics } from '@heddle/sdk'
import { garbageCollector } from '@heddle/sdk/host'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { RawClient } from '../test/support/raw-client.fixture.ts'
import { TestNetwork } from '../test/support/tcp.fixture.ts'
import { ALPN, CHUNK_BYTES, encodeFrame, encodeRoute, Flag, FrameType } from './frame.ts'
import { FRAMES_PER_TURN } from './limits.ts'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
const route = { to: 'b', service: 'echo', channel: 'c' }
const VIOLATIONS = ['heddle_transport_violations_total', { node: 'b' }] as const

let network: TestNetwork
beforeEach(() => {
  network = new TestNetwork()
})
afterEach(() => network.stop())

async function server(options: Parameters<TestNetwork['node']>[1] = {}) {
  const metrics = new MemoryMetrics()
  const b = await network.node('b', { metrics, ...options })
  b.onRequest('echo', 'c', async (_from, message) => message)
  b.onRequest('never', 'c', () => new Promise(() => {}))
  return { b, metrics, address: network.nodes.get('b')!.address! }
}

/** Connects an authenticated raw client, which the test then makes misbehave. */
async function member(role: 'peer' | 'client' = 'peer', hello: Parameters<RawClient['hello']>[1] = {}): Promise<RawClient> {
  const name = `x${network.started.length}${role}${Math.random().toString(36).slice(2)}`
  if (role === 'peer') network.nodes.set(name, { mspId: 'Org1MSP', role: 'peer' })
  const raw = await RawClient.connect(network.nodes.get('b')!.address!, network.enroll('Org1MSP', name, role).credentials)
  raw.hello('b', hello)
  expect(await raw.handshakeSucceeded()).toBe(true)
  return raw
}

/** Asserts that the node still serves others. */
async function serves(): Promise<void> {
  const a = await network.node('a')
  expect(Buffer.from(await a.request(route, bytes('still here'))).toString()).toBe('still here')
  await a.stop()
}

async function plain({ host, port }: { host: string; port: number }): Promise<net.Socket> {
  const socket = net.connect({ host, port })
  socket.on('error', () => {})
  await once(socket, 'connect')
  return socket
}

/** Resolves when the socket has closed for any reason. */
function closed(socket: net.Socket): Promise<void> {
  socket.resume()
  return new Promise((resolve) => socket.once('close', () => resolve()))
}

describe('unauthenticated clients of a TCP transport', () => {
  it('are disconnected if they do not speak TLS', async () => {
    const { address } = await server()
    const socket = await plain(address)
    socket.write(Buffer.alloc(100_000, 0x41))
    await closed(socket)
    await serves()
  })

  it('are disconnected after the handshake timeout if they stay silent', async () => {
    const clock = manualClock(Date.now())
    const { address } = await server({ clock })
    const silent = await plain(address)
    const raw = await RawClient.connect(address, network.enroll('Org1MSP', 'x').credentials)
    const ends = Promise.all([closed(silent), raw.end()])
    silent.resume()
    await new Promise((resolve) => setImmediate(resolve))
    clock.advance(4999)
    clock.advance(1)
    // The client that completed TLS is closed gracefully, which takes the linger time.
    clock.advance(1000)
    await ends
  })

  it('are disconnected if their handshake is oversized', async () => {
    const { address } = await server()
    const raw = await RawClient.connect(address, network.enroll('Org1MSP', 'x').credentials)
    raw.send(FrameType.HELLO, 0, 0, Buffer.alloc(2000, 0x20))
    expect(await raw.byeReason()).toBe('PROTOCOL')
  })

  it.each([
    ['no JSON', '{'],
    ['null', 'null'],
    ['another version', JSON.stringify({ version: 2, to: 'b', lane: 'messages', maxMessageBytes: 4096, streamWindow: 4096 })],
    ['a version that cannot be printed', '{"version":{"toString":0}}'],
    ['absurd limits', JSON.stringify({ version: 1, to: 'b', lane: 'messages', maxMessageBytes: -1, streamWindow: 1e300 })],
    ['no lane', JSON.stringify({ version: 1, to: 'b', maxMessageBytes: 4096, streamWindow: 4096 })],
  ])('are disconnected if their handshake has %s', async (_what, text) => {
    const { address } = await server()
    const raw = await RawClient.connect(address, network.enroll('Org1MSP', 'x').credentials)
    raw.send(FrameType.HELLO, 0, 0, Buffer.from(text))
    expect(await raw.byeReason()).toBe('PROTOCOL')
  })

  it('are disconnected if they send a frame before the handshake', async () => {
    const { address } = await server()
    const raw = await RawClient.connect(address, network.enroll('Org1MSP', 'x').credentials)
    raw.send(FrameType.ROUTE, 0, 0, encodeRoute('echo', 'c'))
    expect(await raw.byeReason()).toBe('PROTOCOL')
  })

  it('are evicted, oldest first, when there are too many', async () => {
    const { address } = await server({ limits: { maxPending: 5 } })
    const first = await plain(address)
    const onSent = closed(first)
    first.resume()
    for (let i = 0; i < 5; i++) await plain(address)
    await onSent
    await serves()
  })

  it('do not lock out a member at their address by failing', async () => {
    const { address } = await server()
    for (let i = 0; i < 250; i++) {
      const socket = await plain(address)
      socket.write('GET / HTTP/1.1\r\n\r\n')
      await closed(socket)
    }
    await serves()
  })
})

describe('a TCP transport under connection churn', () => {
  it('keeps serving while members and unauthenticated clients connect and disconnect at random', async () => {
    const { b, address } = await server({ limits: { maxPending: 20 } })
    const who = network.enroll('Org1MSP', 'good', 'client')
    const { certificates: cert, privateKey: key } = who.credentials
    const random = seededRandom('crowd')
    const below = (most: number): number => Math.floor(random.float() * most)
    const turns = async (most: number): Promise<void> => {
      for (let i = below(most); i > 0; i--) await new Promise((resolve) => setImmediate(resolve))
    }
    const visits = [
      async () => {
        const socket = net.connect(address)
        socket.on('error', () => {})
        socket.write(random.bytes(below(3000)))
        await turns(50)
        socket.destroy()
      },
      async () => {
        const known = below(2) === 0 ? { cert, key } : {}
        const socket = tls.connect({ ...address, rejectUnauthorized: false, ALPNProtocols: [ALPN], ...known })
        socket.on('error', () => {})
        socket.on('secureConnect', () => socket.write(random.bytes(below(3000))))
        await turns(200)
        socket.destroy()
      },
      async () => {
        const client = network.transport('Org1MSP/good', who)
        await client.start()
        const asked = client.request(route, new Uint8Array(below(200_000))).catch(() => {})
        await turns(300)
        await client.stop()
        await asked
      },
    ]
    for (let round = 0; round < 40; round++) {
      await Promise.all(Array.from({ length: 6 }, () => visits[below(visits.length)]!()))
      if (round % 8 === 0) b.recheck()
      if (round % 10 === 0) b.rotate(network.enroll('Org1MSP', 'b').credentials)
    }
    await serves()
  })
})

describe('members that violate the TCP protocol', () => {
  const cases: [string, (raw: RawClient) => void][] = [
    ['a frame of absurd length', (raw) => raw.socket.write(Buffer.from([0xff, 0xff, 0xff, 0xff, 3, 3, 0, 0, 0, 0]))],
    ['a frame shorter than its header', (raw) => raw.socket.write(Buffer.from([0, 0, 0, 1, 3]))],
    ['random bytes', (raw) => raw.socket.write(Buffer.from(Array.from({ length: 4096 }, (_, i) => (i * 167 + 13) & 0xff)))],
    ['a second handshake', (raw) => raw.hello('b')],
    ['a frame of unknown type', (raw) => raw.send(99, 0, 0)],
    ['a response without a request', (raw) => raw.send(FrameType.RESPONSE, Flag.FIRST | Flag.LAST, 1)],
    ['an item without a stream', (raw) => raw.send(FrameType.ITEM, Flag.FIRST | Flag.LAST, 1)],
    ['a message on an unnamed route', (raw) => raw.send(FrameType.MESSAGE, Flag.FIRST | Flag.LAST, 1, Buffer.from([0, 7, 1]))],
    ['a message without a route', (raw) => raw.send(FrameType.MESSAGE, Flag.FIRST | Flag.LAST, 1)],
    ['a route number out of range', (raw) => raw.send(FrameType.ROUTE, 0, 4096, encodeRoute('echo', 'c'))],
    ['a route without a name', (raw) => raw.send(FrameType.ROUTE, 0, 0, Buffer.alloc(0))],
    [
      'a route with too long a name',
      (raw) => raw.send(FrameType.ROUTE, 0, 0, Buffer.concat([Buffer.of(4), Buffer.alloc(1000, 65)])),
    ],
    ['the middle of a message', (raw) => raw.send(FrameType.MESSAGE, 0, 1, Buffer.alloc(10))],
    [
      'the beginning of a message larger than allowed',
      (raw) => {
        raw.route('echo', 'c')
        raw.send(FrameType.REQUEST, Flag.FIRST, 1, header(0xffffffff, CHUNK_BYTES))
      },
    ],
    [
      'a small message in several frames',
      (raw) => {
        raw.route('echo', 'c')
        raw.send(FrameType.REQUEST, Flag.FIRST, 1, header(100, 1))
      },
    ],
    [
      'more bytes than it announced',
      (raw) => {
        raw.route('echo', 'c')
        raw.send(FrameType.REQUEST, Flag.FIRST, 1, header(CHUNK_BYTES + 10, CHUNK_BYTES))
        raw.send(FrameType.REQUEST, Flag.LAST, 1, Buffer.alloc(11))
      },
    ],
    [
      'fewer bytes than it announced',
      (raw) => {
        raw.route('echo', 'c')
        raw.send(FrameType.REQUEST, Flag.FIRST, 1, header(CHUNK_BYTES + 10, CHUNK_BYTES))
        raw.send(FrameType.REQUEST, Flag.LAST, 1, Buffer.alloc(9))
      },
    ],
    [
      'too many concurrent large messages',
      (raw) => {
        raw.route('echo', 'c')
        for (let i = 0; i < 3; i++) raw.send(FrameType.REQUEST, Flag.FIRST, i, header(60 << 20, CHUNK_BYTES))
      },
    ],
    [
      'one request within another',
      (raw) => {
        raw.route('echo', 'c')
        for (let i = 0; i < 2; i++) raw.send(FrameType.REQUEST, Flag.FIRST, 1, header(CHUNK_BYTES * 3, CHUNK_BYTES))
      },
    ],
    [
      'a request with the ID of an in-flight request',
      (raw) => {
        raw.route('never', 'c')
        for (let i = 0; i < 2; i++) raw.send(FrameType.REQUEST, Flag.FIRST | Flag.LAST, 1, Buffer.from([0, 0]))
      },
    ],
    ['a malformed credit', (raw) => raw.send(FrameType.CREDIT, 0, 1, Buffer.alloc(3))],
  ]

  it.each(cases)('are disconnected for %s, without affecting others', async (_what, act) => {
    const { metrics } = await server()
    const raw = await member()
    act(raw)
    expect(await raw.byeReason()).toBe('PROTOCOL')
    await raw.end()
    expect(metrics.value(...VIOLATIONS)).toBe(1)
    await serves()
  })

  it('do no harm with credits, cancellations and pongs for unknown IDs', async () => {
    const { metrics } = await server()
    const raw = await member()
    raw.send(FrameType.CREDIT, 0, 7, Buffer.alloc(4, 0xff))
    raw.send(FrameType.CANCEL, 0, 7)
    raw.send(FrameType.PONG, 0, 7)
    raw.send(FrameType.PING, 0, 8)
    expect(await raw.frame(FrameType.PONG, ({ id }) => id === 8)).toBeDefined()
    expect(metrics.value(...VIOLATIONS)).toBeUndefined()
    raw.socket.destroy()
  })

  it('get TRANSPORT_BUSY for requests over the limit', async () => {
    await server({ limits: { maxRequests: 3 } })
    const raw = await member()
    raw.route('never', 'c')
    for (let i = 0; i < 5; i++) raw.send(FrameType.REQUEST, Flag.FIRST | Flag.LAST, i, Buffer.from([0, 0]))
    const answer = await raw.frame(FrameType.RESPONSE, ({ id }) => id === 4)
    expect(JSON.parse(answer!.body.toString()).code).toBe('TRANSPORT_BUSY')
    raw.socket.destroy()
  })

  it('are throttled, in bounded memory, if they do not read responses', async () => {
    const { b } = await server({ limits: { maxQueueBytes: 1 << 20, maxRequests: 50 } })
    let asked = 0
    b.onRequest('large', 'c', async () => {
      asked++
      return new Uint8Array(100_000)
    })
    const raw = await member()
    raw.socket.pause()
    raw.route('large', 'c')
    for (let i = 0; i < 2000; i++) raw.send(FrameType.REQUEST, Flag.FIRST | Flag.LAST, i, Buffer.from([0, 0]))
    await expect.poll(() => asked).toBeGreaterThan(5)
    for (let i = 0; i < 100; i++) await new Promise((resolve) => setImmediate(resolve))
    // The kernel and socket buffers hold a few megabytes, whereas 2,000 responses would be 200 MB.
    expect(asked).toBeLessThan(400)
    raw.socket.resume()
    expect(await raw.frame(FrameType.RESPONSE, ({ id, flags }) => id === 1999 && (flags & Flag.LAST) !== 0)).toBeDefined()
    raw.socket.destroy()
  })

  it('share the memory for unread responses across their connections, and get it back when they disconnect', async () => {
    const { b, metrics } = await server({ limits: { maxUnreadResponseBytes: 20 << 20 } })
    const response = new Uint8Array(16 << 20)
    let asked = 0
    b.onRequest('large', 'c', async () => {
      asked++
      return response
    })
    const ask = async (isReading: boolean) => {
      const raw = await member('client', { maxMessageBytes: 32 << 20 })
      if (!isReading) raw.socket.pause()
      raw.route('large', 'c')
      raw.send(FrameType.REQUEST, Flag.FIRST | Flag.LAST, 1, Buffer.from([0, 0]))
      return raw
    }
    const isRefused = async (): Promise<boolean> => {
      const raw = await ask(true)
      const { flags } = (await raw.frame(FrameType.RESPONSE))!
      raw.socket.destroy()
      return (flags & Flag.ERROR) !== 0
    }
    const stalled = await ask(false)
    await expect.poll(() => asked).toBe(1)
    expect(await isRefused()).toBe(true)
    expect(metrics.value('heddle_requests_refused_total', { node: 'b', limit: 'transport.maxUnreadResponseBytes' })).toBe(1)
    stalled.socket.destroy()
    await expect.poll(isRefused).toBe(false)
  })

  it('cannot exceed the limit on requests by canceling those whose handlers go on', async () => {
    const { b } = await server({ limits: { maxRequests: 3 } })
    let running = 0
    b.onRequest('slow', 'c', () => new Promise(() => void running++))
    const raw = await member()
    raw.route('slow', 'c')
    for (let id = 1; id <= 3; id++) {
      raw.send(FrameType.REQUEST, Flag.FIRST | Flag.LAST, id, Buffer.from([0, 0]))
      await expect.poll(() => running).toBe(id)
      raw.send(FrameType.CANCEL, 0, id)
    }
    raw.send(FrameType.REQUEST, Flag.FIRST | Flag.LAST, 4, Buffer.from([0, 0]))
    expect((await raw.frame(FrameType.RESPONSE))?.body.toString()).toContain('TRANSPORT_BUSY')
    raw.socket.destroy()
  })

  it('are disconnected if they flood pings and read no pongs', async () => {
    const { metrics } = await server()
    const raw = await member()
    raw.socket.pause()
    const pings = Buffer.concat(Array.from({ length: 50_000 }, () => encodeFrame(FrameType.PING, 0, 1)))
    for (let i = 0; i < 20; i++) raw.socket.write(pings)
    await expect.poll(() => metrics.value(...VIOLATIONS)).toBe(1)
    raw.socket.destroy()
  })

  it('cannot open more streams if they never read the short ones that they opened', async () => {
    const { b } = await server({ limits: { maxRequests: 50 } })
    let opened = 0
    b.onStream('short', 'c', async function* () {
      opened++
      yield new Uint8Array(10_000)
    })
    const raw = await member()
    raw.socket.pause()
    raw.route('short', 'c')
    for (let i = 0; i < 20_000; i++) raw.send(FrameType.STREAM, Flag.FIRST | Flag.LAST, i, Buffer.from([0, 0]))
    await expect.poll(() => opened).toBeGreaterThan(10)
    for (let i = 0; i < 200; i++) await new Promise((resolve) => setImmediate(resolve))
    expect(opened).toBeLessThan(2000)
    raw.socket.destroy()
  })

  it('are disconnected if, as clients, they never finish a large message', async () => {
    const clock = manualClock(Date.now())
    await server({ clock })
    const raw = await member('client')
    raw.route('echo', 'c')
    raw.send(FrameType.REQUEST, Flag.FIRST, 1, header(CHUNK_BYTES * 10, CHUNK_BYTES))
    for (let i = 0; i < 12; i++) {
      raw.send(FrameType.PING, 0, i)
      expect(await raw.frame(FrameType.PONG, ({ id }) => id === i)).toBeDefined()
      clock.advance(3000)
    }
    expect(await raw.byeReason()).toBe('PROTOCOL')
    raw.socket.destroy()
  })

  it('cannot make a stream buffer more than its window by withholding credit', async () => {
    const { b } = await server()
    let made = 0
    b.onStream('endless', 'c', async function* () {
      for (;;) {
        made++
        yield new Uint8Array(50_000)
      }
    })
    const raw = await member()
    raw.route('endless', 'c')
    raw.send(FrameType.STREAM, Flag.FIRST | Flag.LAST, 1, Buffer.from([0, 0]))
    await raw.frame(FrameType.ITEM)
    await expect.poll(() => made).toBeGreaterThan(20)
    for (let i = 0; i < 100; i++) await new Promise((resolve) => setImmediate(resolve))
    expect(made).toBeLessThan(30)
    raw.send(FrameType.CREDIT, 0, 1, Buffer.from([0, 0x10, 0, 0]))
    await expect.poll(() => made).toBeGreaterThan(35)
    raw.socket.destroy()
  })

  it('lose only their connection if a handler throws on their message', async () => {
    const { b, metrics } = await server()
    b.onMessage('fragile', 'c', () => {
      throw new TypeError('unexpected input')
    })
    const raw = await member()
    raw.route('fragile', 'c')
    raw.send(FrameType.MESSAGE, Flag.FIRST | Flag.LAST, 0, Buffer.alloc(2))
    expect(await raw.byeReason()).toBe('PROTOCOL')
    expect(metrics.value(...VIOLATIONS)).toBe(1)
    await serves()
  })

  it('wait for their turn with frames that start no request', async () => {
    await server()
    const raw = await member('client')
    using turns = vi.spyOn(requestScheduler, 'run')
    for (let i = 0; i < 20 * FRAMES_PER_TURN; i++) raw.route('echo', 'c')
    raw.send(FrameType.PING, 0, 1)
    await raw.frame(FrameType.PONG)
    expect(turns).toHaveBeenCalledTimes(20)
  })

  it.each([FrameType.REQUEST, FrameType.STREAM])('hold the memory of a call of type %d until its handler ends', async (type) => {
    const { b, metrics } = await server({ limits: { maxOpenRequestBytes: 3 * 9 * 1024 } })
    const held = Promise.withResolvers<Uint8Array>()
    b.onRequest('held', 'c', () => held.promise)
    b.onStream('held', 'c', async function* () {
      yield await held.promise
    })
    const raw = await member('client')
    const end = (id: number) =>
      raw.frame(type === FrameType.REQUEST ? FrameType.RESPONSE : FrameType.END, (each) => each.id === id)
    const call = (id: number) => raw.send(type, Flag.FIRST | Flag.LAST, id, Buffer.alloc(2))
    raw.route('held', 'c')
    for (const id of [1, 2, 3, 4]) call(id)
    expect((await end(4))!.body.toString()).toMatch(/TRANSPORT_BUSY.*maxOpenRequestBytes/)
    expect(metrics.value('heddle_requests_refused_total', { node: 'b', limit: 'transport.maxOpenRequestBytes' })).toBe(1)
    await serves()
    held.resolve(bytes('done'))
    await end(3)
    call(5)
    expect((await end(5))!.flags & Flag.ERROR).toBe(0)
  })

  it('lose streams whose unread items fill their share', async () => {
    const { b } = await server({ limits: { maxOpenRequestBytes: 200 * 1024 } })
    b.onStream('endless', 'c', async function* () {
      for (;;) yield new Uint8Array(8 * 1024)
    })
    const raw = await member('client')
    raw.route('endless', 'c')
    for (const id of [1, 2, 3, 4]) raw.send(FrameType.STREAM, Flag.FIRST | Flag.LAST, id, Buffer.alloc(2))
    expect((await raw.frame(FrameType.END))!.body.toString()).toMatch(/TRANSPORT_BUSY.*maxOpenRequestBytes/)
    await serves()
  })

  it('hold no memory with requests that they cancel before their turn', async () => {
    await server()
    const a = await network.node('a')
    const run = requestScheduler.run.bind(requestScheduler)
    const request = new Uint8Array(4 << 20)
    // The turns of these requests never come, and the spy keeps its arguments as a queue would.
    using turns = vi.spyOn(requestScheduler, 'run')
    turns.mockImplementation((tenant, size, start) => run(tenant, 0, size === request.length ? () => {} : start))
    const buffers = (): number => {
      for (let i = 0; i < 2; i++) garbageCollector()!()
      return process.memoryUsage().arrayBuffers
    }
    const before = buffers()
    const cancel = new AbortController()
    const calls = Promise.allSettled([1, 2, 3, 4].map(() => a.request(route, request, cancel.signal)))
    await expect.poll(() => turns.mock.calls.filter(([, size]) => size === request.length), { timeout: 30_000 }).toHaveLength(4)
    cancel.abort()
    await calls
    await expect.poll(() => buffers() - before, { timeout: 30_000 }).toBeLessThan(request.length / 2)
  })

  it('share a budget for incomplete messages if they are nodes', async () => {
    await server({ limits: { maxNodePartialBytes: CHUNK_BYTES } })
    const node = await member('peer')
    node.route('echo', 'c')
    node.send(FrameType.REQUEST, Flag.FIRST, 1, header(CHUNK_BYTES * 10, CHUNK_BYTES))
    node.send(FrameType.REQUEST, 0, 1, Buffer.alloc(CHUNK_BYTES))
    expect(await node.byeReason()).toBe('PROTOCOL')
  })

  it('share another budget for incomplete messages if they are clients', async () => {
    const { metrics } = await server({ limits: { maxClientPartialBytes: 40_000 } })
    const client = await member('client')
    const other = await member('client')
    const node = await member('peer')
    for (const raw of [node, client, other]) raw.route('echo', 'c')
    for (const raw of [node, client]) raw.send(FrameType.REQUEST, Flag.FIRST, 1, header(CHUNK_BYTES * 10, CHUNK_BYTES))
    for (const raw of [node, client]) raw.send(FrameType.REQUEST, 0, 1, Buffer.alloc(CHUNK_BYTES))
    client.send(FrameType.PING, 0, 1)
    await client.frame(FrameType.PONG)
    // Another identity may overdraw the budget by half, but no more.
    other.send(FrameType.REQUEST, Flag.FIRST, 1, header(CHUNK_BYTES * 10, CHUNK_BYTES))
    other.send(FrameType.REQUEST, 0, 1, Buffer.alloc(CHUNK_BYTES))
    expect(await other.byeReason()).toBe('PROTOCOL')
    // A client's share of the budget is released when it disconnects.
    client.socket.destroy()
    await client.end()
    const third = await member('client')
    third.route('echo', 'c')
    third.send(FrameType.REQUEST, Flag.FIRST, 1, header(CHUNK_BYTES * 10, CHUNK_BYTES))
    third.send(FrameType.REQUEST, 0, 1, Buffer.alloc(CHUNK_BYTES))
    third.send(FrameType.PING, 0, 1)
    expect(await third.frame(FrameType.PONG)).toBeDefined()
    expect(node.closed).toBe(false)
    expect(metrics.value(...VIOLATIONS)).toBe(1)
    for (const raw of [third, node]) raw.socket.destroy()
  })

  it('are limited to a few connections per client identity, without evicting others', async () => {
    await server({ limits: { maxConnectionsPerClient: 2 } })
    const { credentials } = network.enroll('Org1MSP', 'greedy', 'client')
    const address = network.nodes.get('b')!.address!
    const connect = async () => {
      const raw = await RawClient.connect(address, credentials)
      raw.hello('b')
      return raw
    }
    const first = await connect()
    const second = await connect()
    expect([await first.handshakeSucceeded(), await second.handshakeSucceeded()]).toEqual([true, true])
    const third = await connect()
    expect(await third.byeReason()).toBe('BUSY')
    await serves()
    first.socket.destroy()
    second.socket.destroy()
  })

  it('cannot lock out other organizations with many client identities', async () => {
    network.authority('Org2MSP')
    await server({ limits: { maxConnections: 4 } })
    const address = network.nodes.get('b')!.address!
    const connect = async (mspId: string, name: string) => {
      const raw = await RawClient.connect(address, network.enroll(mspId, name, 'client').credentials)
      raw.hello('b', { mspId })
      return raw
    }
    const greedy: RawClient[] = []
    for (let i = 0; i < 4; i++) {
      greedy.push(await connect('Org2MSP', `greedy${i}`))
      expect(await greedy[i]!.handshakeSucceeded()).toBe(true)
    }
    expect(await (await connect('Org2MSP', 'greedier')).byeReason()).toBe('BUSY')
    const honest = [await connect('Org1MSP', 'alice'), await connect('Org1MSP', 'bob')]
    for (const each of honest) expect(await each.handshakeSucceeded()).toBe(true)
    expect([await greedy[0]!.byeReason(), await greedy[1]!.byeReason()]).toEqual(['STOPPING', 'STOPPING'])
    expect(await (await connect('Org1MSP', 'carol')).byeReason()).toBe('BUSY')
    for (const raw of [...greedy, ...honest]) raw.socket.destroy()
  })

  it('evict only their own oldest connections if, as nodes, they keep reconnecting', async () => {
    await server()
    network.nodes.set('x', { mspId: 'Org1MSP', role: 'peer' })
    const { credentials } = network.enroll('Org1MSP', 'x')
    const all: RawClient[] = []
    for (let i = 0; i < 4; i++) {
      const raw = await RawClient.connect(network.nodes.get('b')!.address!, credentials)
      raw.hello('b')
      expect(await raw.handshakeSucceeded()).toBe(true)
      all.push(raw)
    }
    expect(await all[0]!.byeReason()).toBe('STOPPING')
    for (const raw of all) raw.socket.destroy()
  })

  it('are understood if they send frames byte by byte', async () => {
    await server()
    const raw = await member()
    const message = Buffer.concat([
      encodeFrame(FrameType.ROUTE, 0, 0, encodeRoute('echo', 'c')),
      encodeFrame(FrameType.REQUEST, Flag.FIRST | Flag.LAST, 5, Buffer.from([0, 0, 1, 2, 3])),
    ])
    for (const byte of message) raw.socket.write(Buffer.of(byte))
    expect([...(await raw.frame(FrameType.RESPONSE))!.body]).toEqual([1, 2, 3])
    raw.socket.destroy()
  })
})

/** Returns the body of the first frame of a transfer on route 0. */
function header(total: number, length: number): Buffer {
  const body = Buffer.alloc(6 + length)
  body.writeUInt32BE(total, 2)
  return body
}
