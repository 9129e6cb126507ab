import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer, type Server } from 'node:https'
import type { Socket } from 'node:net'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { AuthorityEndpoint } from '@heddle/api/certificate-authority'
import {
  type AllowedSites,
  anonymous,
  FairPool,
  foreignSite,
  HttpListener,
  type Lease,
  type Logger,
  type Metrics,
  RequestBudget,
  readAtMost,
  scaledToMemory,
} from '@heddle/api/utilities'
import { createScreenedServer } from '@heddle/identity-x509/tls'
import { type CaContext, Call } from '../endpoints/call.ts'
import type { Reply } from '../endpoints/reply.ts'
import { CaServiceError } from '../errors.ts'
import { Code, Failure } from '../failure.ts'
import { MAX_HEADER_BYTES, MAX_PENDING_BYTES } from '../limits.ts'
import type { Limits } from '../options.ts'
import { ROUTES, routeOf } from './routes.ts'

/**
 * The listener's key and certificate (PEM). With `clientAuthorities`, every client must present a certificate from one
 * of them.
 */
export interface ListenerTls {
  readonly key: string
  readonly certificate: string
  readonly clientAuthorities?: readonly string[]
}

interface ListenerDeps {
  readonly context: CaContext
  readonly limits: Limits
  readonly logger: Logger
  readonly metrics: Metrics
  readonly name: string
  readonly sites: AllowedSites
}

/**
 * An HTTPS listener compatible with Fabric CA's server. Node's own server provides the timeouts and limits, and a map
 * routes the eleven paths, so no framework is needed.
 */
export class Listener {
  private readonly deps: ListenerDeps
  private readonly http: HttpListener<Server>
  /** Requests in flight, shared between addresses and then between connections. */
  private readonly requests: FairPool
  private readonly memory = new RequestBudget(scaledToMemory(MAX_PENDING_BYTES))

  private constructor(deps: ListenerDeps, tls: ListenerTls) {
    this.deps = deps
    const { limits, logger } = deps
    this.requests = new FairPool(limits.requests)
    this.http = new HttpListener({
      create: (options) => createScreenedServer((secure) => createServer(secure), { ...options, ...secureOptions(tls) }),
      handle: (request, response) => {
        this.handle(request, response).catch((error: unknown) => {
          logger.error({ err: error }, 'unexpected error while handling a request')
          response.destroy()
        })
      },
      onError: (error) => logger.error({ err: error }, 'the listener failed'),
      maxConnections: limits.connections,
      maxHeaderBytes: MAX_HEADER_BYTES,
      headersTimeoutMs: limits.head,
      requestTimeoutMs: limits.request,
      idleTimeoutMs: limits.idle,
    })
    // No endpoint waits for anything slow, so a silent connection is closed even while its request is handled.
    this.http.server.on('timeout', (socket: Socket) => socket.destroy())
    this.http.server.on('tlsClientError', (error) => logger.debug({ err: error }, 'a TLS handshake failed'))
  }

  /** @throws CaServiceError CA_SERVICE_LISTEN_FAILED */
  static async listen({ host, port }: AuthorityEndpoint, tls: ListenerTls, deps: ListenerDeps): Promise<Listener> {
    const listener = new Listener(deps, tls)
    try {
      await listener.http.listen({ host, port })
    } catch (error) {
      const cause = error as NodeJS.ErrnoException
      const address = `${host}:${port}`
      const message = `${deps.name} cannot listen on ${address}: ${cause.message}`
      throw new CaServiceError('CA_SERVICE_LISTEN_FAILED', message, { address, reason: cause.code }, { cause })
    }
    return listener
  }

  get port(): number {
    return this.http.port
  }

  /** Uses this certificate for new connections. Open connections are not affected. */
  rotate(tls: ListenerTls): void {
    this.http.server.setSecureContext(secureOptions(tls))
  }

  /** Closes idle connections immediately and the others after their response. */
  stop(): Promise<void> {
    return this.http.stop(this.deps.limits.request)
  }

  /**
   * Reads the body of a request, and passes it to `work` in the connection's turn. If the client leaves before that, the request is dropped.
   *
   * @throws Failure 400, 413, 503; whatever `work` throws
   */
  private withBody(request: IncomingMessage, work: (body: Uint8Array) => Promise<Reply>): Promise<Reply> {
    const { socket } = request
    const { promise, resolve, reject } = Promise.withResolvers<Reply>()
    const id = socketKey(socket)
    const drop = (): void =>
      reject(new Failure(503, Code.UNKNOWN, 'the requests of callers use too much memory, try again later'))
    const reservation = this.memory.reserve({ tenant: anonymous(id), origin: { mspId: socket.remoteAddress ?? '', id } }, drop)
    const headBytes = request.rawHeaders.reduce((sum, { length }) => sum + length, request.url!.length)
    socket.once('close', drop)
    reservation.resize(headBytes)
    readBody(request, this.deps.limits.bodyBytes, (bytes) => reservation.resize(headBytes + bytes)).then((body) => {
      this.http.connections.find(socket)?.received(body.length)
      reservation.resize(0)
      reservation.inTurn(headBytes + body.length, () => {
        socket.off('close', drop)
        return work(body).then(resolve, reject)
      })
    }, reject)
    return promise.finally(() => {
      socket.off('close', drop)
      reservation.release()
    })
  }

