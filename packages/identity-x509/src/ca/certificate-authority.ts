import type { CertificateSubjects, RegistryEntry } from '@heddle/api/certificate-authority'
import type { CryptoProvider } from '@heddle/api/identity'
import { encodePem, pemBlock } from '@heddle/api/internal/model/pem'
import type { Extension, Name } from '@peculiar/asn1-x509'
import { cryptoProvider } from '../crypto/providers.ts'
import { KeyUsage, Oid, parseCertificate, type SubjectPublicKey } from '../msp/certificate.ts'
import { parsePublicKey } from '../msp/fast-certificate-parser.ts'
import { type AuthorityKey, authorityKey, keyId, newKey } from './authority-key.ts'
import * as encoding from './certificate-encoding.ts'
import { authorityExtensions, checkedValidity, EXTENSIONS, floorToSeconds } from './certificate-profiles.ts'
import type {
  AuthorityEnvironment,
  AuthorityOptions,
  AuthorityRecord,
  CertificateContent,
  Enrollment,
  EnrollmentOptions,
  IssuedCertificate,
  Registration,
} from './certification.ts'
import { CaError } from './errors.ts'
import { checkRole } from './msp-definition.ts'
import { isRenewalDue, type PresentedCertificate, presentedCertificate } from './presented-certificate.ts'
import { publicKeyFrom, publicKeyType } from './signing-key.ts'
import { type CertificationRequest, readSigningRequest } from './signing-request.ts'

const HOUR_MS = 3_600_000
const YEAR_MS = 8760 * HOUR_MS
/** An entry has up to 56 bytes, so this many stay within `MAX_PEM_CHARS`. */
const MAX_LIST_ENTRIES = 12_000
const CREATED_IN_FUTURE =
  'if it is right, create the organization again; to keep its ledgers instead, follow "Recover from a wrong clock" in the guide "Manage certificates"'

/**
 * An in-process CA that issues and revokes certificates and signs CRLs. It remembers serial numbers only; the caller stores certificates and
 * keys. Registration and enrollment with secrets are provided by `@heddle/ca`.
 */
export class CertificateAuthority {
  /** The CA's own certificate (PEM). */
  readonly certificate: string
  /** The issuing CA, or undefined for a root. */
  readonly parent: CertificateAuthority | undefined
  readonly commonName: string
  private readonly environment: AuthorityEnvironment
  private readonly crypto: CryptoProvider
  readonly #key: AuthorityKey
  private readonly subject: Name
  private readonly keyId: Uint8Array
  private readonly organization: string | undefined
  private readonly subjects: CertificateSubjects | undefined
  private readonly maxPathLength: number | undefined
  private readonly notBefore: number
  private readonly notAfter: number
  private readonly formerEnd: number | undefined
  private readonly issued = new Map<string, { readonly enrollmentId: string }>()
  private readonly revoked = new Map<string, number>()
  private listNumber = 0
  private cachedEntries: readonly RegistryEntry[] | undefined

