import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { connect, constants } from 'node:http2'
import { connect as connectTcp } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as grpc from '@grpc/grpc-js'
import { silentLogger } from '@heddle/api/utilities'
import { SESSION, Status } from '@heddle/client/protocol'
import { Cancellation, garbageCollector } from '@heddle/sdk/host'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { ClientSession } from '../../../client/src/grpc/client-session.ts'
import { TlsFolder } from '../tls/tls-folder.ts'
import { frame } from './frame-reader.ts'
import type { ServerLimits } from './limits.ts'
import type { Call, Methods, StreamCall, UnaryMethod } from './method.ts'
import { GrpcServer } from './server.ts'
import { GrpcStatus } from './status.ts'

let server: GrpcServer | undefined
const clients: grpc.Client[] = []
const sessions: ClientSession[] = []
afterEach(async () => {
  for (const session of sessions.splice(0)) session.end(new Error('the test has ended'))
  for (const client of clients.splice(0)) client.close()
  await server?.stop()
  server = undefined
})

const blob = (size: number) => Buffer.alloc(size, 'a pattern of 23 letters')

const echo: Methods = {
  '/test.Echo/Blob': { kind: 'unary', handle: async (request) => blob(Number(String(request))) },
  '/test.Echo/Unary': { kind: 'unary', handle: async (request) => request },
  '/test.Echo/Slow': {
    kind: 'unary',
    concurrency: 2,
    handle: (_request, { signal }) => new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
  },
  /** Waits until the client cancels, on behalf of the member named in the request. */
  '/test.Echo/Wait': {
    kind: 'unary',
    concurrency: 3,
    handle: (request, call) => {
      const [mspId, id] = String(request).split(':') as [string, string]
      call.markWaiting({ mspId, id })
      return new Promise((_, reject) => call.signal.addEventListener('abort', () => reject(call.signal.reason)))
    },
  },
  '/test.Echo/Refuse': {
    kind: 'unary',
    handle: async () => {
      throw new GrpcStatus(Status.FAILED_PRECONDITION, '50 % of the peers said "ä"\n', Buffer.from('details'))
    },
  },
  '/test.Echo/Break': {
    kind: 'unary',
    handle: async () => {
      throw new Error('a secret of the server')
    },
  },
  '/test.Echo/Both': {
    kind: 'stream',
    open: (call) => ({ message: (message) => void call.send(message), halfClosed: () => call.end() }),
  },
}

async function serve(methods: Methods = echo, limits: Partial<ServerLimits> = {}): Promise<grpc.Client> {
  const unaryMethods = Object.entries(methods).filter((entry): entry is [string, UnaryMethod] => entry[1].kind === 'unary')
  const all: Methods = { ...methods, [SESSION]: { kind: 'session', methods: Object.fromEntries(unaryMethods) } }
  server = await GrpcServer.listen({ host: '127.0.0.1', port: 0, methods: all, limits, logger: silentLogger })
  return client()
}

const listen = serve

function client(): grpc.Client {
  const made = new grpc.Client(`127.0.0.1:${server!.port}`, grpc.credentials.createInsecure(), {
    'grpc.max_receive_message_length': -1,
  })
  clients.push(made)
  return made
}

const same = (bytes: Buffer): Buffer => bytes

function unary(from: grpc.Client, path: string, request: Buffer, options: grpc.CallOptions = {}): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    from.makeUnaryRequest(path, same, same, request, new grpc.Metadata(), options, (error, answer) =>
      error === null ? resolve(answer!) : reject(error),
    )
  })
}

/** Opens a bidirectional stream and returns the client's end. */
function both(from: grpc.Client, path = '/test.Echo/Both') {
  const stream = from.makeBidiStreamRequest(path, same, same)
  const status = new Promise<grpc.StatusObject>((resolve) => stream.on('status', resolve))
  stream.on('error', () => {})
  return { stream, status }
}

