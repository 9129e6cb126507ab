import { MAX_BODY_BYTES } from './limits.ts'
import type { IdentityOption, TokenOption } from './tokens.ts'

/** The options of an HTTP server on a peer. Relative paths start at the configuration file. */
export interface ServerOptions {
  /** The address to listen on. Any address but loopback needs `tokens`, and either `tls` or `proxy`. Default: 127.0.0.1. */
  readonly host?: string
  /** 0 picks any free port. By default, the server takes the first free port from its default port on. */
  readonly port?: number
  /** The advertised `host:port`, if clients connect elsewhere than `host` and `port`. It appears in the server's URL. */
  readonly address?: string
  /** The paths of a PEM key and certificate chain. */
  readonly tls?: { readonly key: string; readonly certificate: string }
  /** Declares that a proxy in front of the server terminates TLS. It needs `tokens`, even on loopback. */
  readonly proxy?: boolean
  /** The host names under which clients reach the server, besides `localhost`, `host`, `address` and IP addresses. */
  readonly hosts?: readonly string[]
  /** The origins of other sites whose pages may call the server, such as `https://app.example.com`. */
  readonly origins?: readonly string[]
  /** The bearer tokens that the server accepts. */
  readonly tokens?: readonly TokenOption[]
  /** Instead of `tokens`: the identity of every request. Any process on the machine can then act as it. */
  readonly anonymous?: IdentityOption
  /** The limit of a request body, in bytes. Default: 1 MiB. */
  readonly maxBodyBytes?: number
}

const STRING = { type: 'string', minLength: 1 }
const text = (description: string) => ({ ...STRING, description })
const closed = (properties: object, required: readonly string[] = []) => ({
  type: 'object',
  additionalProperties: false,
  properties,
  required,
})
const IDENTITY = {
  anyOf: [STRING, closed({ msp: text('The path of an MSP folder.'), mspId: text("Its MSP ID. Default: the peer's.") }, ['msp'])],
}

/** The JSON Schema of {@link ServerOptions}. */
export const SERVER_OPTIONS = closed({
  host: {
    ...STRING,
    default: '127.0.0.1',
    description: 'The address to listen on. Any but loopback needs tokens, and tls or proxy.',
  },
  port: {
    type: 'integer',
    minimum: 0,
    maximum: 65535,
    description: 'The port. Default: the first free one from the default port of the service on.',
  },
  address: {
    type: 'string',
    pattern: '^[^\\s/]+:[0-9]{1,5}$',
    description: 'The advertised host:port, to which clients connect. Default: host and port.',
  },
  tls: {
    ...closed({ key: text('The private key.'), certificate: text('The certificate chain.') }, ['key', 'certificate']),
    description: 'The paths of a PEM key and certificate.',
  },
  proxy: { type: 'boolean', default: false, description: 'A proxy in front of the server terminates TLS.' },
  hosts: { type: 'array', items: STRING, description: 'The host names under which clients reach the server.' },
  origins: {
    type: 'array',
    items: { type: 'string', pattern: '^https?://[^/]+$' },
    description: 'Other sites that may call the server.',
  },
  tokens: {
    type: 'array',
    minItems: 1,
    items: closed(
      {
        identity: { ...IDENTITY, description: "A user's name, or an MSP folder." },
        env: text('The environment variable that holds the token.'),
        file: text('The file that holds the token.'),
        sha256: { type: 'string', pattern: '^[0-9a-fA-F]{64}$', description: 'The hash of the token, in hex.' },
      },
      ['identity'],
    ),
    description: 'The bearer tokens and their ledger identities.',
  },
  anonymous: { ...IDENTITY, description: 'On loopback, instead of tokens: the identity of every request.' },
  maxBodyBytes: {
    type: 'integer',
    minimum: 1024,
    default: MAX_BODY_BYTES,
    description: 'The limit of a request body, in bytes.',
  },
})