  private constructor(
    options: AuthorityOptions,
    environment: AuthorityEnvironment,
    parent: CertificateAuthority | undefined,
    maxPathLength: number | undefined,
    lifetime: number,
    record?: AuthorityRecord,
  ) {
    this.parent = parent
    this.environment = environment
    this.crypto = cryptoProvider(environment.crypto)
    this.commonName = options.commonName
    this.organization = options.organization
    this.subjects = options.subjects
    this.maxPathLength = maxPathLength
    this.#key = authorityKey(options, environment, record)
    const { publicKey } = this.#key
    if (record !== undefined) {
      // Taken from the certificate, which another tool may have created.
      const { notBefore, notAfter, subject, subjectKeyId } = parseCertificate(pemBlock(record.certificate).bytes)
      this.keyId = subjectKeyId ?? keyId(publicKey.bits)
      this.subject = encoding.encodeName(subject.raw)
      this.notBefore = notBefore
      this.notAfter = notAfter
      this.formerEnd = record.formerEnd
      this.certificate = record.certificate
      for (const [serial, enrollmentId] of Object.entries(record.issued)) this.issued.set(serial, { enrollmentId })
      for (const [serial, at] of Object.entries(record.revoked)) this.revoked.set(serial, at)
      this.listNumber = record.listNumber
      return
    }
    this.keyId = keyId(publicKey.bits)
    this.subject = encoding.encodeName({
      ...options.subjects?.ca,
      organization: options.organization,
      commonName: options.commonName,
    })
    if (maxPathLength !== undefined && !(Number.isSafeInteger(maxPathLength) && maxPathLength >= 0))
      throw new CaError('CA_BAD_ARGUMENT', `the path length must be a non-negative integer, not ${maxPathLength}`, {
        maxPathLength,
      })
    // Backdated by one hour, so that machines with slow clocks accept the certificate immediately.
    const issuedAt = floorToSeconds(environment.clock.now()) - HOUR_MS
    const validity = parent === undefined ? checkedValidity(issuedAt, issuedAt + lifetime) : parent.validity(lifetime)
    this.notBefore = validity.notBefore
    this.notAfter = validity.notAfter
    const issuer = parent ?? this
    const { raw, serialNumber } = issuer.sign({
      subject: this.subject,
      publicKey,
      notBefore: this.notBefore,
      notAfter: this.notAfter,
      extensions: authorityExtensions(maxPathLength, this.keyId, issuer.keyId),
    })
    this.certificate = encodePem('CERTIFICATE', raw)
    if (parent !== undefined) parent.issued.set(serialNumber, { enrollmentId: options.commonName })
  }

  static createRoot(options: AuthorityOptions, environment: AuthorityEnvironment): CertificateAuthority {
    return new CertificateAuthority(options, environment, undefined, options.maxPathLength, options.lifetime ?? 15 * YEAR_MS)
  }

  /** Restores a root CA from the result of {@link CertificateAuthority.record}. */
  static restoreRoot(record: AuthorityRecord, environment: AuthorityEnvironment): CertificateAuthority {
    const { commonName, organization, subjects } = record
    const options = { commonName, subjects, ...(organization === undefined ? {} : { organization }) }
    return new CertificateAuthority(options, environment, undefined, undefined, 0, record)
  }

  /**
   * Returns this root CA with a new certificate that has the same name and key. Its validity includes that of the current one, so
   * everything that the CA has signed remains valid.
   *
   * @param mayStartEarlier makes a certificate that is not valid yet start now
   * @throws CaError CA_BAD_ARGUMENT for an intermediate CA or an invalid lifetime
   */
  renewed(lifetime = 15 * YEAR_MS, mayStartEarlier = false): CertificateAuthority {
    if (this.parent !== undefined) throw new CaError('CA_BAD_ARGUMENT', `${this.commonName} is not a root CA`)
    const { maxPathLength } = parseCertificate(pemBlock(this.certificate).bytes)
    const now = floorToSeconds(this.environment.clock.now())
    const notBefore = mayStartEarlier ? Math.min(this.notBefore, now - HOUR_MS) : this.notBefore
    const { raw } = this.sign({
      subject: this.subject,
      publicKey: this.#key.publicKey,
      ...checkedValidity(notBefore, Math.max(this.notAfter, now + lifetime)),
      extensions: authorityExtensions(maxPathLength, this.keyId, this.keyId),
    })
    // After a second renewal, channels may still know only the first certificate.
    const isFormerNeeded = Number.isFinite(this.latestStartUnderFormerCa(now))
    const formerEnd = isFormerNeeded ? this.formerEnd : this.notAfter
    return CertificateAuthority.restoreRoot(
      { ...this.record(), certificate: encodePem('CERTIFICATE', raw), formerEnd },
      this.environment,
    )
  }

  /** Returns the state to persist. It contains the private key and must be kept secret. */
  record(): AuthorityRecord {
    return {
      commonName: this.commonName,
      organization: this.organization,
      ...(this.subjects === undefined ? {} : { subjects: this.subjects }),
      certificate: this.certificate,
      privateKey: this.#key.privateKey,
      issued: Object.fromEntries([...this.issued].map(([serial, { enrollmentId }]) => [serial, enrollmentId])),
      revoked: Object.fromEntries(this.revoked),
      listNumber: this.listNumber,
      ...(this.formerEnd === undefined ? {} : { formerEnd: this.formerEnd }),
    }
  }

