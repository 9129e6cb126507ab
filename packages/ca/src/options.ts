/** The options of a CA service. The defaults are in `OPTIONS_SCHEMA`. */
export interface Options {
  /**
   * The number of consecutive wrong secrets that locks an identity until a registrar sets a new secret. 0 disables the
   * lockout.
   */
  readonly passwordAttempts?: number
  /** The maximum number of times that an identity may enroll with its secret. -1 means no limit. */
  readonly maxEnrollments?: number
  /** Allows removing identities, which revokes their certificates. */
  readonly removeIdentities?: boolean
  readonly removeAffiliations?: boolean
  /** Allows re-enrolling with an expired certificate. */
  readonly reenrollExpired?: boolean
  /** Accepts tokens from Fabric 1.3 clients, which do not cover the method and path. */
  readonly legacyTokens?: boolean
  /** The initial affiliations. The default is the organization's name and its `department1`. */
  readonly affiliations?: readonly string[]
  /** The enrollment ID that has all permissions. */
  readonly registrar?: string
  /**
   * Identities to register at startup. Their secrets are in plain text, so use this only for development. An entry with
   * the registrar's name sets the registrar's secret.
   */
  readonly identities?: readonly BootstrapIdentity[]
  /** Requires every client to present a certificate from the organization's TLS CA or enrollment CA. */
  readonly mutualTls?: boolean
  /** In days. */
  readonly lifetimes?: { readonly member?: number; readonly tls?: number; readonly authority?: number; readonly list?: number }
  readonly limits?: Partial<Limits>
}

/** An identity that is registered at startup, like those under `registry.identities` in Fabric CA's server. */
interface BootstrapIdentity {
  readonly name: string
  readonly secret: string
  /** Default: `client`. */
  readonly type?: string
  /** The default is the root affiliation. */
  readonly affiliation?: string
}

/** Limits on the resources that clients can use. Times are in milliseconds. */
export interface Limits {
  readonly connections: number
  readonly requests: number
  readonly bodyBytes: number
  /** The timeout for the TLS handshake and for receiving the request headers. */
  readonly head: number
  /** The timeout for receiving a complete request. */
  readonly request: number
  /** The keep-alive timeout between requests. */
  readonly idle: number
  /** The number of secrets checked concurrently. Each check takes 32 MB and most of a core. */
  readonly hashing: number
  /** The number of requests that may wait for a secret check. */
  readonly waiting: number
  /**
   * The unexpired certificates that one identity may have from each of the two CAs, revoked ones included. Revoking the identity puts
   * them all into a CRL, which must fit into the channel config.
   */
  readonly certificatesPerIdentity: number
}

const DEFAULT_LIMITS: Limits = {
  connections: 1000,
  requests: 250,
  bodyBytes: 128 * 1024,
  head: 10_000,
  request: 20_000,
  idle: 30_000,
  hashing: 2,
  waiting: 100,
  certificatesPerIdentity: 250,
}

const DAY_MS = 24 * 3600 * 1000

/** The options with all defaults applied. */
export interface Settings extends Required<Options> {
  /** In milliseconds. */
  readonly lifetimes: { readonly member: number; readonly tls: number; readonly authority: number; readonly list: number }
  readonly limits: Limits
}

/** Applies the defaults, which match Fabric CA's server where it has the same option. */
export function settingsOf(options: Options, organization: string): Settings {
  const own = organization.toLowerCase()
  const { lifetimes = {} } = options
  return {
    passwordAttempts: options.passwordAttempts ?? 10,
    maxEnrollments: options.maxEnrollments ?? -1,
    removeIdentities: options.removeIdentities ?? false,
    removeAffiliations: options.removeAffiliations ?? false,
    reenrollExpired: options.reenrollExpired ?? false,
    legacyTokens: options.legacyTokens ?? false,
    affiliations: options.affiliations ?? [own, `${own}.department1`],
    registrar: options.registrar ?? 'admin',
    identities: options.identities ?? [],
    mutualTls: options.mutualTls ?? false,
    lifetimes: {
      member: (lifetimes.member ?? 365) * DAY_MS,
      tls: (lifetimes.tls ?? 365) * DAY_MS,
      authority: (lifetimes.authority ?? 5 * 365) * DAY_MS,
      list: (lifetimes.list ?? 1) * DAY_MS,
    },
    limits: { ...DEFAULT_LIMITS, ...options.limits },
  }
}

