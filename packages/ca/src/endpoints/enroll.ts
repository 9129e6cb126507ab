import { isIP } from 'node:net'
import { messageOf } from '@heddle/api/utilities'
import {
  CaError,
  type CertificateContent,
  type CertificationRequest,
  type PresentedCertificate,
  presentedCertificate,
  readSigningRequest,
} from '@heddle/identity-x509'
import type { Authority } from '../authorities.ts'
import { Code, Failure, forbidden, unauthenticated } from '../failure.ts'
import { MAX_ATTRIBUTES, MAX_CSR_LENGTH, MAX_HOSTS } from '../limits.ts'
import { type CertificateEntry, type Change, type Identity, normalizeHex } from '../registry/records.ts'
import { Hf, isTrue } from '../rules/attributes.ts'
import type { Fields } from './body.ts'
import type { CaContext, Call } from './call.ts'
import { describe } from './info.ts'
import type { Reply } from './reply.ts'
import { subjectToKeep, unitsOf } from './subject.ts'

/** POST enroll: issues a certificate to a caller that presents its secret. */
export async function enroll(call: Call): Promise<Reply> {
  const { identity } = await call.bySecret()
  const enrollment = new EnrollmentRequest(call)
  const { login, registry } = call.context
  // The identity may have changed during the secret check. Nothing is awaited between here and the registry update.
  const current = registry.identities.get(identity.id)
  if (current === undefined || current.revoked || current.secret !== identity.secret)
    throw new Failure(401, Code.AUTHENTICATION, 'Authentication failure')
  login.checkCount(current)
  return enrollment.grant(current, [{ t: 'identity', v: { ...current, enrolments: current.enrolments + 1 } }])
}

/** POST reenroll: issues a certificate to a caller that presents a valid one, or one that was issued under a clock that was ahead. */
export async function reenroll(call: Call): Promise<Reply> {
  const wantsTls = purposeOf(call) === 'tls'
  const { authorities, clock } = call.context
  // If the CA's own certificate is not valid yet either, it is this clock that is wrong.
  const early = clock.now() >= presentedCertificate(authorities.members.certificate).notBefore
  const { identity, certificate, presented } = call.byToken({
    tls: wantsTls,
    early,
    expired: call.context.settings.reenrollExpired,
  })
  return new EnrollmentRequest(call).grant(identity, [], certificate, presented)
}

type Purpose = CertificateContent['purpose']

const PURPOSES: Readonly<Record<string, Purpose>> = { '': 'member', default: 'member', tls: 'tls', ca: 'authority' }

/** The TLS CA issues only TLS certificates, whatever the profile. */
function purposeOf(call: Call): Purpose {
  if (call.authority === call.context.authorities.tls) return 'tls'
  const profile = call.body.text('profile')
  const purpose = Object.hasOwn(PURPOSES, profile) ? PURPOSES[profile] : undefined
  if (purpose === undefined) throw new Failure(400, Code.UNKNOWN, `Invalid profile: '${profile}'`)
  return purpose
}

/** A parsed enrollment request. The checks that need the identity are in `grant`. */
class EnrollmentRequest {
  private readonly context: CaContext
  private readonly body: Fields
  private readonly purpose: Purpose
  private readonly request: CertificationRequest

  constructor(call: Call) {
    this.context = call.context
    this.body = call.requiredBody
    this.purpose = purposeOf(call)
    this.request = readRequest(this.body, this.context.authorities.keyType)
  }