  /**
   * Creates an intermediate CA. Fabric's MSP then accepts members of the intermediate only.
   *
   * @throws CaError CA_PATH_LENGTH
   */
  createIntermediate(options: AuthorityOptions): CertificateAuthority {
    const allowed = this.maxPathLength === undefined ? undefined : this.maxPathLength - 1
    const wanted = options.maxPathLength ?? 0
    if (allowed !== undefined && wanted > allowed)
      throw new CaError('CA_PATH_LENGTH', `${this.commonName} may not issue authorities with path length ${wanted}`, {
        allowed,
        wanted,
      })
    const own = {
      ...options,
      ...(options.organization === undefined && this.organization !== undefined ? { organization: this.organization } : {}),
    }
    return new CertificateAuthority(own, this.environment, this, wanted, options.lifetime ?? 5 * YEAR_MS)
  }

  /** The certificates (PEM) from this CA up to its root. */
  get chain(): readonly string[] {
    return this.parent === undefined ? [this.certificate] : [this.certificate, ...this.parent.chain]
  }

  /**
   * Issues a member's first certificate, for the key of a CSR or for a new key.
   *
   * @throws CaError CA_BAD_ARGUMENT, CA_BAD_REQUEST, CA_EXPIRED
   */
  issue(registration: Registration, options: EnrollmentOptions = {}): Enrollment {
    checkRole(registration.role)
    // The keys that a seed produces depend on skipping these bytes.
    this.environment.random.bytes(18)
    return this.renew(registration, options)
  }

  /**
   * Issues another certificate to a member, for the key of a CSR or for a new key. Pass the current certificate as `replaces`, so that the
   * member remains the same owner.
   *
   * @throws CaError CA_BAD_REQUEST, CA_EXPIRED; CA_UNKNOWN_CERTIFICATE if another CA issued `replaces`
   */
  renew(registration: Registration, options: EnrollmentOptions = {}): Enrollment {
    return this.issueMember(registration, this.keyFor(options), options)
  }

  /**
   * Returns whether a certificate (PEM) is due for renewal, and this CA can issue a better one: one that is valid now, or lasts longer.
   *
   * @param share the fraction of the lifetime that remains when renewal is due. Default: a third.
   */
  shouldRenew(certificate: string, share?: number): boolean {
    const now = this.environment.clock.now()
    const old = presentedCertificate(certificate)
    const canImprove = this.notBefore <= now && now < this.notAfter && (now < old.notBefore || old.notAfter < this.notAfter)
    return canImprove && isRenewalDue(old, now, share)
  }

  /**
   * Issues a TLS server and client certificate with subject alternative names. Use a separate CA for TLS, as Fabric does. If another CA
   * issued `replaces`, this is no renewal, and the subject is a new one.
   */
  issueTls(commonName: string, hosts: readonly string[], options: Omit<EnrollmentOptions, 'hosts'> = {}): Enrollment {
    const subject = encoding.encodeName(this.toRenew(options)?.subject ?? { organization: this.organization, commonName })
    const usage = KeyUsage.DIGITAL_SIGNATURE | KeyUsage.KEY_ENCIPHERMENT
    return this.issueCertificate(commonName, subject, this.keyFor(options), options, [
      encoding.keyUsage(usage),
      encoding.extendedKeyUsage(Oid.SERVER_AUTH, Oid.CLIENT_AUTH),
      ...(hosts.length === 0 ? [] : [encoding.subjectAltNames(hosts)]),
    ])
  }