  private async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { context, logger, metrics, name } = this.deps
    const { method = '', url: uri = '/' } = request
    const url = parseUrl(uri)
    const route = url === undefined ? undefined : routeOf(url.pathname)
    let failure: Failure | undefined
    let reply: Reply | undefined
    let slot: Lease | undefined
    // The slot is held until a listing has been read.
    using _ = { [Symbol.dispose]: () => slot?.release() }
    try {
      const refusal = foreignSite(request, this.deps.sites)
      if (refusal !== undefined) throw new Failure(403, Code.UNKNOWN, refusal)
      if (route === undefined || url === undefined) throw new Failure(404, Code.UNKNOWN, 'no such endpoint')
      const endpoint = ROUTES.get(route.path)![method]
      if (endpoint === undefined) throw new Failure(405, Code.METHOD_NOT_ALLOWED, `Method ${method} is not allowed`)
      const { authorization = '' } = request.headers
      const address = request.socket.remoteAddress ?? ''
      reply = await this.withBody(request, async (body) => {
        // Anyone can send slowly, or keep the service busy with wrong secrets. Neither must hold up a renewal from the same address.
        slot = this.requests.take({ mspId: `${address} ${/^basic /i.test(authorization)}`, id: socketKey(request.socket) })
        if (slot === undefined)
          throw new Failure(503, Code.UNKNOWN, 'too many concurrent requests (limits.requests), try again later')
        await context.hostRegistry.sync()
        return endpoint(
          new Call(context, { method, uri, name: route.name, query: url.searchParams, address, authorization, body }),
        )
      })
      await context.crlPublisher.settled()
    } catch (error) {
      failure = error instanceof Failure ? error : undefined
      if (failure === undefined) {
        // Details of internal errors go only to the log.
        logger.error({ err: error, method, path: route?.path }, 'a request failed')
        failure = new Failure(500, Code.UNKNOWN, 'internal error')
      }
    }
    const status = failure?.status ?? reply!.status
    const labels = { ca: name, endpoint: route?.path.replace('/', '/NAME') ?? 'none', status: String(status) }
    metrics.counter('heddle_ca_requests_total', 'Requests to a certificate authority service.', labels).add()
    if (failure !== undefined && status < 500)
      logger.info(
        { method, path: route?.path, status, code: failure.code, remote: request.socket.remoteAddress },
        failure.message,
      )
    if (response.destroyed || request.socket.destroyed) return
    if (failure === undefined) await write(response, request, reply!, undefined)
    else await write(response, request, { status }, failure)
  }
}

async function write(
  response: ServerResponse,
  request: IncomingMessage,
  reply: Reply,
  failure: Failure | undefined,
): Promise<void> {
  const { status, location } = reply
  response.statusCode = status
  response.setHeader('Content-Type', 'application/json')
  response.setHeader('Cache-Control', 'no-store')
  if (location !== undefined) response.setHeader('Location', location)
  if (status === 503) response.setHeader('Retry-After', '1')
  // Unread body bytes would be parsed as the next request.
  if (!request.complete) response.setHeader('Connection', 'close')
  const errors = failure === undefined ? [] : [failure.remote]
  const end = `,"errors":${JSON.stringify(errors)},"messages":[],"success":${failure === undefined}}`
  if (request.method === 'HEAD') {
    response.end()
  } else if (reply.pieces === undefined) {
    response.end(`{"result":${JSON.stringify(reply.result ?? '')}${end}`)
  } else {
    const { pieces } = reply
    async function* chunks() {
      yield '{"result":'
      yield* pieces
      yield end
    }
    // The pipeline fails only if the client disconnects, which needs no handling.
    await pipeline(Readable.from(chunks()), response).catch(() => {})
  }
}

/** @throws Failure 413 */
async function readBody(request: IncomingMessage, limit: number, onGrown: (bytes: number) => void): Promise<Uint8Array> {
  const tooLarge = () => new Failure(413, Code.READING_BODY, `Failed reading request body: it has more than ${limit} bytes`)
  if (Number(request.headers['content-length'] ?? 0) > limit) throw tooLarge()
  try {
    return await readAtMost(request.iterator({ destroyOnReturn: false }), limit, tooLarge, onGrown)
  } catch (error) {
    if (error instanceof Failure) throw error
    throw new Failure(400, Code.READING_BODY, 'Failed reading request body')
  }
}

function parseUrl(uri: string): URL | undefined {
  return uri.startsWith('/') && !uri.startsWith('//') && URL.canParse(uri, 'https://ca') ? new URL(uri, 'https://ca') : undefined
}

function secureOptions({ key, certificate, clientAuthorities }: ListenerTls) {
  return {
    key,
    cert: certificate,
    minVersion: 'TLSv1.2' as const,
    ...(clientAuthorities === undefined ? {} : { ca: [...clientAuthorities], requestCert: true, rejectUnauthorized: true }),
  }
}

function socketKey({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`
}
