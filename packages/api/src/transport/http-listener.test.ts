import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, it, onTestFinished, vi } from 'vitest'
import { HttpListener, type HttpListenerOptions } from './http-listener.ts'
import { MAX_PIPELINED_REQUESTS } from './limits.ts'

const HOST = '127.0.0.1'
const REQUEST = 'GET / HTTP/1.1\r\nhost: localhost\r\n\r\n'
const SHORT = { requestTimeoutMs: 200, idleTimeoutMs: 50 }

/** Starts a listener whose handler leaves the responses to the test. */
async function start(options: Partial<HttpListenerOptions<HttpListener['server']>> = {}) {
  const responses: ServerResponse[] = []
  const listener = new HttpListener({
    create: (settings) => createServer(settings),
    handle: (_, response) => responses.push(response),
    onError: () => {},
    maxConnections: 10,
    requestTimeoutMs: 600_000,
    ...options,
  })
  onTestFinished(() => listener.stop())
  await listener.listen({ host: HOST, port: 0 })
  const send = (data: string, port = listener.port): Socket => {
    const socket = connect(port, HOST).on('error', () => {})
    onTestFinished(() => void socket.destroy())
    socket.write(data)
    return socket
  }
  return { listener, send, response: () => vi.waitUntil(() => responses.shift()) }
}

const closed = (socket: Socket) => new Promise((resolve) => socket.resume().once('close', resolve))
/** A client that sends nothing never gets far enough to need a certificate. */
const secure: HttpListenerOptions<HttpListener['server']>['create'] = (settings) => createSecureServer(settings)

it.each([
  ['incomplete headers', 'GET / HTTP/1.1\r\n', 408],
  ['an incomplete body', 'POST / HTTP/1.1\r\nhost: localhost\r\ncontent-length: 2\r\n\r\nx', 408],
  ['large headers', `GET / HTTP/1.1\r\nx: ${'x'.repeat(200)}\r\n\r\n`, 431],
])('refuses a request with %s', async (_, request, status) => {
  const { send } = await start({ requestTimeoutMs: 200, maxHeaderBytes: 100 })
  expect(await text(send(request))).toMatch(`HTTP/1.1 ${status}`)
})

it('closes a connection that does not complete its handshake', async () => {
  const { listener, send } = await start({ create: secure, headersTimeoutMs: 50 })
  const [[error]] = await Promise.all([once(listener.server, 'tlsClientError'), closed(send(''))])
  expect(error.code).toBe('ERR_TLS_HANDSHAKE_TIMEOUT')
})

it('waits for a slow handler, but not for a client that stops reading', async () => {
  const { send, response } = await start(SHORT)
  send(REQUEST)
  const slow = await response()
  await once(slow, 'timeout')
  expect(slow.socket!.destroyed).toBe(false)
  const socket = slow.socket!
  // This is more than the buffers of both sockets hold.
  slow.end(Buffer.alloc(64 * 1024 * 1024))
  await once(socket, 'close')
})

it('stops at once by default, and can be stopped again', async () => {
  const { listener, send, response } = await start()
  const answer = text(send(REQUEST))
  await response()
  await listener.stop()
  expect(await answer).toBe('')
  await listener.stop()
})

it('lets a request end within the grace period, and closes the others after it', async () => {
  const { listener, send, response } = await start()
  const answer = text(send(REQUEST))
  const first = await response()
  const unanswered = text(send(REQUEST))
  await response()
  const stopped = listener.stop(200)
  first.end('done')
  await stopped
  expect([await answer, await unanswered]).toEqual([expect.stringMatching(/done$/), ''])
})

it.each([0, 600_000])('does not wait for a handshake when it stops with a grace period of %i ms', async (graceMs) => {
  const { listener, send } = await start({ create: secure })
  const client = send('')
  const [socket] = await once(listener.server, 'connection')
  await Promise.all([listener.stop(graceMs), closed(client)])
  expect(socket.destroyed).toBe(true)
})

it('serves, limits and stops a further address, also after one that was in use', async () => {
  const { listener, send, response } = await start()
  const { listener: other } = await start()
  const { port } = other
  await expect(listener.listen({ host: HOST, port })).rejects.toMatchObject({ code: 'EADDRINUSE' })
  await other.stop()
  await listener.listen({ host: HOST, port })
  const client = send(REQUEST, port)
  ;(await response()).end()
  expect(String(await once(client, 'data'))).toMatch('HTTP/1.1 200')
  await closed(send(REQUEST.repeat(MAX_PIPELINED_REQUESTS + 1), port))
  await Promise.all([listener.stop(), closed(client)])
  expect((await once(send('', port), 'error'))[0].code).toBe('ECONNREFUSED')
})

it('reports an error of the listening socket instead of throwing it', async () => {
  const onError = vi.fn()
  const { listener } = await start({ onError })
  const error = new Error('too many open files')
  listener.server.emit('error', error)
  expect(onError).toHaveBeenCalledExactlyOnceWith(error)
})