  /**
   * Revokes a certificate, given as a hexadecimal serial number or as PEM. This takes effect wherever the next CRL is
   * installed.
   *
   * @throws CaError CA_UNKNOWN_CERTIFICATE
   */
  revoke(serialNumberOrCertificate: string): void {
    const given = serialNumberOrCertificate.startsWith('-----') ? presentedCertificate(serialNumberOrCertificate) : undefined
    // OpenSSL prints serial numbers in uppercase or with colons.
    const serialNumber = given?.serialNumber ?? serialNumberOrCertificate.replaceAll(':', '').toLowerCase()
    // A CA that was restored from an older backup does not know every certificate that it signed.
    if (!this.issued.has(serialNumber) && given?.isIssuedBy(this.certificate) !== true)
      throw new CaError('CA_UNKNOWN_CERTIFICATE', `${this.commonName} issued no certificate ${serialNumber}`, { serialNumber })
    if (this.revoked.has(serialNumber)) return
    this.revoked.set(serialNumber, this.environment.clock.now())
    this.cachedEntries = undefined
  }

  /** @internal Returns all issued and revoked certificates. The same array is returned for as long as nothing changes. */
  entries(): readonly RegistryEntry[] {
    this.cachedEntries ??= [...new Set([...this.issued.keys(), ...this.revoked.keys()])].map((serialNumber) => ({
      name: this.issued.get(serialNumber)?.enrollmentId ?? '',
      serialNumber,
      revokedAt: this.revoked.get(serialNumber),
    }))
    return this.cachedEntries
  }

  /** @internal Records certificates that the CA's service issued, so that they can be revoked here. Returns the new ones. */
  importIssued(entries: readonly RegistryEntry[]): readonly RegistryEntry[] {
    const added = entries.filter(({ serialNumber }) => !this.issued.has(serialNumber))
    for (const { serialNumber, name } of added) this.issued.set(serialNumber, { enrollmentId: name })
    if (added.length > 0) this.cachedEntries = undefined
    return added
  }

  /** Takes over what another process has issued and revoked with the same CA. `known` are the revocations that this one has seen before. */
  merge(record: AuthorityRecord, known: ReadonlySet<string>): void {
    this.importIssued(Object.entries(record.issued).map(([serialNumber, name]) => ({ serialNumber, name })))
    for (const [serialNumber, at] of Object.entries(record.revoked)) {
      if (known.has(serialNumber) || this.revoked.has(serialNumber)) continue
      this.revoked.set(serialNumber, at)
      this.cachedEntries = undefined
    }
    this.listNumber = Math.max(this.listNumber, record.listNumber)
  }

  /** Revokes all certificates issued to an enrollment ID. After a renewal, several can be valid at the same time. */
  revokeAll(enrollmentId: string): void {
    for (const [serialNumber, issued] of this.issued) if (issued.enrollmentId === enrollmentId) this.revoke(serialNumber)
  }

  /** @internal Returns the current revocations, for {@link CertificateAuthority.restoreRevocations}. */
  revocations(): ReadonlyMap<string, number> {
    return new Map(this.revoked)
  }

  /** @internal Discards all later revocations. Used when an in-memory network is reverted or a config update is rejected. */
  restoreRevocations(revocations: ReadonlyMap<string, number>): void {
    for (const serialNumber of this.revoked.keys()) if (!revocations.has(serialNumber)) this.revoked.delete(serialNumber)
    this.cachedEntries = undefined
  }

  /** Whether any certificate has been revoked. */
  get hasRevoked(): boolean {
    return this.revoked.size > 0
  }

  /** Returns when a certificate (PEM) was revoked, in milliseconds since 1970, or undefined if it was not. */
  revokedAt(certificate: string): number | undefined {
    return this.revoked.get(parseCertificate(pemBlock(certificate).bytes).serialNumber)
  }

  /**
   * Returns a new CRL (PEM) for the MSP's `revocationLists`, or several as from `signRevocationList`. It is valid for a week, but Fabric
   * ignores its expiry.
   */
  revocationList(): string {
    const revoked = [...this.revoked].map(([serialNumber, at]) => ({ serialNumber, at, reason: 0 }))
    return this.signRevocationList(++this.listNumber, 168 * HOUR_MS, revoked)
  }