  /**
   * Issues the certificate and records it atomically with `changes`. `proof` is the entry of the certificate `presented`, which
   * authenticated the caller, if any.
   */
  async grant(
    identity: Identity,
    changes: readonly Change[],
    proof?: CertificateEntry,
    presented?: PresentedCertificate,
  ): Promise<Reply> {
    const { context, purpose, request } = this
    const { authorities, registry, settings } = context
    const subject = this.body.object('subject')
    const ownNames = [identity.id, presented?.commonName]
    if (!ownNames.includes(request.commonName) || (subject !== undefined && !ownNames.includes(subject.text('cn'))))
      throw new Failure(403, Code.COMMON_NAME, 'The CSR subject common name must equal the enrollment ID')
    if ((request.wantsAuthority || purpose === 'authority') && !isTrue(identity, Hf.INTERMEDIATE_CA))
      throw forbidden(Code.MISSING_ATTRIBUTE, `'${identity.id}' does not have '${Hf.INTERMEDIATE_CA}'`)
    checkLengths(request)
    const hosts = this.hosts(identity)
    const attributes = purpose === 'authority' ? undefined : this.attributes(identity)
    const authority: Authority = purpose === 'tls' ? authorities.tls : authorities.members
    this.checkCount(identity, authority)
    const requested = { ...this.names(subject), organizationalUnits: unitsOf(identity), commonName: identity.id }
    const kept = presented && subjectToKeep(context, identity, purpose, presented, this.body.text('replaces', MAX_CSR_LENGTH))
    const { certificate, serialNumber, notAfter } = issue(authority, request, {
      purpose,
      subject: kept ?? requested,
      hosts,
      ...(attributes === undefined ? {} : { attributes }),
      lifetime: settings.lifetimes[purpose],
    })
    const serial = normalizeHex(serialNumber)
    await registry.change(...changes, {
      t: 'certificate',
      serial,
      aki: authority.aki,
      id: identity.id,
      notAfter,
      pem: certificate,
    })
    // Another process may have revoked the caller meanwhile, too early to see the new certificate in the registry.
    await context.hostRegistry.sync()
    if (proof?.revokedAt !== undefined) {
      await registry.change({ t: 'revoked', serial, aki: authority.aki, at: proof.revokedAt, reason: proof.reason })
      throw unauthenticated(Code.CERTIFICATE_REVOKED, `the certificate of '${identity.id}' is revoked`)
    }
    context.logger.info(
      { id: identity.id, purpose, serial, notAfter: new Date(notAfter).toISOString() },
      'a certificate was issued',
    )
    const result = { Cert: Buffer.from(certificate).toString('base64'), ServerInfo: describe(authority) }
    return { status: 201, result }
  }

  private checkCount({ id }: Identity, { aki }: Authority): void {
    const { registry, settings, clock } = this.context
    const limit = settings.limits.certificatesPerIdentity
    const now = clock.now()
    if (registry.certificatesOf(id).filter((each) => each.aki === aki && each.notAfter > now).length < limit) return
    const message = `'${id}' has reached the limit of ${limit} unexpired certificates; wait, or raise limits.certificatesPerIdentity`
    throw new Failure(403, Code.MAX_ENROLLMENTS, message)
  }

  /**
   * Returns country, state, locality and organization from the body's subject, or else from the CSR. Organizational
   * units come only from the registry.
   */
  private names(subject: Fields | undefined) {
    const given = (subject?.list('names', 20) ?? []) as readonly unknown[]
    const first = (field: string): string | undefined => {
      for (const each of given) {
        const value = (each as Readonly<Record<string, unknown>> | null)?.[field]
        if (typeof value === 'string' && value !== '') return value
      }
      return undefined
    }
    const { subjectParts } = this.request
    const part = (field: string, type: string): string | undefined => {
      const text = first(field) ?? subjectParts.find((each) => each.type === type)?.text
      if (text === undefined || text === '') return undefined
      if (text.length > (LIMITS[type] ?? 64)) throw tooLong(type, text)
      return text
    }
    const country = part('C', '2.5.4.6')
    if (country !== undefined && !/^[A-Za-z]{2}$/.test(country))
      throw new Failure(400, Code.CSR_INPUT, 'CSR input validation failed: the country must be two letters')
    return {
      country,
      state: part('ST', '2.5.4.8'),
      locality: part('L', '2.5.4.7'),
      organization: part('O', '2.5.4.10'),
    }
  }

