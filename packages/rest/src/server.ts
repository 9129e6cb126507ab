import { lookup } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:http'
import { createServer as createSecureServer, type ServerOptions as NodeServerOptions } from 'node:https'
import cors from '@fastify/cors'
import { decodePem, HttpListener, scaledToMemory } from '@heddle/api/utilities'
import type { PeerHost } from '@heddle/sdk'
import { createScreenedServer, formatAddress, isLoopbackAddress, isWildcardAddress, parseAddress } from '@heddle/sdk/host'
import Fastify, { type FastifyInstance } from 'fastify'
import helmet from 'helmet'
import { RestError } from './errors.ts'
import { IDLE_TIMEOUT_MS, MAX_BODY_BYTES, MAX_CONNECTIONS, REQUEST_TIMEOUT_MS } from './limits.ts'
import type { ServerOptions } from './options.ts'
import { refuseConnection, sendProblem } from './problem.ts'
import { guardServer } from './sites.ts'
import { type Authenticator, badOption, bearerTokens, callerFor, pathOf } from './tokens.ts'

/** A listening server. */
export interface HttpServer extends AsyncDisposable {
  /** The advertised URL, such as `http://127.0.0.1:7080`. */
  readonly url: string
  /** Closes all connections. */
  stop(): Promise<void>
}

/** What a server needs besides its options. */
export interface ServerSetup {
  /** Where the search for a free port starts, if the options name none. */
  readonly defaultPort: number
  /** The URL against which the paths in the options are resolved. */
  readonly base?: string | undefined
  /** See `PluginContext.seeded`. */
  readonly seeded?: boolean | undefined
  /** Whether each request has a signature that the routes or a peer check, so that the server needs no tokens. Default: false. */
  readonly hasSignedRequests?: boolean
  /** Receives unexpected errors. */
  readonly report: (error: unknown) => void
  readonly addRoutes: (app: FastifyInstance) => Promise<unknown>
}

/** How many ports are tried, so that each peer of a process gets its own. */
const PORT_ATTEMPTS = 20
const DEFAULT_HOST = '127.0.0.1'

/** Nothing is loaded from other hosts, and no inline script runs. Component libraries set inline styles. */
const CONTENT_SECURITY_POLICY = {
  defaultSrc: ["'none'"],
  scriptSrc: ["'self'"],
  styleSrc: ["'self'", "'unsafe-inline'"],
  imgSrc: ["'self'", 'data:'],
  connectSrc: ["'self'"],
  baseUri: ["'none'"],
  formAction: ["'none'"],
  frameAncestors: ["'none'"],
}

const setSecurityHeaders = helmet({
  contentSecurityPolicy: { useDefaults: false, directives: CONTENT_SECURITY_POLICY },
  hsts: false,
})

/**
 * Starts an HTTP server that checks the Host and Origin of each request, sets security headers, and reports errors as problems.
 *
 * @throws RestError REST_BAD_OPTIONS, REST_LISTEN_FAILED
 */
