import net from 'node:net'
import type { ManualClock } from '@heddle/api/utilities'
import { manualClock } from '@heddle/api/utilities'
import { MemoryMetrics } from '@heddle/sdk'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { blackHoleProxy, pausingClock, TestNetwork } from '../test/support/tcp.fixture.ts'
import type { TcpTransport } from './tcp-transport.ts'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
const route = { to: 'b', service: 'echo', channel: 'c' }

let network: TestNetwork
let clock: ManualClock
beforeEach(() => {
  network = new TestNetwork()
  clock = manualClock(Date.now())
})
afterEach(() => network.stop())

async function echo(options: Parameters<TestNetwork['node']>[1] = {}): Promise<TcpTransport> {
  const b = await network.node('b', options)
  b.onRequest('echo', 'c', async (_from, message) => message)
  b.onRequest('never', 'c', () => new Promise(() => {}))
  return b
}

describe('a TCP connection', () => {
  it('of a client closes when idle and reopens on demand', async () => {
    const metrics = new MemoryMetrics()
    await echo({ metrics })
    const connections = (): number | undefined => metrics.value('heddle_transport_connections', { node: 'b' })
    const client = network.transport('Org1MSP/ann', network.enroll('Org1MSP', 'ann', 'client'), {
      clock,
      limits: { callerIdleTimeout: 6000 },
    })
    await client.start()
    for (let i = 0; i < 5; i++) {
      // Each request is complete by the time of the idle check.
      await client.request(route, bytes('x'))
      clock.advance(3000)
    }
    const aborting = new AbortController()
    const waiting = client.request({ ...route, service: 'never' }, bytes('x'), aborting.signal).catch(() => {})
    for (let i = 0; i < 5; i++) {
      clock.advance(3000)
      // Let the response to the ping arrive.
      await client.request({ ...route, channel: 'none' }, bytes('x')).catch(() => {})
    }
    expect(connections()).toBe(1)
    aborting.abort()
    await waiting
    clock.advance(3000)
    clock.advance(3000)
    await vi.waitFor(() => expect(connections()).toBe(0), 60_000)
    expect(Buffer.from(await client.request(route, bytes('again'))).toString()).toBe('again')
    expect(connections()).toBe(1)
  })

  it('that goes silent is detected by pings, and its calls fail', async () => {
    await echo()
    const proxy = await blackHoleProxy(network.nodes.get('b')!.address!)
    network.nodes.set('b', { ...network.nodes.get('b')!, address: proxy.at })
    const a = await network.node('a', { clock })
    await a.request(route, bytes('x'))
    // An idle connection is pinged, and the remote side responds.
    for (let i = 0; i < 10; i++) {
      clock.advance(3000)
      await a.request(route, bytes('x'))
    }
    const waiting = a.request({ ...route, service: 'never' }, bytes('x'))
    await a.request(route, bytes('x'))
    proxy.hold()
    const failed = expect(waiting).rejects.toMatchObject({ code: 'TRANSPORT_CLOSED', data: { reason: 'SILENT' } })
    clock.advance(3000)
    clock.advance(9000)
    await failed
    proxy.close()
  })

  it('survives a pause of this process', async () => {
    const b = await echo()
    const later = Promise.withResolvers<Uint8Array>()
    b.onRequest('later', 'c', () => later.promise)
    const { pass, ...clock } = pausingClock()
    const a = await network.node('a', { clock })
    await a.request(route, bytes('x'))
    const waiting = a.request({ ...route, service: 'later' }, bytes('x'))
    // The remote side is pinged, and its response waits unread during the pause.
    pass(3000)
    pass(60_000)
    later.resolve(bytes('still there'))
    expect(Buffer.from(await waiting).toString()).toBe('still there')
  })

  it('survives a pause of this process while a client is sending a large message', async () => {
    const { pass, ...clock } = pausingClock()
    const metrics = new MemoryMetrics()
    await echo({ clock, metrics })
    const client = network.transport('Org1MSP/ann', network.enroll('Org1MSP', 'ann', 'client'))
    await client.start()
    await client.request(route, bytes('x'))
    const received = (): number => metrics.value('heddle_transport_received_bytes_total', { node: 'b' }) ?? 0
    const large = client.request(route, new Uint8Array(30 << 20))
    while (received() < 1 << 20) await new Promise((resolve) => setImmediate(resolve))
    pass(3000)
    pass(60_000)
    expect(received()).toBeLessThan(30 << 20)
    expect((await large).length).toBe(30 << 20)
  })

  it('that goes silent during a pause is detected as quickly as any other', async () => {
    await echo()
    const proxy = await blackHoleProxy(network.nodes.get('b')!.address!)
    network.nodes.set('b', { ...network.nodes.get('b')!, address: proxy.at })
    const { pass, ...clock } = pausingClock()
    const a = await network.node('a', { clock })
    await a.request(route, bytes('x'))
    const waiting = a.request({ ...route, service: 'never' }, bytes('x'))
    const failed = expect(waiting).rejects.toMatchObject({ code: 'TRANSPORT_CLOSED', data: { reason: 'SILENT' } })
    // The last data from the remote side is read before the timers run.
    pass(600_000, false)
    await a.request(route, bytes('x'))
    proxy.hold()
    for (let i = 0; i < 5; i++) pass(3000)
    await failed
    proxy.close()
  })

  it('is reestablished with exponential backoff after the remote node was down', async () => {
    const who = network.enroll('Org1MSP', 'b')
    const first = await echo({ who })
    const { address } = network.nodes.get('b')!
    const a = await network.node('a', {
      clock,
      random: { bytes: (n) => new Uint8Array(n), float: () => 1, fork: () => null as never },
    })
    await a.request(route, bytes('x'))
    await first.stop()
    const ask = () =>
      a.request(route, bytes('x')).then(
        () => 'answered',
        ({ code, message }) => `${code} ${/ECONNREFUSED/.test(message) ? 'tried' : 'not tried'}`,
      )
    // The first disconnect counts as a failure, because it came immediately.
    const pauses = [50, 100, 200, 400, 800, 1600, 2000, 2000]
    for (const pause of pauses) {
      clock.advance(pause - 1)
      expect(await ask()).toMatch(/^TRANSPORT_UNREACHABLE/)
      const before = await ask()
      clock.advance(1)
      expect([before.includes('answered'), await ask()]).toEqual([false, 'TRANSPORT_UNREACHABLE tried'])
    }
    const again = network.transport('b', who, { listen: address! })
    again.onRequest('echo', 'c', async (_from, message) => message)
    await again.start()
    clock.advance(2000)
    expect(await ask()).toBe('answered')
  })

  it('is retried immediately when the remote node connects to this one', async () => {
    const who = network.enroll('Org1MSP', 'b')
    const first = await echo({ who })
    const { address } = network.nodes.get('b')!
    const a = await network.node('a', { clock })
    a.onRequest('echo', 'c', async (_from, message) => message)
    await a.request(route, bytes('x'))
    await first.stop()
    await expect(a.request(route, bytes('x'))).rejects.toMatchObject({ code: 'TRANSPORT_UNREACHABLE' })
    const again = network.transport('b', who, { listen: address! })
    again.onRequest('echo', 'c', async (_from, message) => message)
    await again.start()
    await expect(a.request(route, bytes('x'))).rejects.toMatchObject({ code: 'TRANSPORT_UNREACHABLE' })
    await again.request({ ...route, to: 'a' }, bytes('here I am'))
    expect(Buffer.from(await a.request(route, bytes('x'))).toString()).toBe('x')
  })

  it('attempt that is in progress when the remote node comes back is retried without backoff', async () => {
    const sockets: net.Socket[] = []
    const onSent = net.createServer((socket) => void sockets.push(socket.on('error', () => {})))
    await new Promise<void>((resolve) => onSent.listen(0, '127.0.0.1', () => resolve()))
    const { port } = onSent.address() as net.AddressInfo
    const who = network.enroll('Org1MSP', 'b')
    network.nodes.set('b', { mspId: 'Org1MSP', role: 'peer', address: { host: '127.0.0.1', port } })
    const a = await network.node('a', { clock })
    a.onRequest('echo', 'c', async (_from, message) => message)
    const waiting = a.request(route, bytes('x')).then(String, ({ code }) => code)
    await vi.waitFor(() => expect(sockets).toHaveLength(1), 60_000)
    const b = await echo({ who })
    await b.request({ ...route, to: 'a' }, bytes('here I am'))
    clock.advance(5000)
    expect(await waiting).toBe(String(bytes('x')))
    for (const socket of sockets) socket.destroy()
    onSent.close()
  })

  it('attempt times out if the remote side does not respond', async () => {
    const server = net.createServer(() => {})
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', () => resolve()))
    const { port } = server.address() as net.AddressInfo
    network.nodes.set('b', { mspId: 'Org1MSP', role: 'peer', address: { host: '127.0.0.1', port } })
    const a = await network.node('a', { clock })
    const waiting = expect(a.request(route, bytes('x'))).rejects.toMatchObject({ code: 'TRANSPORT_UNREACHABLE' })
    await new Promise((resolve) => setImmediate(resolve))
    clock.advance(5000)
    await waiting
    server.close()
  })

  it('to a hung node delays requests for the full timeout once and then only briefly, while attempts continue', async () => {
    const sockets: net.Socket[] = []
    const server = net.createServer((socket) => void sockets.push(socket.on('error', () => {})))
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', () => resolve()))
    const { port } = server.address() as net.AddressInfo
    const who = network.enroll('Org1MSP', 'b')
    network.nodes.set('b', { mspId: 'Org1MSP', role: 'peer', address: { host: '127.0.0.1', port } })
    const a = await network.node('a', { clock })
    let answer = ''
    const ask = async (): Promise<void> => {
      answer = 'waits'
      answer = await a.request(route, bytes('x')).then(
        () => 'answered',
        ({ code, message }) => `${code} ${message}`,
      )
    }
    const pass = async (milliseconds: number): Promise<void> => {
      clock.advance(milliseconds)
      for (let i = 0; i < 5; i++) await new Promise((resolve) => setImmediate(resolve))
    }
    void ask()
    await pass(4999)
    expect(answer).toBe('waits')
    await pass(1)
    expect(answer).toMatch(/^TRANSPORT_UNREACHABLE/)
    await pass(50)
    for (let i = 0; i < 3; i++) {
      void ask()
      await pass(499)
      expect(answer).toBe('waits')
      await pass(1)
      expect(answer).toMatch(/^TRANSPORT_UNREACHABLE.*has been unresponsive$/)
    }
    // One attempt for all three.
    await vi.waitFor(() => expect(sockets.length).toBe(2), 60_000)
    for (const socket of sockets) socket.destroy()
    await new Promise((resolve) => server.close(resolve))
    const b = network.transport('b', who, { listen: { host: '127.0.0.1', port } })
    b.onRequest('echo', 'c', async (_from, message) => message)
    await b.start()
    await vi.waitFor(async () => {
      await pass(2000)
      await ask()
      expect(answer).toBe('answered')
    }, 60_000)
  })

  it('drops and counts messages to a node that is down', async () => {
    const metrics = new MemoryMetrics()
    const server = net.createServer((socket) => socket.destroy())
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', () => resolve()))
    const { port } = server.address() as net.AddressInfo
    network.nodes.set('b', { mspId: 'Org1MSP', role: 'peer', address: { host: '127.0.0.1', port } })
    const a = await network.node('a', { clock, metrics })
    for (let i = 0; i < 10; i++) a.send(route, bytes('x'))
    await a.request(route, bytes('x')).catch(() => {})
    for (let i = 0; i < 10; i++) a.send(route, bytes('x'))
    expect(metrics.value('heddle_transport_dropped_messages_total')).toBe(20)
    server.close()
  })

  it('delivers messages that were sent before it was established', async () => {
    const b = await echo()
    const got: string[] = []
    const all = new Promise<void>((resolve) => {
      b.onMessage('echo', 'c', (_from, message) => {
        got.push(Buffer.from(message).toString())
        if (got.length === 3) resolve()
      })
    })
    const a = await network.node('a')
    for (const text of ['one', 'two', 'three']) a.send(route, bytes(text))
    await all
    expect(got).toEqual(['one', 'two', 'three'])
  })

  it('lets urgent messages overtake large ones, and keeps their order', async () => {
    const b = await echo()
    const got: number[] = []
    const all = new Promise<void>((resolve) => {
      b.onMessage('echo', 'c', (_from, message) => {
        got.push(message.length)
        if (got.length === 4) resolve()
      })
    })
    const a = await network.node('a')
    a.send(route, new Uint8Array(20 << 20))
    a.send(route, new Uint8Array(3))
    for (const length of [1, 2]) a.send({ ...route, urgent: true }, new Uint8Array(length))
    await all
    expect(got).toEqual([1, 2, 20 << 20, 3])
  })

  it('carries large messages intact, interleaved with small ones', async () => {
    await echo()
    const a = await network.node('a')
    const large = new Uint8Array(10 << 20)
    for (let i = 0; i < large.length; i++) large[i] = (i * 31 + (i >> 8)) & 0xff
    const order: string[] = []
    const both = [
      a.request(route, large).then((answer) => {
        order.push('large')
        expect(Buffer.from(answer).equals(large)).toBe(true)
      }),
      a.request(route, bytes('small')).then(() => void order.push('small')),
    ]
    await Promise.all(both)
    expect(order).toEqual(['small', 'large'])
  })

  it('cannot be accepted on an address in use: TRANSPORT_LISTEN_FAILED', async () => {
    await echo()
    const { address } = network.nodes.get('b')!
    const other = network.transport('c', network.enroll('Org1MSP', 'c'), { listen: address! })
    await expect(other.start()).rejects.toMatchObject({ code: 'TRANSPORT_LISTEN_FAILED', data: { port: address!.port } })
  })

  it('is not accepted by a node that is stopped while starting, and its port is released', async () => {
    const first = await network.node('b')
    const at = first.endpoint!
    await first.stop()
    for (const turns of [0, 1, 2, 3]) {
      const hasty = network.transport('b', network.enroll('Org1MSP', 'b'), { listen: at })
      const starting = hasty.start()
      for (let turn = 0; turn < turns; turn++) await Promise.resolve()
      await Promise.all([expect(starting).rejects.toMatchObject({ code: 'TRANSPORT_CLOSED' }), hasty.stop()])
    }
    const next = network.transport('b', network.enroll('Org1MSP', 'b'), { listen: at })
    await next.start()
    expect(next.endpoint).toEqual(at)
  })

  it('closes with the transport, even if the remote side does not close it', async () => {
    const b = await echo()
    const silent = net.connect(network.nodes.get('b')!.address!)
    silent.on('error', () => {})
    await new Promise((resolve) => silent.once('connect', resolve))
    const a = await network.node('a')
    await a.request(route, bytes('x'))
    await b.stop()
    await expect(b.request({ ...route, to: 'a' }, bytes(''))).rejects.toMatchObject({ code: 'TRANSPORT_CLOSED' })
  })
})