  /**
   * Issues a certificate for the key of a CSR. The caller is responsible for the content and for recording the
   * certificate.
   *
   * @throws CaError CA_EXPIRED, CA_PATH_LENGTH
   */
  certify({ point, spki }: CertificationRequest, content: CertificateContent): IssuedCertificate {
    const { purpose, subject, hosts = [], attributes, lifetime } = content
    if (purpose === 'authority' && this.maxPathLength === 0)
      throw new CaError('CA_PATH_LENGTH', `${this.commonName} may not issue authorities`, { allowed: 0, wanted: 0 })
    const names = hosts.length === 0 ? [] : [encoding.subjectAltNames(hosts)]
    const attributeExtensions = attributes === undefined ? [] : [encoding.fabricAttributes(attributes)]
    const extensions = [...EXTENSIONS[purpose](), ...names, ...attributeExtensions]
    const validity = this.validity(lifetime)
    const { raw, serialNumber } = this.sign({
      subject: encoding.encodeName(subject),
      publicKey: parsePublicKey(spki)!,
      ...validity,
      extensions: [
        purpose === 'authority' ? encoding.basicConstraints(true, 0) : encoding.basicConstraints(false),
        encoding.subjectKeyId(keyId(point)),
        encoding.authorityKeyId(this.keyId),
        ...extensions,
      ],
    })
    return { certificate: encodePem('CERTIFICATE', raw), serialNumber, ...validity }
  }

  /**
   * Signs a CRL (PEM) with exactly these entries, for a caller that maintains the registry. `lifetime` is in milliseconds. With more than
   * 12,000 entries, the text has several CRLs, because nodes could not read a longer one.
   */
  signRevocationList(
    number: number,
    lifetime: number,
    revoked: readonly { readonly serialNumber: string; readonly at: number; readonly reason: number }[],
  ): string {
    if (revoked.length > MAX_LIST_ENTRIES) {
      const parts = [revoked.slice(0, MAX_LIST_ENTRIES), revoked.slice(MAX_LIST_ENTRIES)]
      return parts.map((part) => this.signRevocationList(number, lifetime, part)).join('')
    }
    const now = floorToSeconds(this.environment.clock.now())
    const list = encoding.encodeRevocationList(
      {
        issuer: this.subject,
        thisUpdate: now,
        nextUpdate: now + lifetime,
        number,
        authorityKeyId: this.keyId,
        revoked: revoked.map(({ serialNumber, at, reason }) => ({ serialNumber: Buffer.from(serialNumber, 'hex'), at, reason })),
      },
      this.#key,
    )
    return encodePem('X509 CRL', list)
  }

  private validity(lifetime: number, from?: number): { readonly notBefore: number; readonly notAfter: number } {
    const now = this.environment.clock.now()
    if (now > this.notAfter) throw this.notValidNow()
    const start = from ?? now - HOUR_MS
    const notBefore = Math.max(floorToSeconds(Math.min(start, this.latestStartUnderFormerCa(now))), this.notBefore)
    return checkedValidity(notBefore, Math.min(Math.max(floorToSeconds(start), this.notBefore) + lifetime, this.notAfter))
  }

  /**
   * Returns the latest `notBefore` at which a certificate is also valid under the CA's previous certificate. An MSP
   * accepts a member if the CA was valid at the member's `notBefore`, so backdating lets members update a channel that
   * knows only the expired CA certificate. This applies for one year after the expiry.
   */
  private latestStartUnderFormerCa(now: number): number {
    const end = this.formerEnd
    return end === undefined || now - end > YEAR_MS ? Number.POSITIVE_INFINITY : end - HOUR_MS
  }

  /** Returns the certificate that is being replaced, if this CA issued it. */
  private toRenew({ replaces }: EnrollmentOptions): PresentedCertificate | undefined {
    const previous = replaces === undefined ? undefined : presentedCertificate(replaces)
    if (previous?.isIssuedBy(this.certificate) !== true) return undefined
    // The new certificate would not be valid either. Most likely the clock is behind, and the old one is good.
    if (this.environment.clock.now() < this.notBefore) throw this.notValidNow()
    return previous
  }

  private notValidNow(): CaError {
    const { commonName, notBefore, notAfter, environment } = this
    const [from, until, now] = [notBefore, notAfter, environment.clock.now()].map((time) => new Date(time).toISOString())
    const remedy = environment.clock.now() < notBefore ? CREATED_IN_FUTURE : 'renew the CA'
    const message = `the certificate of ${commonName} is valid from ${from} until ${until}, but the clock shows ${now}; correct the clock, or ${remedy}`
    return new CaError('CA_EXPIRED', message, { notBefore, notAfter })
  }