/** Makes unary calls over one connection. */
interface Caller {
  /** The number of the server's open calls that only carry others. */
  readonly overhead: number
  start(path: string, request: Buffer, timeoutMs?: number): { readonly response: Promise<Buffer>; cancel(): void }
}

async function ordinaryCaller(from: grpc.Client): Promise<Caller> {
  // Establishing the connection can take longer than a call's deadline.
  await new Promise((resolve) => from.waitForReady(Number.POSITIVE_INFINITY, resolve))
  return {
    overhead: 0,
    start(path, request, timeoutMs = 600_000) {
      const { promise: response, resolve, reject } = Promise.withResolvers<Buffer>()
      const done = (error: unknown, answer?: Buffer) => (error === null ? resolve(answer!) : reject(error))
      const call = from.makeUnaryRequest(path, same, same, request, { deadline: Date.now() + timeoutMs }, done)
      response.catch(() => {})
      return { response, cancel: () => call.cancel() }
    },
  }
}

async function sessionCaller(from: grpc.Client): Promise<Caller> {
  const stream = from.makeBidiStreamRequest<Uint8Array, Buffer>(SESSION, (bytes) => Buffer.from(bytes), same)
  const session = new ClientSession(stream, { onHeard() {}, onClosed() {} })
  await session.settled
  sessions.push(session)
  return {
    overhead: 1,
    start(path, request, timeoutMs = 600_000) {
      const cancellation = new Cancellation()
      const response = session.call({ path, request, timeoutMs, allowsConflicts: false }, cancellation) as Promise<Buffer>
      response.catch(() => {})
      return { response, cancel: () => cancellation.cancel(undefined) }
    },
  }
}

