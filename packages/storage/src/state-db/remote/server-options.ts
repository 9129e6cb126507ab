import { unescape as unescapeUrl } from 'node:querystring'
import type { ConnectionOptions } from 'node:tls'
import { StateError } from '@heddle/api/state-db'
import {
  ConnectionOptionReader,
  type ErrorData,
  plainTextProblem,
  type Secret,
  secretSchema,
  type TlsOptions,
  tlsSchema,
} from '@heddle/api/utilities'

/** How a peer connects to the server of a state database. */
export interface StateServerOptions {
  /** The server's URL, which may include credentials. */
  readonly url: Secret
  readonly username?: string
  readonly password?: Secret
  /** Beyond loopback, plain text needs `false`. */
  readonly tls?: TlsOptions | boolean
  /** The start of the names of the peer's databases. Default: `heddle`. */
  readonly prefix?: string
  /** The maximum number of connections of each peer. Default: 8. */
  readonly connections?: number
  /** The time after which a request is abandoned and repeated, in milliseconds. Default: 60,000. */
  readonly timeoutMs?: number
}

/** The JSON Schema of {@link StateServerOptions}. */
export const stateServerSchema = {
  type: 'object',
  additionalProperties: false,
  required: ['url'],
  properties: {
    url: {
      ...secretSchema,
      description: "The server's URL, which may include credentials: text, { file: PATH } or { env: NAME }.",
    },
    username: { type: 'string', description: 'The database user. Default: the user in the URL.' },
    password: { ...secretSchema, description: 'Text, { file: PATH } or { env: NAME }. Default: the password in the URL.' },
    tls: tlsSchema,
    prefix: {
      type: 'string',
      pattern: '^[a-z][a-z0-9_]{0,23}$',
      default: 'heddle',
      description: 'The state of a channel is named PREFIX_PEER_CHANNEL. Give each network on a server its own prefix.',
    },
    connections: { type: 'integer', minimum: 2, maximum: 1000, default: 8, description: 'Maximum connections of each peer.' },
    timeoutMs: {
      type: 'integer',
      minimum: 100,
      maximum: 2 ** 31 - 1,
      default: 60_000,
      description: 'Time after which a request is abandoned and repeated.',
    },
  },
} as const

/** {@link StateServerOptions} with files and environment variables read. */
export interface StateServer {
  /** Has no credentials, so messages may show it. */
  readonly url: URL
  readonly username: string
  /** Reads the password again, so that it can be rotated without a restart. */
  password(): string
  readonly tls: ConnectionOptions | undefined
  readonly prefix: string
  readonly connections: number
  readonly timeoutMs: number
}

/**
 * Resolves options that have passed `stateServerSchema`, which supplies their defaults.
 *
 * @param protocols the allowed schemes of the URL, such as `https:`
 * @throws StateError STATE_DB_OPTIONS_WRONG
 */
export function resolveStateServer(options: StateServerOptions, protocols: readonly string[], base?: string): StateServer {
  const invalid = (message: string, data?: ErrorData) => new StateError('STATE_DB_OPTIONS_WRONG', `stateDb: ${message}`, data)
  const reader = new ConnectionOptionReader(base, invalid)
  // The message does not quote the URL, which may contain a password.
  const url = URL.parse(reader.secret(options.url, 'url')())
  if (url === null || !protocols.includes(url.protocol) || url.hostname === '')
    throw invalid(`url must have the form ${protocols.map((each) => `${each}//HOST:PORT`).join(' or ')}`)
  // Ignoring a parameter such as sslmode would silently weaken the connection.
  if (url.search !== '') throw invalid('url must have no parameters; configure TLS with the option tls')
  const remedy = protocols.includes('https:') ? 'use an https:// url' : 'set tls in its options'
  // PostgreSQL's host may be the folder of a Unix socket.
  const isProtected = url.protocol === 'https:' || unescapeUrl(url.hostname).startsWith('/')
  const problem = plainTextProblem(url.hostname, isProtected || options.tls, remedy)
  if (problem !== undefined) throw invalid(problem)
  const { username = unescapeUrl(url.username), password = unescapeUrl(url.password) } = options
  url.username = url.password = ''
  const { prefix, connections, timeoutMs } = options as Required<StateServerOptions>
  return {
    url,
    username,
    password: reader.secret(password, 'password'),
    tls: reader.tls(options.tls),
    prefix,
    connections,
    timeoutMs,
  }
}

/** Returns whether an error of a connection means that one side has rejected the other's certificate. */
export function isTlsFailure(error: unknown): boolean {
  return /CERT|^UNABLE_TO_|^ERR_SSL_|^EPROTO$/.test(String((error as { code?: unknown }).code))
}