  private issueMember(registration: Registration, key: MemberKey, options: EnrollmentOptions): Enrollment {
    const { enrollmentId, role, affiliation = '' } = registration
    checkRole(role)
    const units = [role, ...affiliation.split('.').filter((part) => part !== ''), ...(registration.organizationalUnits ?? [])]
    const { members, commonNames = {} } = this.subjects ?? {}
    const previous = this.toRenew(options)
    if (previous === undefined && options.replaces !== undefined) {
      const message = `${this.commonName} did not issue the certificate of ${enrollmentId}, so a renewal would change its owner; renew it at its own CA`
      throw new CaError('CA_UNKNOWN_CERTIFICATE', message, { enrollmentId })
    }
    const commonName =
      previous?.commonName ?? (Object.hasOwn(commonNames, enrollmentId) ? commonNames[enrollmentId]! : enrollmentId)
    const subject = encoding.encodeName(
      previous?.subject ?? { organization: this.organization, ...members, organizationalUnits: units, commonName },
    )
    const attributes = {
      ...registration.attributes,
      'hf.Affiliation': affiliation,
      'hf.EnrollmentID': commonName,
      'hf.Type': role,
    }
    return this.issueCertificate(enrollmentId, subject, key, options, [
      encoding.keyUsage(KeyUsage.DIGITAL_SIGNATURE),
      ...(options.hosts === undefined || options.hosts.length === 0 ? [] : [encoding.subjectAltNames(options.hosts)]),
      encoding.fabricAttributes(attributes),
    ])
  }

  private issueCertificate(
    enrollmentId: string,
    subject: Name,
    key: MemberKey,
    options: EnrollmentOptions,
    extensions: readonly Extension[],
  ): Enrollment {
    const { raw, serialNumber } = this.sign({
      subject,
      publicKey: key.publicKey,
      ...this.validity(options.lifetime ?? YEAR_MS, options.notBefore),
      extensions: [
        encoding.basicConstraints(false),
        encoding.subjectKeyId(keyId(key.publicKey.bits)),
        encoding.authorityKeyId(this.keyId),
        ...extensions,
      ],
    })
    this.issued.set(serialNumber, { enrollmentId })
    this.cachedEntries = undefined
    const privateKey = key.pkcs8 === undefined ? undefined : encodePem('PRIVATE KEY', key.pkcs8)
    return { certificate: encodePem('CERTIFICATE', raw), privateKey, serialNumber }
  }

  private sign(certificate: Omit<encoding.CertificateToSign, 'serialNumber' | 'issuer'>): {
    readonly raw: Uint8Array
    readonly serialNumber: string
  } {
    const serialNumber = this.environment.random.bytes(16)
    // Makes the serial number positive and 127 bits long, which exceeds the required 64 bits of entropy.
    serialNumber[0] = (serialNumber[0]! & 0x3f) | 0x40
    const raw = encoding.encodeCertificate({ ...certificate, serialNumber, issuer: this.subject }, this.#key)
    return { raw, serialNumber: Buffer.from(serialNumber).toString('hex') }
  }

  private keyFor({ request, publicKey, keyType, replaces }: EnrollmentOptions): MemberKey {
    if (publicKey !== undefined) {
      const key = parsePublicKey(publicKey)
      if (key !== undefined && key.curve !== Oid.P256 && publicKeyType(key) !== undefined) return { publicKey: key }
      return { publicKey: publicKeyFrom(this.crypto.importPublicKey(key?.bits ?? publicKey).raw) }
    }
    const type = keyType ?? (replaces === undefined ? undefined : presentedCertificate(replaces).keyType)
    if (request === undefined) return newKey(this.environment, type)
    return { publicKey: parsePublicKey(readSigningRequest(request, this.environment.crypto, type).spki)! }
  }
}

interface MemberKey {
  readonly publicKey: SubjectPublicKey
  readonly pkcs8?: Uint8Array
}