describe.each([
  ['ordinary unary calls', ordinaryCaller],
  ['unary calls in a session', sessionCaller],
])('%s', (_, callerOn) => {
  const listen = (...settings: Parameters<typeof serve>) => serve(...settings).then(callerOn)
  const unary = (from: Caller, ...call: Parameters<Caller['start']>) => from.start(...call).response

  it("returns the handler's response for messages from zero bytes to several megabytes", async () => {
    const from = await listen()
    for (const size of [0, 1, 5, 16_384, 65_536, ...(callerOn === ordinaryCaller ? [3_000_000] : [])]) {
      const request = Buffer.alloc(size, 7)
      expect((await unary(from, '/test.Echo/Unary', request)).equals(request)).toBe(true)
    }
    for (const size of [65_537, 131_072, 3_000_000])
      expect((await unary(from, '/test.Echo/Blob', Buffer.from(String(size)))).equals(blob(size))).toBe(true)
  })

  it('returns a status with its message and details, whatever characters they contain', async () => {
    const from = await listen()
    const error = await unary(from, '/test.Echo/Refuse', Buffer.alloc(1)).catch((rejection: grpc.ServiceError) => rejection)
    expect(error).toMatchObject({ code: Status.FAILED_PRECONDITION, details: '50 % of the peers said "ä"\n' })
    const details = (error as grpc.ServiceError).metadata.get('grpc-status-details-bin')
    expect(details).toEqual([Buffer.from('details')])
  })

  it('hides internal errors from the client', async () => {
    const from = await listen()
    await expect(unary(from, '/test.Echo/Break', Buffer.alloc(1))).rejects.toMatchObject({
      code: Status.INTERNAL,
      details: 'internal error',
    })
  })

  it('returns UNIMPLEMENTED for an unknown method', async () => {
    await expect(unary(await listen(), '/test.Echo/Nothing', Buffer.alloc(1))).rejects.toMatchObject({
      code: Status.UNIMPLEMENTED,
    })
  })

  it('rejects an oversized message with RESOURCE_EXHAUSTED before buffering it, and keeps the connection', async () => {
    const from = await listen(echo, { messageBytes: 1000 })
    await expect(unary(from, '/test.Echo/Unary', Buffer.alloc(1001))).rejects.toMatchObject({
      code: Status.RESOURCE_EXHAUSTED,
    })
    expect(await unary(from, '/test.Echo/Unary', Buffer.alloc(1000))).toHaveLength(1000)
  })

  it("ends the call and aborts the handler at the client's deadline", async () => {
    const aborted = Promise.withResolvers<unknown>()
    const from = await listen({
      '/test.Echo/Slow': {
        kind: 'unary',
        handle: (_request, { signal }) => {
          signal.addEventListener('abort', () => aborted.resolve(signal.reason))
          return new Promise(() => {})
        },
      },
    })
    const call = unary(from, '/test.Echo/Slow', Buffer.alloc(1), 100)
    await expect(call).rejects.toMatchObject({ code: Status.DEADLINE_EXCEEDED })
    expect(await aborted.promise).toBeInstanceOf(GrpcStatus)
  })

  it('aborts the handler when the client cancels', async () => {
    const aborted = Promise.withResolvers<unknown>()
    const started = Promise.withResolvers<void>()
    const from = await listen({
      '/test.Echo/Slow': {
        kind: 'unary',
        handle: (_request, { signal }) => {
          signal.addEventListener('abort', () => aborted.resolve(signal.reason))
          started.resolve()
          return new Promise(() => {})
        },
      },
    })
    const call = from.start('/test.Echo/Slow', Buffer.alloc(1))
    await started.promise
    call.cancel()
    expect(await aborted.promise).toMatchObject({ status: Status.CANCELLED })
    expect(server!.load.calls).toBe(from.overhead)
  })

  it("rejects calls over the method's limit as Fabric does, and leaves the others alone", async () => {
    const from = await listen()
    const slow = [1, 2].map(() => from.start('/test.Echo/Slow', Buffer.alloc(1)))
    // Once the server answers a later call, it has seen both of these.
    await unary(from, '/test.Echo/Unary', Buffer.alloc(1))
    await expect(unary(from, '/test.Echo/Slow', Buffer.alloc(1))).rejects.toMatchObject({
      code: Status.UNKNOWN,
      details: expect.stringContaining('too many requests for /test.Echo, exceeding concurrency limit'),
    })
    expect(server!.load.calls).toBe(2 + from.overhead)
    for (const call of slow) call.cancel()
  })

  it('counts a call against the limit until its handler ends, even if the client has given up', async () => {
    const [started, aborted, work] = [Promise.withResolvers<void>(), Promise.withResolvers(), Promise.withResolvers<Uint8Array>()]
    const handle: UnaryMethod['handle'] = (_request, { signal }) => {
      signal.addEventListener('abort', aborted.resolve)
      started.resolve()
      return work.promise
    }
    const from = await listen({ '/test.Echo/Slow': { kind: 'unary', concurrency: 1, handle } })
    const call = from.start('/test.Echo/Slow', Buffer.alloc(1))
    await started.promise
    call.cancel()
    await aborted.promise
    await expect(unary(from, '/test.Echo/Slow', Buffer.alloc(1))).rejects.toThrow('too many requests')
    work.resolve(Buffer.from('done'))
    expect(String(await unary(from, '/test.Echo/Slow', Buffer.alloc(1)))).toBe('done')
  })

  it('does not let a client starve others by waiting forever or by never sending its request', async () => {
    const from = await listen()
    const wait = async (client: string) => {
      const call = { code: undefined as number | undefined }
      unary(from, '/test.Echo/Wait', Buffer.from(client)).catch((error: grpc.ServiceError) => {
        call.code = error.code
      })
      await unary(from, '/test.Echo/Unary', Buffer.alloc(1))
      return call
    }
    const codes = (calls: { code: number | undefined }[]) => calls.map(({ code }) => code)
    const greedy = [await wait('Org1:a'), await wait('Org1:a'), await wait('Org1:b'), await wait('Org1:a')]
    expect(codes(greedy)).toEqual([undefined, undefined, undefined, Status.UNKNOWN])
    const others = [await wait('Org2:c'), await wait('Org1:d')]
    expect(codes(greedy)).toEqual([undefined, Status.UNKNOWN, undefined, Status.UNKNOWN])
    expect(codes(others)).toEqual([undefined, Status.UNKNOWN])

    for (let i = 0; i < 5; i++) both(client(), '/test.Echo/Slow')
    const slow = from.start('/test.Echo/Slow', Buffer.alloc(1))
    await unary(from, '/test.Echo/Unary', Buffer.alloc(1))
    await expect(unary(from, '/test.Echo/Slow', Buffer.alloc(1), 200)).rejects.toMatchObject({
      code: Status.DEADLINE_EXCEEDED,
    })
    slow.cancel()
  })

  it('ends in-flight calls with UNAVAILABLE after the grace period of a stop', async () => {
    const from = await listen(echo, { grace: 50 })
    const slow = unary(from, '/test.Echo/Slow', Buffer.alloc(1))
    await unary(from, '/test.Echo/Unary', Buffer.alloc(1))
    const stopped = server!.stop()
    await expect(slow).rejects.toMatchObject({ code: Status.UNAVAILABLE })
    await stopped
    server = undefined
  })

  it('lets unary calls outlast the grace period while it drains', async () => {
    const handle = async (request: Uint8Array) => {
      void server!.stop()
      await new Promise((resolve) => setTimeout(resolve, 20))
      return request
    }
    const from = await listen({ '/test.Echo/Stop': { kind: 'unary', handle } }, { grace: 1, drain: 600_000 })
    expect(String(await unary(from, '/test.Echo/Stop', Buffer.from('done')))).toBe('done')
  })

  it('answers a thousand concurrent calls on one connection', async () => {
    const from = await listen()
    const answers = await Promise.all(
      Array.from({ length: 1000 }, (_, i) => unary(from, '/test.Echo/Unary', Buffer.from(String(i)))),
    )
    expect(answers.map(String)).toEqual(Array.from({ length: 1000 }, (_, i) => String(i)))
  })
})

