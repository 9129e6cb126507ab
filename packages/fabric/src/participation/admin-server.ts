import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { createServer as createSecureServer, type Server as SecureServer } from 'node:https'
import { type PeerCertificate, TLSSocket } from 'node:tls'
import type { Logger } from '@heddle/api/utilities'
import { type AllowedSites, foreignSite, HttpListener, hostsOfListener } from '@heddle/api/utilities'
import { createScreenedServer } from '@heddle/identity-x509/tls'
import type { Orderer } from '@heddle/sdk'
import { ServiceError } from '../errors.ts'
import { type ServerTls, secureOptions } from '../tls/listener-tls.ts'
import { checkAdminAccess } from './admin-access.ts'
import { HttpError, type HttpResponse } from './http-response.ts'
import { participation } from './participation-api.ts'

export interface AdminServerOptions {
  readonly orderer: Orderer
  readonly host: string
  /** 0 selects any free port. */
  readonly port: number
  /**
   * A client with a certificate from one of the client CAs has full access, unless its organizational unit is `client` or
   * `peer`. Without TLS, the host must be a loopback address.
   */
  readonly tls?: ServerTls
  /**
   * Whether the client CAs also certify peers and their users, whose TLS certificates often have no organizational unit. A
   * certificate must then name an administrator or this orderer.
   */
  readonly isCaShared?: boolean
  /** The host names under which the listener is advertised. */
  readonly names?: readonly string[]
  readonly logger: Logger
}

/** Administrators are few, so the limits are small. The timeouts keep slow clients from holding connections. */
const MAX_ADMIN_CONNECTIONS = 1024
const MAX_ADMIN_HEADER_BYTES = 16 * 1024
const HEADERS_TIMEOUT_MS = 5000
const REQUEST_TIMEOUT_MS = 20_000

/**
 * An orderer's admin listener, as used by `osnadmin`. It serves channel participation over HTTP, or HTTPS with client
 * certificates.
 */
export class AdminServer {
  private readonly orderer: Orderer
  private readonly logger: Logger
  private readonly isCaShared: boolean
  private readonly sites: AllowedSites
  private readonly http: HttpListener

  private constructor({ orderer, host, names = [], logger, tls, isCaShared = false }: AdminServerOptions) {
    this.sites = {
      hosts: hostsOfListener(host, [orderer.name, ...names]),
      origins: 'none',
      hostSetting: `services.${orderer.name}.admin.address`,
    }
    this.orderer = orderer
    this.isCaShared = isCaShared
    this.logger = logger.child({ subsystem: 'admin', node: orderer.name })
    this.http = new HttpListener({
      create: (options) =>
        tls === undefined
          ? createServer(options)
          : createScreenedServer((secure) => createSecureServer(secure), { ...options, ...administratorsOnly(tls) }),
      handle: (request, response) => {
        this.handle(request, response).catch((error: unknown) => {
          this.logger.error({ err: error }, 'failed to send response')
          response.destroy()
        })
      },
      onError: (error) => this.logger.error({ err: error }, 'admin listener failed'),
      maxConnections: MAX_ADMIN_CONNECTIONS,
      maxHeaderBytes: MAX_ADMIN_HEADER_BYTES,
      headersTimeoutMs: HEADERS_TIMEOUT_MS,
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
    })
    const { server, connections } = this.http
    server.on('tlsClientError', (error) => this.logger.debug({ err: error }, 'TLS handshake failed'))
    // The handshake needs a client certificate.
    server.on('secureConnection', (socket: TLSSocket) =>
      connections.find(socket)?.identify({ mspId: '', id: socket.getPeerCertificate().fingerprint256 }),
    )
  }

