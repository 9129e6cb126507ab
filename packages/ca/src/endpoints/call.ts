import type { Clock, Logger } from '@heddle/api/utilities'
import type { PresentedCertificate } from '@heddle/identity-x509'
import type { Authorities, Authority } from '../authorities.ts'
import type { CrlPublisher } from '../crl-publisher.ts'
import { Code, Failure, forbidden, unauthenticated } from '../failure.ts'
import type { HostRegistry } from '../host-registry.ts'
import type { Login } from '../identity/login.ts'
import type { SecretHasher } from '../identity/secret.ts'
import { verifyToken } from '../identity/token.ts'
import type { Settings } from '../options.ts'
import { type CertificateEntry, type Identity, normalizeHex } from '../registry/records.ts'
import type { Registry } from '../registry/registry.ts'
import { attributeOf, Hf, listHas, parseBool } from '../rules/attributes.ts'
import { Fields } from './body.ts'

/** The state shared by all requests to a service. */
export interface CaContext {
  readonly authorities: Authorities
  readonly registry: Registry
  readonly hostRegistry: HostRegistry
  readonly login: Login
  readonly hasher: SecretHasher
  readonly settings: Settings
  readonly crlPublisher: CrlPublisher
  readonly clock: Clock
  readonly logger: Logger
}

/** A fully received request. */
export interface Incoming {
  readonly method: string
  /** The target exactly as in the request line. */
  readonly uri: string
  /** The decoded name in the path, as in `identities/NAME`. */
  readonly name: string
  readonly query: URLSearchParams
  /** The client's IP address. */
  readonly address: string
  readonly authorization: string
  readonly body: Uint8Array
}

/** An identity authenticated by its certificate or its secret. */
export interface Caller {
  readonly identity: Identity
  /** Undefined if the caller authenticated with a secret. */
  readonly certificate: CertificateEntry | undefined
}

/** One request, with helpers to parse and authenticate it. */
export class Call {
  readonly context: CaContext
  readonly request: Incoming
  private fields: Fields | undefined

  constructor(context: CaContext, request: Incoming) {
    this.context = context
    this.request = request
  }

  /**
   * The fields of the body, which may be empty.
   *
   * @throws Failure 400
   */
  get body(): Fields {
    this.fields ??= Fields.of(this.request.body)
    return this.fields
  }

  /**
   * The fields of the body, which must not be empty.
   *
   * @throws Failure 400
   */
  get requiredBody(): Fields {
    if (this.request.body.length === 0) throw new Failure(400, Code.EMPTY_BODY, 'Empty request body')
    return this.body
  }

  /**
   * The CA named in the query or else in the body. The default is the enrollment CA.
   *
   * @throws Failure 404
   */
  get authority(): Authority {
    const { authorities } = this.context
    const name = this.request.query.get('ca') || this.body.text('caname')
    const found = name === '' ? authorities.members : authorities.find(name)
    if (found === undefined) throw new Failure(404, Code.CA_NOT_FOUND, `CA '${name.slice(0, 100)}' does not exist`)
    return found
  }

  /** The name of the CA as it appears in responses. */
  get caName(): string {
    return this.authority.name
  }

  /** @throws Failure 401, 503 */
  async bySecret(): Promise<Caller> {
    const { authorization } = this.request
    if (authorization === '') throw noAuthorization()
    const encoded = /^basic +([A-Za-z0-9+/]+={0,2})$/i.exec(authorization)?.[1]
    const text = encoded === undefined ? '' : Buffer.from(encoded, 'base64').toString('utf8')
    const colon = text.indexOf(':')
    if (colon < 1) throw unauthenticated(Code.NO_USER_PASSWORD, 'no user and password in the authorization header')
    // An unknown CA name is reported before the identity is checked.
    this.authority
    const identity = await this.context.login.check(text.slice(0, colon), text.slice(colon + 1), this.request.address)
    return { identity, certificate: undefined }
  }