describe('streams', () => {
  it('delivers messages in order in both directions and ends with OK', async () => {
    const { stream, status } = both(await listen())
    const seen: string[] = []
    stream.on('data', (message: Buffer) => seen.push(String(message)))
    for (let i = 0; i < 500; i++) stream.write(Buffer.from(String(i)))
    stream.end()
    expect((await status).code).toBe(Status.OK)
    expect(seen).toEqual(Array.from({ length: 500 }, (_, i) => String(i)))
  })

  it('applies back-pressure, in bounded memory, when the client does not read', async () => {
    const calls: StreamCall[] = []
    const from = await listen({
      '/test.Echo/Both': {
        kind: 'stream',
        open: (call) => {
          calls.push(call)
          return { message: () => {}, halfClosed: () => {} }
        },
      },
    })
    const { stream } = both(from)
    stream.pause()
    stream.write(Buffer.alloc(1))
    while (calls.length === 0) await new Promise((resolve) => setImmediate(resolve))
    const [call] = calls
    let sent = 0
    while (call!.send(Buffer.alloc(100_000))) sent++
    expect(sent).toBeLessThan(200)
    let drained = false
    const waiting = call!.drained().then(() => {
      drained = true
    })
    expect(drained).toBe(false)
    stream.on('data', () => {})
    stream.resume()
    await waiting
    expect(drained).toBe(true)
    stream.cancel()
  })

  it('resets a failed stream whose client does not read up to the status', async () => {
    const failed = Promise.withResolvers<void>()
    const open = (call: StreamCall) => {
      call.send(new Uint8Array(10_000_000))
      call.end(new GrpcStatus(Status.RESOURCE_EXHAUSTED, 'evicted'))
      failed.resolve()
      return { message() {}, halfClosed() {} }
    }
    await listen({ '/test.Echo/Both': { kind: 'stream', open } }, { request: 50 })
    const session = connect(`http://127.0.0.1:${server!.port}`).on('error', () => {})
    session.request({ ':method': 'POST', ':path': '/test.Echo/Both', 'content-type': 'application/grpc' }).on('error', () => {})
    await failed.promise
    await expect.poll(() => server!.load.calls).toBe(0)
    session.destroy()
  })

  it('sends a status that follows messages in the trailers', async () => {
    const from = await listen({
      '/test.Echo/Both': {
        kind: 'stream',
        open: (call) => ({
          message: (message) => {
            call.send(message)
            throw new GrpcStatus(Status.NOT_FOUND, 'no more')
          },
          halfClosed: () => call.end(),
        }),
      },
    })
    const { stream, status } = both(from)
    const seen: Buffer[] = []
    stream.on('data', (message: Buffer) => seen.push(message))
    stream.write(Buffer.from('a'))
    expect(await status).toMatchObject({ code: Status.NOT_FOUND, details: 'no more' })
    expect(seen).toHaveLength(1)
  })
})

