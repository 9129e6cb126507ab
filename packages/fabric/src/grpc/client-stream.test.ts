import { once } from 'node:events'
import { createServer as createHttp2Server, type Http2Server, type ServerHttp2Stream } from 'node:http2'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { Status } from '@heddle/client/protocol'
import { afterEach, describe, expect, it } from 'vitest'
import { GrpcClientStream } from './client-stream.ts'
import { frame } from './frame-reader.ts'
import type { GrpcStatus } from './status.ts'

const EMPTY_SETTINGS = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0])

describe('GrpcClientStream against a third-party server', () => {
  const servers: (Server | Http2Server)[] = []
  const streams: GrpcClientStream[] = []
  afterEach(() => {
    for (const stream of streams.splice(0)) stream.end()
    for (const server of servers.splice(0)) server.close()
  })

  async function listening(server: Server | Http2Server): Promise<number> {
    servers.push(server)
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')
    return (server.address() as AddressInfo).port
  }

  function call(port: number, keepalive = 60_000, keepaliveTimeout = 20_000) {
    const messages: string[] = []
    const { promise, resolve } = Promise.withResolvers<GrpcStatus>()
    const stream = new GrpcClientStream({
      target: { address: `127.0.0.1:${port}` },
      path: '/protos.Chaincode/Connect',
      messageBytes: 1000,
      keepalive,
      keepaliveTimeout,
      message: (message) => void messages.push(message.toString()),
      closed: resolve,
    })
    streams.push(stream)
    return { stream, messages, closed: promise }
  }

  const speaking = (answer: (stream: ServerHttp2Stream) => void): Http2Server => {
    const server = createHttp2Server()
    server.on('stream', (stream) => {
      stream.on('error', () => {})
      answer(stream)
    })
    server.on('session', (session) => session.on('error', () => {}))
    return server
  }
  const grpc = { ':status': 200, 'content-type': 'application/grpc' }
  const unavailable = (message: string) => ({ status: Status.UNAVAILABLE, message: expect.stringContaining(message) })

  it('reassembles messages across chunks and reports the final status', async () => {
    const port = await listening(
      speaking((stream) => {
        stream.respond(grpc, { waitForTrailers: true })
        const bytes = Buffer.concat([frame(Buffer.from('one')), frame(Buffer.from('two'))])
        stream.write(bytes.subarray(0, 7))
        stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '9', 'grpc-message': 'not%20now' }))
        stream.end(bytes.subarray(7))
      }),
    )
    const { messages, closed } = call(port)
    expect(await closed).toMatchObject({ status: Status.FAILED_PRECONDITION, message: 'not now' })
    expect(messages).toEqual(['one', 'two'])
  })

  it('delivers all messages before the status, even if it was paused when the status arrived', async () => {
    const sent = Promise.withResolvers<void>()
    const port = await listening(
      speaking((stream) => {
        stream.respond(grpc, { waitForTrailers: true })
        stream.on('wantTrailers', () => {
          stream.sendTrailers({ 'grpc-status': '0' })
          // The client answers the ping after it has read the trailers.
          setImmediate(() => session.ping(() => sent.resolve()))
        })
        const session = stream.session!
        stream.end(frame(Buffer.from('one')))
      }),
    )
    const { stream, messages, closed } = call(port)
    stream.pause()
    const delivered = closed.then(() => [...messages])
    await sent.promise
    stream.resume()
    expect(await delivered).toEqual(['one'])
  })

  it.each<[string, (stream: ServerHttp2Stream) => void, object]>([
    ['an HTTP status', (stream) => stream.respond({ ':status': 404 }, { endStream: true }), unavailable('HTTP status 404')],
    [
      'a web page',
      (stream) => stream.respond({ ':status': 200, 'content-type': 'text/html' }),
      unavailable('does not speak gRPC'),
    ],
    [
      'a status without messages',
      (stream) => stream.respond({ ...grpc, 'grpc-status': '12', 'grpc-message': 'no such method' }, { endStream: true }),
      { status: Status.UNIMPLEMENTED, message: 'no such method' },
    ],
    [
      'a malformed status',
      (stream) => stream.respond({ ...grpc, 'grpc-status': 'x', 'grpc-message': '%zz' }, { endStream: true }),
      { status: Status.UNKNOWN, message: '%zz' },
    ],
    [
      'a message over the limit',
      (stream) => {
        stream.respond(grpc)
        stream.write(frame(Buffer.alloc(2000)))
      },
      { status: Status.RESOURCE_EXHAUSTED },
    ],
    [
      'a compressed message',
      (stream) => {
        stream.respond(grpc)
        stream.write(Buffer.from([1, 0, 0, 0, 1, 0]))
      },
      { status: Status.UNIMPLEMENTED },
    ],
    ['a reset', (stream) => stream.close(2), { status: Status.UNAVAILABLE }],
    ['a GOAWAY with an error code', (stream) => stream.session!.goaway(11), { status: Status.UNAVAILABLE }],
    ['a closed connection', (stream) => stream.session!.destroy(), { status: Status.UNAVAILABLE }],
  ])('closes on %s', async (_what, answer, status) => {
    const { closed, stream } = call(await listening(speaking(answer)))
    expect(await closed).toMatchObject(status)
    // Messages sent afterward are silently discarded.
    expect(stream.send(Buffer.from('late'))).toBe(true)
    await stream.drained()
  })

  it('closes if the server does not speak HTTP/2, is down, or stops responding', async () => {
    const garbage = await listening(createServer((socket) => void socket.on('error', () => {}).end('SSH-2.0-OpenSSH_9.9\r\n')))
    expect((await call(garbage).closed).status).toBe(Status.UNAVAILABLE)
    const nobody = createServer()
    const port = await listening(nobody)
    nobody.close()
    await once(nobody, 'close')
    expect(await call(port).closed).toMatchObject(unavailable('ECONNREFUSED'))
    const silent = await listening(createServer((socket) => void socket.on('error', () => {}).write(EMPTY_SETTINGS)))
    expect(await call(silent, 20, 20).closed).toMatchObject(unavailable('did not answer a keepalive ping'))
  })

  it('continues after a graceful GOAWAY, which only affects new calls', async () => {
    const server = speaking((stream) => {
      stream.respond(grpc)
      stream.session!.goaway()
      stream.on('data', (chunk: Buffer) => stream.write(chunk))
    })
    const { messages, stream, closed } = call(await listening(server))
    for (const message of ['one', 'two', 'three']) {
      stream.send(Buffer.from(message))
      await expect.poll(() => messages.at(-1)).toBe(message)
    }
    stream.end()
    expect(await closed).toMatchObject({ status: Status.CANCELLED })
  })

  it('stays connected to an idle server that answers pings', async () => {
    const pings = Promise.withResolvers<void>()
    let count = 0
    const server = speaking((stream) => {
      stream.respond(grpc)
      stream.session!.on('ping', () => {
        if (++count === 3) pings.resolve()
      })
      void pings.promise.then(() => stream.write(frame(Buffer.from('here'))))
    })
    const { messages, stream } = call(await listening(server), 10, 20_000)
    await pings.promise
    await expect.poll(() => messages).toEqual(['here'])
    stream.end()
  })
})
