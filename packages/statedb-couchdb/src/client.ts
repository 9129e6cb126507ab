import { randomUUID } from 'node:crypto'
import http, { type IncomingHttpHeaders } from 'node:http'
import https from 'node:https'
import { STATE_PAGE_BYTES, StateError } from '@heddle/api/state-db'
import { readAtMost } from '@heddle/api/utilities'
import { ConnectionShare, isTlsFailure, type StateServer } from '@heddle/storage'
import { type Credentials, Login, LoginRefused } from './login.ts'

/** A response whose status is a success, or one that the caller expects. */
export interface Reply<T> {
  readonly status: number
  readonly body: T
  readonly headers: IncomingHttpHeaders
}

/** A document with the attachment `bytes`, which is sent as it is. In base64, it could exceed the length of a string. */
export class Multipart {
  readonly contentType: string
  readonly content: Buffer

  constructor(document: object, bytes: Uint8Array) {
    const boundary = randomUUID()
    const _attachments = { bytes: { content_type: 'application/octet-stream', length: bytes.length, follows: true } }
    const json = JSON.stringify({ ...document, _attachments })
    const head = `--${boundary}\r\ncontent-type: application/json\r\n\r\n${json}\r\n--${boundary}\r\n\r\n`
    this.contentType = `multipart/related; boundary="${boundary}"`
    this.content = Buffer.concat([Buffer.from(head), bytes, Buffer.from(`\r\n--${boundary}--`)])
  }
}

class ResponseTooLarge extends Error {}

/**
 * Requests up to `limit` rows in a response of bounded size. CouchDB limits only their number, so a response that grows too
 * large is dropped and fewer are requested, down to one.
 */
export async function fitting<T>(
  limit: number,
  request: (limit: number, maxBytes: number) => Promise<T>,
): Promise<{ result: T; isCut: boolean }> {
  for (let rows = limit; ; rows = Math.ceil(rows / 8)) {
    try {
      return { result: await request(rows, rows === 1 ? Infinity : STATE_PAGE_BYTES), isCut: rows < limit }
    } catch (error) {
      if (!(error instanceof ResponseTooLarge)) throw error
    }
  }
}

/** A pool of HTTP connections to CouchDB, which translates failures into the errors of the port. */
export class CouchClient {
  /** The server's URL without credentials and without a final slash. */
  readonly url: string
  /** For views, which wait until their index is current. */
  readonly views: ConnectionShare
  readonly #server: StateServer
  readonly #transport: typeof http | typeof https
  readonly #agent: http.Agent
  readonly #login: Login
  #wasAccepted = false

  constructor(server: StateServer) {
    this.url = server.url.href.replace(/\/$/, '')
    this.views = new ConnectionShare(server.connections)
    this.#login = new Login(server, (body, credentials) => this.#send('POST', '_session', body, STATE_PAGE_BYTES, credentials))
    this.#server = server
    this.#transport = server.url.protocol === 'https:' ? https : http
    this.#agent = new this.#transport.Agent({ keepAlive: true, maxSockets: server.connections, ...server.tls })
  }

  /**
   * Sends a request and parses the JSON of the response. The body of an attachment is returned as a Buffer.
   *
   * @param body an object, JSON text or a `Multipart`
   * @param expected the error statuses that the caller handles
   * @param maxBytes the limit that `fitting` has given
   * @throws StateError STATE_DB_UNAVAILABLE, STATE_DB_ACCESS_DENIED, STATE_DB_FAILED
   */
  async request<T>(
    method: string,
    path: string,
    body?: object | string,
    expected: readonly number[] = [],
    maxBytes = Infinity,
  ): Promise<Reply<T>> {
    let reply: Reply<T>
    try {
      reply = await this.#login.send((credentials) => this.#send<T>(method, path, body, maxBytes, credentials))
    } catch (cause) {
      if (cause instanceof ResponseTooLarge) throw cause
      const reason = (cause as Error).message || String((cause as { code?: string }).code)
      throw this.#error(cause instanceof LoginRefused || isTlsFailure(cause) ? 'denied' : 'unavailable', reason, cause)
    }
    const { status } = reply
    this.#wasAccepted ||= status < 300
    if (status < 300 || expected.includes(status)) return reply
    const { error, reason } = reply.body as { error?: string; reason?: string }
    // Other reasons may quote a document.
    const detail = [401, 403, 404].includes(status) ? `: ${reason ?? ''}` : ''
    const message = `${method} /${path} returned ${status} ${errorName(error)}${detail}`
    if (status === 401 || status === 403) throw this.#error('denied', message)
    throw this.#error(status >= 500 || status === 408 || status === 429 ? 'unavailable' : 'failed', message)
  }

  close(): void {
    this.#agent.destroy()
  }

  async #send<T>(
    method: string,
    path: string,
    body: object | string | undefined,
    maxBytes: number,
    credentials: Credentials,
  ): Promise<Reply<T>> {
    const { timeoutMs } = this.#server
    const { contentType, content } =
      body instanceof Multipart
        ? body
        : { contentType: 'application/json', content: typeof body === 'object' ? JSON.stringify(body) : body }
    const headers = {
      accept: 'application/json',
      'content-type': contentType,
      ...credentials,
    }
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      const options = { method, headers, agent: this.#agent, timeout: timeoutMs }
      const request = this.#transport.request(`${this.url}/${path}`, options, resolve)
      request.on('timeout', () => request.destroy(new Error(`no response within ${timeoutMs} ms`)))
      request.on('error', reject).end(content)
    })
    const { statusCode: status = 0 } = response
    const bytes = await readAtMost(response, maxBytes, () => new ResponseTooLarge())
    if (status < 300 && response.headers['content-type'] === 'application/octet-stream')
      return { status, body: bytes as T, headers: response.headers }
    const text = bytes.toString()
    // A proxy's error page is not JSON. Neither is a stream of rows that CouchDB had to break off, which must fail.
    const parsed = status >= 300 && !text.startsWith('{') ? { error: response.statusMessage } : parseBody(text)
    if (status < 300 && parsed.error !== undefined) throw new Error(`the response was truncated: ${errorName(parsed.error)}`)
    return { status, body: parsed as T, headers: response.headers }
  }

  #error(kind: 'denied' | 'unavailable' | 'failed', reason: string, cause?: unknown): StateError {
    // Credentials that have worked are probably being rotated, so the peer waits for the new ones.
    const denied = this.#wasAccepted ? 'STATE_DB_UNAVAILABLE' : 'STATE_DB_ACCESS_DENIED'
    const code = ({ denied, unavailable: 'STATE_DB_UNAVAILABLE', failed: 'STATE_DB_FAILED' } as const)[kind]
    const advice = kind === 'denied' ? ' (check username, password and tls in the options of stateDb)' : ''
    return new StateError(code, `CouchDB at ${this.url}: ${reason}${advice}`, { url: this.url }, { cause })
  }
}

/** Returns the `error` field of a response if it is a name. After a crash it is an Erlang term, which may hold a document. */
export function errorName(error: unknown): string {
  return typeof error === 'string' && /^[\w -]{1,60}$/.test(error) ? error : 'unknown_error'
}

function parseBody(text: string): { readonly error?: unknown } {
  try {
    return JSON.parse(text)
  } catch {
    // The parser's message quotes the text.
    throw new Error('the response is not complete JSON')
  }
}