describe('clients that violate the protocol', () => {
  const raw = async (headers: Record<string, string>, body: readonly Buffer[], end = true) => {
    const session = connect(`http://127.0.0.1:${server!.port}`)
    session.on('error', () => {})
    const stream = session.request({ ':method': 'POST', ':path': '/test.Echo/Unary', ...headers })
    for (const chunk of body) stream.write(chunk)
    if (end) stream.end()
    const got: Record<string, unknown> = {}
    stream.on('response', (response) => Object.assign(got, response))
    stream.on('trailers', (trailers) => Object.assign(got, trailers))
    stream.on('error', () => {})
    stream.resume()
    await new Promise((resolve) => stream.on('close', resolve))
    session.destroy()
    return got
  }
  const grpcType = { 'content-type': 'application/grpc' }
  const framed = (text: string, flag = 0): Buffer => Buffer.concat([Buffer.from([flag, 0, 0, 0, text.length]), Buffer.from(text)])

  it.each([
    ['another content type', { 'content-type': 'text/plain' }, [framed('a')], { ':status': 415 }],
    ['a request without a message', grpcType, [], { 'grpc-status': '3' }],
    ['a truncated message', grpcType, [framed('abc').subarray(0, 6)], { 'grpc-status': '3' }],
    ['a truncated prefix', grpcType, [framed('abc').subarray(0, 3)], { 'grpc-status': '3' }],
    ['a length of four gigabytes', grpcType, [Buffer.from([0, 255, 255, 255, 255])], { 'grpc-status': '8' }],
    ['a compressed message', grpcType, [framed('a', 1)], { 'grpc-status': '12' }],
    ['a malformed timeout', { ...grpcType, 'grpc-timeout': '1x' }, [framed('a')], { 'grpc-status': '3' }],
    ['a method other than POST', { ...grpcType, ':method': 'GET' }, [], { ':status': 415 }],
  ])('answers %s with the right status', async (_name, headers, body, expected) => {
    await listen()
    expect(await raw(headers, body)).toMatchObject(expected)
  })

  it('ignores a second message in a unary call', async () => {
    await listen()
    expect(await raw(grpcType, [framed('a'), framed('b')])).toMatchObject({ ':status': 200 })
    expect(String(await unary(client(), '/test.Echo/Unary', Buffer.from('still here')))).toBe('still here')
  })

  it('reassembles a message that arrives byte by byte', async () => {
    await listen()
    const bytes = [...framed('hello')].map((byte) => Buffer.from([byte]))
    expect(await raw(grpcType, bytes)).toMatchObject({ 'grpc-status': '0' })
  })

  it('responds without waiting for the half-close', async () => {
    await listen()
    expect(await raw(grpcType, [framed('a')], false)).toMatchObject({ 'grpc-status': '0' })
  })

  it('times out a request that arrives too slowly', async () => {
    await listen(echo, { request: 50 })
    expect(await raw(grpcType, [framed('abc').subarray(0, 6)], false)).toMatchObject({ 'grpc-status': '4' })
  })

  it('ends only the calls of a client that disconnects in the middle of a message', async () => {
    await listen()
    const session = connect(`http://127.0.0.1:${server!.port}`)
    session.on('error', () => {})
    for (let i = 0; i < 20; i++) {
      const stream = session.request({ ':method': 'POST', ':path': '/test.Echo/Both', ...grpcType })
      stream.on('error', () => {})
      stream.write(framed('abc').subarray(0, 6))
    }
    await expect.poll(() => server!.load.calls).toBe(20)
    session.destroy()
    await expect.poll(() => server!.load.calls).toBe(0)
    expect(String(await unary(client(), '/test.Echo/Unary', Buffer.from('still here')))).toBe('still here')
  })

  it('allocates no memory for a declared length alone', async () => {
    await listen()
    const before = process.memoryUsage().arrayBuffers
    const session = connect(`http://127.0.0.1:${server!.port}`)
    session.on('error', () => {})
    for (let i = 0; i < 50; i++) {
      const stream = session.request({ ':method': 'POST', ':path': '/test.Echo/Both', ...grpcType })
      stream.on('error', () => {})
      stream.write(Buffer.from([0, 6, 0, 0, 0, 1]))
    }
    expect(String(await unary(client(), '/test.Echo/Unary', Buffer.from('after them')))).toBe('after them')
    await expect.poll(() => server!.load.calls).toBe(50)
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(100_000_000)
    session.destroy()
  })

  it('evicts the largest incomplete messages when memory runs out, and serves other clients', async () => {
    await listen(echo, { memory: 4_000_000 })
    const session = connect(`http://127.0.0.1:${server!.port}`)
    session.on('error', () => {})
    const statuses: unknown[] = []
    for (let i = 0; i < 8; i++) {
      const stream = session.request({ ':method': 'POST', ':path': '/test.Echo/Both', ...grpcType })
      stream.on('error', () => {})
      stream.on('response', (headers) => statuses.push(headers['grpc-status']))
      stream.resume()
      stream.write(Buffer.concat([Buffer.from([0, 0, 0x20, 0, 0]), Buffer.alloc(900_000)]))
    }
    await expect.poll(() => statuses.length).toBeGreaterThanOrEqual(4)
    expect(new Set(statuses)).toEqual(new Set(['8']))
    const request = Buffer.alloc(900_000, 7)
    expect((await unary(client(), '/test.Echo/Unary', request)).equals(request)).toBe(true)
    session.destroy()
  })

  it('completes the uploads of many connections that take turns in reading', async () => {
    const handle: UnaryMethod['handle'] = async (request, call) => {
      call.identify({ mspId: 'Org1MSP', id: 'member' })
      return request.subarray(0, 1)
    }
    await listen({ '/test.Echo/Unary': { kind: 'unary', handle } })
    const upload = async (i: number): Promise<void> => {
      const session = connect(`http://127.0.0.1:${server!.port}`)
      for (const size of [1 + ((i * 99_991) % 700_000), 1_500_000]) {
        const stream = session.request({ ':method': 'POST', ':path': '/test.Echo/Unary', ...grpcType })
        expect(Buffer.concat(await stream.end(frame(blob(size))).toArray())).toHaveLength(6)
      }
      session.destroy()
    }
    await Promise.all(Array.from({ length: 70 }, (_, i) => upload(i)))
  })

  it('closes a connection that floods resets, and serves other clients', async () => {
    await listen()
    const session = connect(`http://127.0.0.1:${server!.port}`)
    session.on('error', () => {})
    const closed = new Promise<void>((resolve) => session.on('close', resolve))
    const flood = (): void => {
      if (session.closed || session.destroyed) return
      for (let i = 0; i < 500; i++) {
        const stream = session.request({ ':method': 'POST', ':path': '/test.Echo/Slow', ...grpcType })
        stream.on('error', () => {})
        stream.close(constants.NGHTTP2_CANCEL)
      }
      setImmediate(flood)
    }
    flood()
    await closed
    expect(String(await unary(client(), '/test.Echo/Unary', Buffer.from('still here')))).toBe('still here')
  })

  it('closes only the connection that sends garbage', async () => {
    await listen()
    const socket = connectTcp(server!.port, '127.0.0.1')
    socket.on('error', () => {})
    socket.resume()
    socket.write(Buffer.alloc(5000, 0x5a))
    await new Promise((resolve) => socket.on('close', resolve))
    expect(String(await unary(client(), '/test.Echo/Unary', Buffer.from('still here')))).toBe('still here')
  })

  it("drops a stranger's oldest connections at the limit, and neither a member's nor a new one from the same address", async () => {
    const { promise: held, resolve: release } = Promise.withResolvers<Uint8Array>()
    const handle = vi.fn((_: Uint8Array, call: Call) => {
      call.identify({ mspId: 'Org1MSP', id: 'member' })
      return held
    })
    const member = unary(
      await listen({ ...echo, '/test.Echo/Held': { kind: 'unary', handle } }, { connections: 3 }),
      '/test.Echo/Held',
      Buffer.alloc(1),
    )
    await expect.poll(() => handle).toHaveBeenCalled()
    const idle = Array.from({ length: 10 }, () =>
      connectTcp(server!.port, '127.0.0.1')
        .on('error', () => {})
        .resume(),
    )
    await expect.poll(() => idle.filter(({ closed }) => closed)).toHaveLength(7)
    const fresh = connectTcp(server!.port, '127.0.0.1')
    await new Promise((resolve) => fresh.once('data', resolve))
    release(Buffer.from('kept'))
    expect(String(await member)).toBe('kept')
    for (const socket of [...idle, fresh]) socket.destroy()
  })
})