export async function startServer(
  options: ServerOptions,
  { defaultPort, base, seeded = false, hasSignedRequests = false, report, addRoutes }: ServerSetup,
): Promise<HttpServer> {
  const { host = DEFAULT_HOST, tls, origins = [], maxBodyBytes = MAX_BODY_BYTES } = options
  checkExposure(options, seeded, hasSignedRequests)
  const fail = (error: unknown, _request: unknown, reply: Parameters<typeof sendProblem>[1]) => sendProblem(error, reply, report)
  const listener = new HttpListener({
    create: tls === undefined ? (settings) => createServer(settings) : await withTls(tls, base),
    handle: (request, response) => app.routing(request, response),
    onError: report,
    maxConnections: scaledToMemory(MAX_CONNECTIONS),
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
    idleTimeoutMs: IDLE_TIMEOUT_MS,
  })
  const app: FastifyInstance = Fastify({
    serverFactory: () => listener.server,
    bodyLimit: maxBodyBytes,
    frameworkErrors: (error, request, reply) => void fail(error, request, reply),
    clientErrorHandler: refuseConnection,
  })
  app.decorate('connections', listener.connections)
  app.setErrorHandler(fail)
  app.setNotFoundHandler(({ method, url }) => {
    throw new RestError('REST_NOT_FOUND', `there is no route ${method} ${url.slice(0, 300)}`)
  })
  app.addHook('onRequest', (request, reply, proceed) => setSecurityHeaders(request.raw, reply.raw, proceed as () => void))
  const hosts = [host, ...(options.address === undefined ? [] : [parseAddress(options.address).host]), ...(options.hosts ?? [])]
  guardServer(app, hosts, origins)
  if (origins.length > 0)
    await app.register(cors, { origin: [...origins], exposedHeaders: ['idempotent-replayed', 'retry-after'] })
  await addRoutes(app)
  app.addHook('preClose', () => listener.stop())
  await app.ready()
  for (let port = options.port ?? defaultPort; ; port++) {
    try {
      await listener.listen({ host, port })
      break
    } catch (cause) {
      const { code } = cause as NodeJS.ErrnoException
      if (code === 'EADDRINUSE' && options.port === undefined && port < defaultPort + PORT_ATTEMPTS) continue
      await app.close()
      throw new RestError(
        'REST_LISTEN_FAILED',
        `cannot listen on ${formatAddress({ host, port })}: ${code}`,
        { host, port },
        { cause },
      )
    }
  }
  // A client may resolve this name to either IP version. The address that is in use already fails, as does one that the machine lacks.
  if (host === 'localhost')
    for (const { address } of await lookup(host, { all: true }).catch(() => []))
      await listener.listen({ host: address, port: listener.port }).catch(() => {})
  const address = options.address ?? formatAddress({ host, port: listener.port })
  const stop = () => app.close()
  const isSecure = tls !== undefined || (options.proxy === true && options.address !== undefined)
  return { url: `${isSecure ? 'https' : 'http'}://${address}`, stop, [Symbol.asyncDispose]: stop }
}

/** Returns the authenticator that the options describe, or undefined if they have neither `tokens` nor `anonymous`. */
export async function authenticatorOf(
  peer: PeerHost,
  { tokens, anonymous }: ServerOptions,
  base: string | undefined,
): Promise<Authenticator | undefined> {
  checkCredentials({ tokens, anonymous })
  if (tokens !== undefined) return bearerTokens(peer, tokens, base)
  const caller = anonymous === undefined ? undefined : await callerFor(peer, anonymous, base)
  return caller && (() => caller)
}

function checkCredentials({ tokens, anonymous }: { readonly tokens?: unknown; readonly anonymous?: unknown }): void {
  if (tokens !== undefined && anonymous !== undefined) throw new RestError('REST_BAD_OPTIONS', 'give either tokens or anonymous')
}

/**
 * The `check` of a service plugin that starts a server with these options.
 *
 * @throws RestError REST_BAD_OPTIONS
 */
export function checkServer({ seeded = false }: { readonly seeded?: boolean }, options: ServerOptions): void {
  checkCredentials(options)
  checkExposure(options, seeded, false)
}

function checkExposure(
  { host = DEFAULT_HOST, address, tokens, tls, proxy = false }: ServerOptions,
  seeded: boolean,
  hasSignedRequests: boolean,
): void {
  if (address !== undefined && isWildcardAddress(parseAddress(address).host))
    throw new RestError('REST_BAD_OPTIONS', `no client can connect to the address ${address}; put a wildcard in host`)
  if (isLoopbackAddress(host) && !proxy) return
  const where = proxy ? 'behind a proxy' : `on ${host}`
  if (seeded) throw new RestError('REST_BAD_OPTIONS', `a server ${where} cannot use 'seed', whose keys anyone can compute`)
  if (tokens === undefined && !hasSignedRequests)
    throw new RestError('REST_BAD_OPTIONS', `a server ${where} is reachable from other machines and needs tokens`)
  if (tls === undefined && !proxy)
    throw new RestError(
      'REST_BAD_OPTIONS',
      `a server ${where} would receive tokens and transient data in plain text; set tls, or proxy if a proxy terminates TLS`,
    )
}

/** Returns a function that creates an HTTPS server. Both throw RestError REST_BAD_OPTIONS. */
async function withTls(tls: NonNullable<ServerOptions['tls']>, base: string | undefined) {
  const refuse = (cause: unknown): never => {
    throw badOption('tls', cause)
  }
  const read = async (path: string) => decodePem(await readFile(pathOf(path, base)))
  const [key, cert] = await Promise.all([tls.key, tls.certificate].map(read)).catch(refuse)
  return (settings: NodeServerOptions): Server => {
    try {
      return createScreenedServer((secure) => createSecureServer(secure), { ...settings, key, cert })
    } catch (cause) {
      return refuse(cause)
    }
  }
}