  /** @throws ServiceError SERVICE_LISTEN_FAILED, SERVICE_BAD_CERTIFICATE, SERVICE_OPEN_TO_ALL */
  static async listen(options: AdminServerOptions): Promise<AdminServer> {
    const { host, port, tls } = options
    const address = `${host}:${port}`
    checkAdminAccess({ host, port }, tls)
    const admin = new AdminServer(options)
    await admin.http.listen({ host, port }).catch((cause: NodeJS.ErrnoException) => {
      const message = `cannot listen on ${address}: ${cause.message}`
      throw new ServiceError('SERVICE_LISTEN_FAILED', message, { address, reason: cause.code }, { cause })
    })
    return admin
  }

  get port(): number {
    return this.http.port
  }

  /**
   * Uses this certificate for new connections.
   *
   * @throws ServiceError SERVICE_BAD_CERTIFICATE
   */
  rotate(tls: ServerTls): void {
    ;(this.http.server as SecureServer).setSecureContext(administratorsOnly(tls))
  }

  stop(): Promise<void> {
    return this.http.stop()
  }

  private async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    // Read the name first, because a closed connection no longer provides it.
    const by = nameOf(request)
    let answer: HttpResponse
    try {
      const refusal = foreignSite(request, this.sites)
      if (refusal !== undefined) throw new HttpError(403, refusal)
      if (request.socket instanceof TLSSocket) checkAdministrator(request.socket, this.isCaShared)
      answer = await participation(this.orderer, request)
    } catch (error) {
      if (!(error instanceof HttpError))
        this.logger.error({ err: error, url: request.url }, 'request failed with an unexpected error')
      answer =
        error instanceof HttpError
          ? { status: error.status, headers: error.headers, body: { error: error.message } }
          : { status: 500, body: { error: 'internal error' } }
    }
    const { method, url } = request
    const fields = { method, url: url?.slice(0, 300), status: answer.status, by }
    // Changes are logged as warnings, so that the audit trail is also visible at that log level.
    if (method === 'GET' || answer.status >= 400) this.logger.info(fields, 'admin request')
    else this.logger.warn(fields, 'admin request')
    const { status, headers, body } = answer
    // The body of a rejected request may still be arriving, so the connection is not reused.
    if (!request.complete) response.setHeader('Connection', 'close')
    if (body === undefined) response.writeHead(status, headers).end()
    else if (body instanceof Uint8Array) response.writeHead(status, headers).end(body)
    else response.writeHead(status, { 'Content-Type': 'application/json', ...headers }).end(`${JSON.stringify(body)}\n`)
  }
}

/** Returns the common name in the client's certificate, or the client's address on a plain-text connection. */
function nameOf({ socket }: IncomingMessage): string | undefined {
  if (!(socket instanceof TLSSocket)) return socket?.remoteAddress
  const { CN: name } = socket.getPeerCertificate()?.subject ?? {}
  return Array.isArray(name) ? name.join() : name
}

/**
 * A CA service writes the type of an identity into the organizational unit, whereas cryptogen and Heddle name an administrator
 * `Admin@DOMAIN`. The orderer's own certificate is accepted because Fabric's scripts pass it to `osnadmin`.
 *
 * @throws HttpError 403
 */
function checkAdministrator(socket: TLSSocket, isCaShared: boolean): void {
  const { CN: name, OU = [] } = socket.getPeerCertificate()?.subject ?? {}
  const units = [OU].flat()
  const refused = units.find((unit) => unit === 'client' || unit === 'peer')
  if (refused !== undefined) throw new HttpError(403, `the TLS certificate belongs to a ${refused}; use that of an administrator`)
  if (!isCaShared || units.includes('admin')) return
  const own = (socket.getCertificate() as Partial<PeerCertificate> | null)?.subject?.CN
  if (typeof name === 'string' && (name === own || /^admin(@[^@]*)?$/i.test(name))) return
  throw new HttpError(403, "the TLS certificate is not an administrator's; use one with OU=admin or CN=Admin@DOMAIN")
}

/** Returns TLS options that always require a client certificate. */
function administratorsOnly(tls: ServerTls) {
  return secureOptions({ clientAuthorities: [], ...tls })
}