const count = (minimum: number, maximum: number) => ({ type: 'integer', minimum, maximum })
const text = (minLength: number, maxLength: number) => ({ type: 'string', minLength, maxLength })
const limit = (name: keyof Limits, description: string) => ({
  ...count(1, 1_000_000_000),
  default: DEFAULT_LIMITS[name],
  description,
})
const days = { type: 'number', exclusiveMinimum: 0, maximum: 36_500 }

/** The JSON Schema of {@link Options}. */
export const OPTIONS_SCHEMA = {
  type: 'object',
  additionalProperties: false,
  properties: {
    passwordAttempts: {
      ...count(0, 1_000_000),
      default: 10,
      description: 'Consecutive wrong secrets that lock an identity; 0 disables the lockout.',
    },
    maxEnrollments: { ...count(-1, 1_000_000_000), default: -1, description: 'Maximum enrollments per secret; -1 for no limit.' },
    removeIdentities: { type: 'boolean', default: false, description: 'Allow removing identities.' },
    removeAffiliations: { type: 'boolean', default: false, description: 'Allow removing affiliations.' },
    reenrollExpired: { type: 'boolean', default: false, description: 'Allow re-enrolling with an expired certificate.' },
    legacyTokens: {
      type: 'boolean',
      default: false,
      description: 'Accept tokens that do not cover the method and path (Fabric 1.3).',
    },
    affiliations: {
      type: 'array',
      items: { type: 'string', minLength: 1, maxLength: 256 },
      maxItems: 10_000,
      description: 'Initial affiliations. Default: the organization name and its department1.',
    },
    registrar: {
      type: 'string',
      minLength: 1,
      maxLength: 64,
      default: 'admin',
      description: 'Enrollment ID that has all permissions.',
    },
    identities: {
      type: 'array',
      maxItems: 1000,
      items: {
        type: 'object',
        additionalProperties: false,
        required: ['name', 'secret'],
        properties: {
          name: { ...text(1, 64), description: 'Enrollment ID.' },
          secret: { ...text(1, 256), description: 'Enrollment secret.' },
          type: { ...text(1, 64), description: 'Type of the identity. Default: client.' },
          affiliation: { ...text(0, 256), description: 'Affiliation of the identity. Default: the root.' },
        },
      },
      description: 'Identities to register at startup, with plain-text secrets; for development only.',
    },
    mutualTls: { type: 'boolean', default: false, description: 'Require a client certificate from the organization.' },
    lifetimes: {
      type: 'object',
      additionalProperties: false,
      description: 'Lifetimes of certificates and CRLs, in days.',
      properties: {
        member: { ...days, default: 365, description: 'Enrollment certificates.' },
        tls: { ...days, default: 365, description: 'TLS certificates.' },
        authority: { ...days, default: 1825, description: 'Certificates of intermediate CAs.' },
        list: { ...days, default: 1, description: 'Revocation lists.' },
      },
    },
    limits: {
      type: 'object',
      additionalProperties: false,
      description: 'Resource limits for clients; times are in milliseconds.',
      properties: {
        connections: limit('connections', 'Open connections.'),
        requests: limit('requests', 'Concurrent requests.'),
        bodyBytes: limit('bodyBytes', 'Size of a request body.'),
        head: limit('head', 'Timeout for the TLS handshake and the request headers.'),
        request: limit('request', 'Timeout for receiving a whole request.'),
        idle: limit('idle', 'Timeout between the requests of a connection.'),
        hashing: limit('hashing', 'Secrets that are checked at a time.'),
        waiting: limit('waiting', 'Requests that may wait for the check of a secret.'),
        certificatesPerIdentity: limit('certificatesPerIdentity', 'Unexpired certificates of one identity from each CA.'),
      },
    },
  },
} as const
