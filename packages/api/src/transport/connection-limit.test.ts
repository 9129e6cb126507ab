import { EventEmitter, once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { type AddressInfo, connect, type Socket } from 'node:net'
import { describe, expect, it, onTestFinished } from 'vitest'
import { fakeMonitor } from '../../test/support/concurrency/pressure.fixture.ts'
import { ConnectionLimit } from './connection-limit.ts'
import { MAX_OVERHEAD_BYTES, MAX_PIPELINED_REQUESTS, MIN_CONNECTIONS, OVERHEAD_HALF_LIFE_MS } from './limits.ts'

const MEMBER = { mspId: 'Org1MSP', id: 'client' }
const MUCH = 4 * MAX_OVERHEAD_BYTES
let nextPort = 0

function accept(limit: ConnectionLimit, given: { remoteAddress?: string; bytesRead?: number; bytesWritten?: number } = {}) {
  const defaults = { remoteAddress: 'proxy', remotePort: nextPort++, bytesRead: 0, bytesWritten: 0, destroyed: false }
  const socket = Object.assign(new EventEmitter(), defaults, given, {
    push: () => true,
    destroy(): void {
      socket.destroyed = true
    },
  })
  const connection = limit.add(socket as unknown as Socket)
  onTestFinished(() => connection.release())
  return Object.assign(socket, { connection })
}

it('keeps a handshake in progress while its address opens any number of silent sockets', () => {
  const limit = new ConnectionLimit(8)
  const answered = Object.assign(accept(limit), { bytesWritten: 1_000 })
  const silent = Array.from({ length: 100 }, () => accept(limit))
  expect([answered, ...silent].filter(({ destroyed }) => !destroyed)).toEqual([answered, ...silent.slice(-7)])
})

it('closes only the oldest when a large limit is full of answered connections', () => {
  const limit = new ConnectionLimit(8_192)
  const sockets = Array.from({ length: 8_193 }, () => Object.assign(accept(limit), { bytesWritten: 1_000 }))
  expect(sockets.flatMap(({ destroyed }, i) => (destroyed ? i : []))).toEqual([0])
})

describe('under pressure', () => {
  it('sheds the handshakes of the busiest address, and still accepts new ones', () => {
    const { measure, countClosedConnection } = fakeMonitor()
    const limit = new ConnectionLimit(1_024)
    const [member, elsewhere] = [accept(limit), accept(limit, { remoteAddress: 'elsewhere' })]
    member.connection.identify(MEMBER)
    for (let i = 0; i < 999; i++) accept(limit)
    measure({ delay: 2, memory: 2 })
    expect(countClosedConnection).toHaveBeenCalledTimes(1_000 - MIN_CONNECTIONS)
    expect([member, elsewhere, accept(limit)].filter(({ destroyed }) => destroyed)).toEqual([])
  })

  it('closes connections that read what no budget has seen, anonymous ones first', () => {
    const { measure } = fakeMonitor()
    const limit = new ConnectionLimit(10)
    const reading = (bytesWritten = 0) => accept(limit, { bytesRead: MUCH, bytesWritten })
    const all = {
      pings: reading(),
      tinyFrames: reading(),
      member: reading(),
      upload: reading(),
      paused: reading(),
      download: reading(2 * MUCH),
    }
    for (let i = 0; i < MUCH / 16; i++) all.tinyFrames.connection.received(7)
    all.member.connection.identify(MEMBER)
    all.upload.connection.received(MUCH)
    all.paused.connection.unreadBytes = () => MUCH
    const closedAt = (delay: number): string[] => {
      measure({ delay })
      return Object.entries(all).flatMap(([name, { destroyed }]) => (destroyed ? name : []))
    }
    expect([0, 1, 2].map(closedAt)).toEqual([[], ['pings', 'tinyFrames'], ['pings', 'tinyFrames', 'member']])
  })

  it('forgives old overhead, and distrusts the budgets when the memory is nearly used up', () => {
    const { measure } = fakeMonitor()
    const socket = accept(new ConnectionLimit(10), { bytesRead: MUCH })
    measure({}, 5 * OVERHEAD_HALF_LIFE_MS)
    measure({ memory: 2 })
    expect(socket.destroyed).toBe(false)
    socket.bytesRead += MUCH
    socket.connection.received(MUCH)
    measure({ memory: 2 })
    expect(socket.destroyed).toBe(true)
  })
})

it('passes on pipelined HTTP requests one at a time, and closes a connection that has too many', async () => {
  const responses: ServerResponse[] = []
  await using server = createServer((_, response) => responses.push(response))
  ConnectionLimit.of(server, 10)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1').resume()
  const request = 'GET / HTTP/1.1\r\nhost: localhost\r\n\r\n'
  socket.on('error', () => {}).write(request.repeat(MAX_PIPELINED_REQUESTS))
  await expect.poll(() => responses.length).toBe(1)
  responses[0]!.end()
  await expect.poll(() => responses.length).toBe(2)
  socket.write(request.repeat(2))
  await new Promise((resolve) => socket.on('close', resolve))
  expect(responses).toHaveLength(2)
})

it('does not let a client get around that limit with requests that are answered at once', async () => {
  let answered = 0
  await using server = createServer((_, response) => response.end(`${answered++}`))
  ConnectionLimit.of(server, 10)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1').resume()
  socket.on('error', () => {}).write('POST / HTTP/1.1\r\nhost: localhost\r\ncontent-length: 1\r\n\r\nx'.repeat(200))
  await new Promise((resolve) => socket.on('close', resolve))
  expect(answered).toBeLessThanOrEqual(MAX_PIPELINED_REQUESTS)
})

it.each([
  ['no host', '', 0],
  ['an unknown expectation', 'host: localhost\r\nexpect: more\r\n', 0],
  ["a number above the server's limit", 'host: localhost\r\n', 1],
])('does not let Node queue its own answers to requests with %s', async (_, headers, maxRequestsPerSocket) => {
  await using server = Object.assign(
    createServer(() => {}),
    { maxRequestsPerSocket },
  )
  ConnectionLimit.of(server, 10)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1').resume()
  socket.on('error', () => {}).write(`GET / HTTP/1.1\r\nhost: localhost\r\n\r\n${`GET / HTTP/1.1\r\n${headers}\r\n`.repeat(50)}`)
  await new Promise((resolve) => socket.on('close', resolve))
  expect(socket.bytesRead).toBe(0)
})