  /** Returns the hosts from the body, or else from the CSR. A host must not be the enrollment ID of another identity. */
  private hosts(identity: Identity): readonly string[] {
    const named = this.body.texts('hosts', MAX_HOSTS).filter((host) => host !== '')
    const hosts = named.length > 0 ? named : this.request.hosts
    if (hosts.length > MAX_HOSTS) throw new Failure(400, Code.BAD_CSR, `more than ${MAX_HOSTS} hosts`)
    for (const host of hosts) {
      if (isIP(host) === 0 && !HOST.test(host))
        throw new Failure(400, Code.BAD_CSR, `'${host.slice(0, 100)}' is not a valid host name or IP address`)
      if (host !== identity.id && this.context.registry.identities.has(host))
        throw forbidden(Code.BAD_CSR, `'${identity.id}' requested a certificate in the name of '${host}'`)
    }
    return [...new Set(hosts)]
  }

  /** Returns the requested attributes, or else those marked `ecert`. Undefined means that the extension is omitted. */
  private attributes(identity: Identity): Readonly<Record<string, string>> | undefined {
    const wanted = this.body.list('attr_reqs', MAX_ATTRIBUTES)
    if (wanted === undefined) {
      const marked = identity.attributes.filter(({ ecert }) => ecert === true)
      return marked.length === 0 ? undefined : Object.fromEntries(marked.map(({ name, value }) => [name, value]))
    }
    const found: [string, string][] = []
    const missing: string[] = []
    for (const each of wanted) {
      const { name, optional } = attributeRequest(each)
      const attribute = identity.attributes.find((other) => other.name === name)
      if (attribute !== undefined) found.push([name, attribute.value])
      else if (!optional) missing.push(name)
    }
    if (missing.length > 0) {
      const message = `Failed to find requested attributes: The following required attributes are missing: [${missing.join(' ')}]`
      throw new Failure(400, Code.ATTRIBUTE_EXTENSION, message)
    }
    return Object.fromEntries(found)
  }
}

/** A host name, optionally with a wildcard as its first label. */
const HOST = /^(?=.{1,253}$)(?:\*\.)?[A-Za-z0-9_](?:[A-Za-z0-9_-]{0,62})(?:\.[A-Za-z0-9_-]{1,63})*$/

/** The maximum lengths of subject attributes (RFC 5280, appendix A), by object identifier. */
const LIMITS: Readonly<Record<string, number>> = {
  '2.5.4.3': 64,
  '2.5.4.5': 64,
  '2.5.4.6': 2,
  '2.5.4.7': 128,
  '2.5.4.8': 128,
  '2.5.4.10': 64,
  '2.5.4.11': 64,
}

function checkLengths({ subjectParts }: CertificationRequest): void {
  for (const { type, text } of subjectParts)
    if (text.length > (LIMITS[type] ?? Number.POSITIVE_INFINITY)) throw tooLong(type, text)
}

function tooLong(type: string, text: string): Failure {
  const message = `CSR input validation failed: '${text.slice(0, 20)}...' (${type}) exceeds the maximum character limit of ${LIMITS[type]}`
  return new Failure(400, Code.CSR_INPUT, message)
}

function readRequest(body: Fields, keyType: string | undefined): CertificationRequest {
  const pem = body.text('certificate_request', MAX_CSR_LENGTH)
  if (!/-----BEGIN (?:NEW )?CERTIFICATE REQUEST-----/.test(pem)) throw new Failure(400, Code.BAD_CSR, 'CSR Decode failed')
  try {
    return readSigningRequest(pem, undefined, keyType)
  } catch (error) {
    if (!(error instanceof CaError)) throw error
    throw new Failure(400, Code.BAD_CSR, `CSR: ${messageOf(error)}`)
  }
}

function issue({ keys }: Authority, request: CertificationRequest, content: CertificateContent) {
  try {
    return keys.certify(request, content)
  } catch (error) {
    if (!(error instanceof CaError)) throw error
    throw new Failure(500, Code.UNKNOWN, `Certificate signing failure: ${messageOf(error)}`)
  }
}

function attributeRequest(value: unknown): { readonly name: string; readonly optional: boolean } {
  const { name, optional } = (value ?? {}) as { name?: unknown; optional?: unknown }
  if (typeof name !== 'string' || name === '')
    throw new Failure(400, Code.BAD_BODY, "Invalid request body: 'attr_reqs' has no names")
  return { name, optional: optional === true }
}
