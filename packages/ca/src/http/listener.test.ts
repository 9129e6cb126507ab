import { once } from 'node:events'
import { connect } from 'node:tls'
import { expect, it, onTestFinished, vi } from 'vitest'
import { TestService } from '../../test/support/service.fixture.ts'

it('evicts incomplete requests when their memory runs out, and serves a new caller from the same address', async () => {
  // This leaves a budget of 8 MiB.
  vi.stubEnv('HEDDLE_MEMORY_LIMIT', '512MiB')
  const ca = await TestService.start().finally(() => vi.unstubAllEnvs())
  const sockets = Array.from({ length: 80 }, () => connect({ port: ca.port, host: '127.0.0.1', rejectUnauthorized: false }))
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    return ca.server.stop()
  })
  const request = `POST /enroll HTTP/1.1\r\nhost: localhost\r\ncontent-length: 130000\r\n\r\n${' '.repeat(120_000)}`
  for (const socket of sockets) socket.on('error', () => {}).write(request)
  const answer = await Promise.any(sockets.map((socket) => once(socket, 'data')))
  expect(String(answer)).toMatch(/^HTTP.1.1 503.*Retry-After: 1.*Connection: close.*too much memory/s)
  expect((await ca.raw('GET', '/cainfo')).status).toBe(200)
})

it.each([
  ['host: localhost', 200],
  ['host: other.test', 403],
  ['host: localhost\r\norigin: https://other.test', 403],
])('answers a request with %j with %i', async (headers, status) => {
  const ca = await TestService.start()
  const socket = connect({ port: ca.port, host: '127.0.0.1', rejectUnauthorized: false })
  onTestFinished(() => {
    socket.destroy()
    return ca.server.stop()
  })
  socket.write(`GET /cainfo HTTP/1.1\r\n${headers}\r\n\r\n`)
  expect(String(await once(socket, 'data'))).toMatch(new RegExp(`^HTTP.1.1 ${status}`))
})