describe('a connection', () => {
  const listen = (limits: Partial<ServerLimits>) =>
    GrpcServer.listen({ host: '127.0.0.1', port: 0, methods: echo, limits, logger: silentLogger })

  it('is closed in an orderly way when it is idle', async () => {
    server = await listen({ idle: 200 })
    await once(connect(`http://127.0.0.1:${server.port}`), 'goaway')
    await expect.poll(() => server!.load.connections).toBe(0)
  })

  it('leaves nothing in memory after it has closed', async () => {
    server = await listen({})
    const opened: WeakRef<object>[] = []
    Reflect.get(server, 'server').on('session', (session: object) => opened.push(new WeakRef(session)))
    for (let i = 0; i < 20; i++) {
      const client = connect(`http://127.0.0.1:${server.port}`)
      await once(client, 'remoteSettings')
      client.destroy()
    }
    const kept = (): number => {
      garbageCollector()!()
      return opened.filter((each) => each.deref() !== undefined).length
    }
    expect(opened).toHaveLength(20)
    await expect.poll(kept, { timeout: 10_000 }).toBe(0)
  })
})

describe('stopping', () => {
  it('does not wait for a connection that never starts its handshake', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'heddle-grpc-'))
    const tls = await (await TlsFolder.open(folder, 'peer', 'org1')).certificateOf('peer', ['localhost'])
    await rm(folder, { recursive: true })
    const limits = { grace: 50, handshake: 60_000 }
    server = await GrpcServer.listen({ host: '127.0.0.1', port: 0, methods: echo, limits, tls, logger: silentLogger })
    const silent = connectTcp(server.port, '127.0.0.1')
    silent.on('error', () => {})
    await new Promise((resolve) => silent.on('connect', resolve))
    // Give the server time to accept the connection.
    await new Promise((resolve) => setTimeout(resolve, 20))
    await server.stop()
    server = undefined
  }, 30_000)

  it('reports a port in use as a typed error', async () => {
    await listen()
    const again = GrpcServer.listen({ host: '127.0.0.1', port: server!.port, methods: {}, logger: silentLogger })
    await expect(again).rejects.toMatchObject({ code: 'SERVICE_LISTEN_FAILED', data: { reason: 'EADDRINUSE' } })
  })
})