  /**
   * Authenticates the caller by its token.
   *
   * @param tls also accepts a TLS certificate, which is safe only if the request is for another TLS certificate
   * @param early also accepts a certificate that is not valid yet
   * @throws Failure 401
   */
  byToken({ tls = false, early = false, expired = false } = {}): Caller & { readonly presented: PresentedCertificate } {
    const { request, context } = this
    const { authorization } = request
    if (authorization === '') throw noAuthorization()
    this.authority
    const presented = verifyToken(authorization, request, context.settings.legacyTokens)
    const entry = this.issued(presented, tls)
    const now = context.clock.now()
    if ((now < presented.notBefore && !early) || (now > presented.notAfter && !expired))
      throw unauthenticated(Code.CERTIFICATE_EXPIRED, `the certificate of '${entry.id}' has expired or is not yet valid`)
    if (entry.revokedAt !== undefined)
      throw unauthenticated(Code.CERTIFICATE_REVOKED, `the certificate of '${entry.id}' is revoked`)
    const identity = context.registry.identities.get(entry.id)
    if (identity === undefined) throw unauthenticated(Code.GETTING_USER, `identity '${entry.id}' has been removed`)
    if (identity.revoked) throw unauthenticated(Code.REVOKED_ID, `'${entry.id}' is revoked`)
    return { identity, certificate: entry, presented }
  }

  /**
   * Returns the registry entry of a certificate, which one of the service's CAs must have signed.
   *
   * @throws Failure 401
   */
  private issued(presented: PresentedCertificate, tls: boolean): CertificateEntry {
    const { authorities, registry } = this.context
    const authority = [authorities.members, ...(tls ? [authorities.tls] : [])].find(({ certificate }) =>
      presented.isIssuedBy(certificate),
    )
    if (authority === undefined || presented.isAuthority)
      throw unauthenticated(Code.UNTRUSTED_CERTIFICATE, 'the certificate in the token is from another CA')
    const entry = registry.certificate(authority.aki, normalizeHex(presented.serialNumber))
    // The common name says nothing more: that of a member from cryptogen differs from its enrollment ID.
    if (entry === undefined)
      throw unauthenticated(Code.CERTIFICATE_NOT_FOUND, 'the certificate in the token is not in the registry')
    return entry
  }

  /**
   * Returns a boolean query parameter.
   *
   * @throws Failure 400
   */
  flag(name: string): boolean {
    const text = this.request.query.get(name) ?? ''
    const value = text === '' ? false : parseBool(text.toLowerCase())
    if (value === undefined) throw new Failure(400, Code.REMOVE_AFFILIATION, `'${name}' is not a boolean`)
    return value
  }
}

/**
 * Returns the identity types that the caller may register and manage (`hf.Registrar.Roles`).
 *
 * @throws Failure 403
 */
export function rolesOf({ identity }: Caller): string {
  const roles = attributeOf(identity, Hf.ROLES) ?? ''
  if (roles === '') throw forbidden(Code.REGISTER_ATTRIBUTE, `'${identity.id}' is not a registrar`)
  return roles
}

/** @throws Failure 403 unless the caller may act on identities of a type */
export function checkType(caller: Caller, type: string): void {
  const roles = rolesOf(caller)
  const wanted = (type === '' ? 'client' : type).toLowerCase()
  if (listHas(roles, '*') || roles.split(',').some((each) => each.trim().toLowerCase() === wanted)) return
  throw forbidden(Code.NOT_AFFILIATED, `'${caller.identity.id}' may not act on type '${type}'`)
}

/** Returns whether an affiliation is equal to or below another. */
export function isWithin(affiliation: string, above: string): boolean {
  return above === '' || affiliation === above || affiliation.startsWith(`${above}.`)
}

/** @throws Failure 403 unless the caller's affiliation is this one, or above it */
export function checkAffiliation({ identity }: Caller, affiliation: string): void {
  if (isWithin(affiliation, identity.affiliation)) return
  throw forbidden(Code.NOT_AFFILIATED, `'${identity.id}' may not act on affiliation '${affiliation}'`)
}

/** @throws Failure 403 unless the caller may act on an identity */
export function checkManages(caller: Caller, identity: Identity): void {
  checkAffiliation(caller, identity.affiliation)
  checkType(caller, identity.type)
}

/** @throws Failure 403 unless the caller has a boolean attribute with the value true */
export function checkRole({ identity }: Caller, name: string): void {
  const value = attributeOf(identity, name)
  if (value === undefined) throw forbidden(Code.MISSING_ATTRIBUTE, `'${identity.id}' does not have '${name}'`)
  const flag = parseBool(value)
  if (flag === undefined) throw new Failure(400, Code.INVALID_BOOLEAN, `'${name}' of '${identity.id}' is not a boolean`)
  if (!flag) throw forbidden(Code.MISSING_ROLE, `'${name}' of '${identity.id}' is false`)
}

function noAuthorization(): Failure {
  return new Failure(401, Code.NO_AUTHORIZATION, 'No authorization header')
}
