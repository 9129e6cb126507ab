import type { RegistryEntry } from '@heddle/api/certificate-authority'
import type { ExternalKeys, MembershipRules } from '@heddle/api/identity'
import { suggestion } from '@heddle/api/internal/config/nearest'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { pemBlock } from '@heddle/api/internal/model/pem'
import { splitRevocationLists } from '@heddle/api/internal/model/revocation-lists'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Credentials } from '@heddle/api/transport'
import type { Clock, Environment, Random } from '@heddle/api/utilities'
import { CertificateAuthority } from '@heddle/identity-x509/internal/ca/certificate-authority'
import type {
  AuthorityOptions,
  Enrollment,
  EnrollmentOptions,
  EnrollmentRole,
} from '@heddle/identity-x509/internal/ca/certification'
import { type MspDefinition, mspConfig } from '@heddle/identity-x509/internal/ca/msp-definition'
import { presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'
import { fabricAttributes, parseCertificate } from '@heddle/identity-x509/internal/msp/certificate'
import { parseRevocationList } from '@heddle/identity-x509/internal/msp/revocation-list'
import { NamedRandomStreams } from './named-random-streams.ts'

/** A user or node of an organization, with its certificate and key. */
export interface Member {
  readonly name: string
  readonly mspId: string
  readonly role: EnrollmentRole
  /** PEM. */
  readonly certificate: string
  /** PKCS#8 PEM, or empty if the key is on another machine or external. */
  readonly privateKey: string
  /** Whether the identity plugin or a `Signer` override holds the key. Only nodes have such keys. */
  readonly isKeyExternal?: boolean
  /**
   * The TLS key to which a running node with an external key has delegated. It is never stored.
   *
   * @internal
   */
  readonly tls?: Credentials
  /** The fingerprint of the key in `tls`, if a Raft channel knows this orderer by it. */
  readonly tlsKey?: string | undefined
  /** SerializedIdentity. */
  readonly identity: Uint8Array
}

/** The environment of the identity stores. */
export interface KeyEnvironment extends Environment {
  /** Undefined if nothing could provide a key that is not in a file, so that a missing file means damage. */
  readonly externalKeys?: ExternalKeys | undefined
  /** The type of key for the members of an organization that names none. */
  readonly keyType?: string | undefined
}

/** The content of a new member's certificate. */
export interface MemberOptions {
  readonly role?: EnrollmentRole
  /** Attributes to embed in the certificate. Chaincode can use them for access control. */
  readonly attributes?: Readonly<Record<string, string>>
  readonly affiliation?: string
}

/** The rules for an MSP outside any channel. Only a channel's capabilities can exclude Ed25519 keys. */
export const LOCAL_RULES: MembershipRules = { ed25519: true }

const ROLES: readonly string[] = ['client', 'peer', 'admin', 'orderer'] satisfies EnrollmentRole[]
const OPTIONS: readonly string[] = ['role', 'attributes', 'affiliation'] satisfies (keyof MemberOptions)[]

/**
 * Validates input from untyped callers. The name is used as a folder name.
 *
 * @throws NetworkError NETWORK_BAD_ARGUMENT
 */
function checkMember(name: unknown, options: MemberOptions): void {
  const bad = (message: string) => new NetworkError('NETWORK_BAD_ARGUMENT', message)
  if (typeof name !== 'string' || !/^[A-Za-z0-9][A-Za-z0-9._@ -]{0,149}$/.test(name)) {
    const given = typeof name === 'string' ? JSON.stringify(name.slice(0, 100)) : typeof name
    throw bad(
      `an identity name must start with a letter or digit and contain only letters, digits, '.', '_', '@', '-' and spaces, not ${given}`,
    )
  }
  for (const option of Object.keys(options))
    if (!OPTIONS.includes(option)) throw bad(`an identity has no option '${option}'${suggestion(option, OPTIONS)}`)
  const { role, attributes, affiliation } = options
  if (role !== undefined && !ROLES.includes(role)) throw bad(`there is no role '${role}'${suggestion(String(role), ROLES)}`)
  if (attributes !== undefined && !isStringRecord(attributes)) throw bad(`the attributes of ${name} must be an object of strings`)
  if (affiliation !== undefined && typeof affiliation !== 'string') throw bad(`the affiliation of ${name} must be a string`)
}

function isStringRecord(value: unknown): boolean {
  return typeof value === 'object' && value !== null && Object.values(value).every((each) => typeof each === 'string')
}

/** Returns the affiliation and the custom attributes in a member's certificate. */
function certificateFields(certificate: string): { affiliation: string; attributes: Readonly<Record<string, string>> } {
  const written = fabricAttributes(parseCertificate(pemBlock(certificate).bytes))
  const { 'hf.Affiliation': affiliation = '', 'hf.EnrollmentID': _id, 'hf.Type': _type, ...attributes } = written
  return { affiliation, attributes }
}

/**
 * Describes how a member differs from the given options, or returns undefined if it does not. Omitted options match
 * anything.
 */
export function differenceOf(member: Member, { role, attributes, affiliation }: MemberOptions): string | undefined {
  if (role !== undefined && role !== member.role) return `as ${member.role}, not as ${role}`
  if (attributes === undefined && affiliation === undefined) return undefined
  const written = certificateFields(member.certificate)
  if (affiliation !== undefined && affiliation !== written.affiliation)
    return `with the affiliation '${written.affiliation}', not '${affiliation}'`
  const wanted = Object.entries(attributes ?? written.attributes)
  const isSame =
    wanted.length === Object.keys(written.attributes).length &&
    wanted.every(([name, value]) => Object.hasOwn(written.attributes, name) && written.attributes[name] === value)
  return isSame ? undefined : `with the attributes ${JSON.stringify(written.attributes)}, not ${JSON.stringify(attributes)}`
}

/**
 * Returns a member's key as PKCS#8 DER.
 *
 * @throws NetworkError NETWORK_NOT_HERE
 */
export function privateKeyOf(member: Member): Uint8Array {
  if (member.privateKey === '')
    throw new NetworkError('NETWORK_NOT_HERE', `the key of ${member.name} (${member.mspId}) is not on this machine`, {
      name: member.name,
    })
  return pemBlock(member.privateKey).bytes
}

/** Returns whether this process can sign as a member. */
export function hasKey({ privateKey, isKeyExternal }: Member): boolean {
  return privateKey !== '' || isKeyExternal === true
}

/** Returns the common name of an organization's CA. */
export function authorityName(organization: string): string {
  return `ca.${organization.toLowerCase()}`
}

/** Returns the enrollment options that certify the key of a certificate (PEM) again. */
export function sameKey(certificate: string): { readonly publicKey: Uint8Array } {
  return { publicKey: parseCertificate(pemBlock(certificate).bytes).publicKey.spki }
}

/** A snapshot of an organization's revocations. */
export interface RevocationImage {
  readonly revoked: ReadonlyMap<string, number>
  readonly lists: readonly string[]
}

/** An organization's CA and its enrolled members. */
export class OrganizationIdentities {
  readonly name: string
  readonly mspId: string
  private ca: CertificateAuthority | undefined
  /** The public definition of an organization whose CA is on another machine. */
  private readonly definition: MspDefinition | undefined
  private readonly members = new Map<string, Member>()
  /** Used to reject names that differ only in case, which would share a folder on some file systems. */
  private readonly namesByLowerCase = new Map<string, string>()
  private readonly revocationLists: string[] = []
  /** The CA's random source, if the CA was created by this instance. */
  private readonly random: NamedRandomStreams
  /** The latest CRL (PEM) of the organization's CA service. */
  private serviceCrl: string | undefined
  private cachedRegistry: { readonly source: unknown; readonly entries: readonly RegistryEntry[] } | undefined
  /** The type of key that new members get. A renewal keeps the type that a member has. Default: `p256`. */
  keyType: string | undefined
  /** Returns the certificates that the organization's CA service has issued. Undefined if there can be no service. */
  issuedByService: (() => Promise<readonly RegistryEntry[]>) | undefined

  constructor(
    name: string,
    mspId: string,
    environment: { clock: Clock; random: Random; deterministic: boolean; externalKeys?: ExternalKeys | undefined },
    authority?: CertificateAuthority | MspDefinition,
    founding?: Pick<AuthorityOptions, 'subjects' | 'publicKey'>,
  ) {
    this.name = name
    this.mspId = mspId
    const { clock, deterministic, externalKeys } = environment
    const random = new NamedRandomStreams(environment.random.fork(`authority of ${mspId}`))
    this.random = random
    if (authority !== undefined && 'mspId' in authority) {
      this.definition = authority
      return
    }
    this.ca =
      authority ??
      CertificateAuthority.createRoot(
        { commonName: authorityName(name), organization: name, ...founding },
        { clock, random, deterministic, externalKeys },
      )
    // New channels must include the revocations made so far.
    if (this.ca.hasRevoked) this.newRevocationList()
  }

  /**
   * The organization's CA.
   *
   * @throws NetworkError NETWORK_NOT_HERE if its key is on another machine
   */
  get authority(): CertificateAuthority {
    if (this.ca !== undefined) return this.ca
    const message = `the certificate authority of ${this.name} is not on this machine`
    throw new NetworkError('NETWORK_NOT_HERE', message, { organization: this.name })
  }

  /**
   * Renews the CA certificate with the same key. A channel needs a config update to learn of it.
   *
   * @throws NetworkError NETWORK_NOT_HERE
   */
  renewAuthority(): void {
    this.ca = this.authority.renewed()
  }

  /** The TLS root and intermediate certificates (PEM) in the definition of an organization whose CA is elsewhere, if it has any. */
  get externalTlsChain(): string | undefined {
    const { tlsRoots = [], tlsIntermediates = [] } = this.definition ?? {}
    return tlsRoots.length === 0 ? undefined : [...tlsRoots, ...tlsIntermediates].map((pem) => `${pem.trim()}\n`).join('')
  }

  /** Whether the CA key is available, which enrollment requires. */
  get hasCaKey(): boolean {
    return this.ca !== undefined
  }

  /** Whether the administrator can sign here. An organization with an external CA has that key without the CA's. */
  get hasAdminKey(): boolean {
    const admin = this.members.get('admin')
    return this.hasCaKey || (admin !== undefined && hasKey(admin))
  }

  /**
   * Returns the member with the given name, enrolling it first if necessary.
   *
   * @throws NetworkError NETWORK_BAD_ARGUMENT for invalid arguments, or if the options conflict with the existing
   * certificate
   */
  member(name: string, options: MemberOptions = {}): Member {
    checkMember(name, options)
    const known = this.members.get(name)
    if (known !== undefined) {
      const difference = differenceOf(known, options)
      if (difference === undefined) return known
      throw new NetworkError(
        'NETWORK_BAD_ARGUMENT',
        `'${name}' of ${this.name} already exists ${difference}; choose another name`,
        { name },
      )
    }
    const similar = this.namesByLowerCase.get(name.toLowerCase())
    if (similar !== undefined)
      throw new NetworkError('NETWORK_BAD_ARGUMENT', `${this.name} has an identity '${similar}': '${name}' differs only in case`)
    const role = options.role ?? 'client'
    const { attributes, affiliation } = options
    const registration = {
      enrollmentId: name,
      role,
      ...(attributes === undefined ? {} : { attributes }),
      ...(affiliation === undefined ? {} : { affiliation }),
    }
    const { certificate, privateKey } = this.random.during(name, () =>
      this.authority.issue(registration, { keyType: this.keyType }),
    )
    return this.add({
      name,
      mspId: this.mspId,
      role,
      certificate,
      privateKey: privateKey!,
      identity: serializeIdentity(this.mspId, certificate),
    })
  }

  /** Like `member`, but a new node's key is generated by `keys` if it provides one. */
  async node(name: string, role: 'peer' | 'orderer', keys: ExternalKeys | undefined): Promise<Member> {
    checkMember(name, { role })
    const isNew = () => this.hasCaKey && !this.namesByLowerCase.has(name.toLowerCase())
    const publicKey = isNew() ? await keys?.generateKey?.(name) : undefined
    if (publicKey === undefined || !isNew()) return this.member(name, { role })
    const { mspId } = this
    const { certificate } = this.random.during(name, () => this.authority.issue({ enrollmentId: name, role }, { publicKey }))
    const identity = serializeIdentity(mspId, certificate)
    return this.add({ name, mspId, role, certificate, privateKey: '', isKeyExternal: true, identity })
  }

  find(name: string): Member | undefined {
    return this.members.get(name)
  }

  /** Adds a member with an existing certificate. */
  add(member: Member): Member {
    this.members.set(member.name, member)
    this.cachedRegistry = undefined
    this.namesByLowerCase.set(member.name.toLowerCase(), member.name)
    return member
  }

  get all(): readonly Member[] {
    return [...this.members.values()]
  }

  /**
   * Gives a member a new key and certificate. The old certificate stays valid until it expires or is revoked. An external key is kept.
   *
   * @throws as {@link OrganizationIdentities.reissue}
   */
  renew(member: Member): Member {
    const { certificate, privateKey = '' } = this.reissue(
      member,
      member.isKeyExternal === true ? sameKey(member.certificate) : {},
    )
    return this.add({ ...member, certificate, privateKey, identity: serializeIdentity(this.mspId, certificate) })
  }

  /**
   * Issues a certificate with the subject, issuer and attributes of a member's, for the given key or else for a new one.
   *
   * @throws NetworkError NETWORK_NOT_HERE; CaError CA_EXPIRED, CA_UNKNOWN_CERTIFICATE
   */
  reissue(
    { name, role, certificate }: Pick<Member, 'name' | 'role' | 'certificate'>,
    key: Pick<EnrollmentOptions, 'request' | 'publicKey'>,
  ): Enrollment {
    const registration = { enrollmentId: name, role, ...certificateFields(certificate) }
    return this.random.during(name, () => this.authority.renew(registration, { ...key, replaces: certificate }))
  }

  /** Returns whether a certificate (PEM) is not revoked, and {@link CertificateAuthority.shouldRenew} holds. */
  needsRenewal(certificate: string, share: number): boolean {
    return this.authority.shouldRenew(certificate, share) && !this.isRevoked(certificate)
  }

  /** Returns whether a certificate (PEM) was revoked, either here or through the CA service. */
  isRevoked(certificate: string): boolean {
    if (this.authority.revokedAt(certificate) !== undefined) return true
    const { serialNumber } = presentedCertificate(certificate)
    const lists = this.serviceCrl === undefined ? [] : splitRevocationLists(this.serviceCrl)
    return lists.some((list) => parseRevocationList(list).revoked.has(serialNumber))
  }

  /** Returns all certificates that the CA knows, for its service. The same array is returned for as long as nothing changes. */
  registry(): readonly RegistryEntry[] {
    const source = this.authority.entries()
    if (this.cachedRegistry?.source === source) return this.cachedRegistry.entries
    const entries = new Map(source.map((entry) => [entry.serialNumber, entry]))
    for (const { name, role, certificate } of this.members.values()) {
      const { serialNumber } = presentedCertificate(certificate)
      entries.set(serialNumber, { ...entries.get(serialNumber), name, serialNumber, member: { role, certificate } })
    }
    this.cachedRegistry = { source, entries: [...entries.values()] }
    return this.cachedRegistry.entries
  }

  /** Records the certificates that the CA service has issued, and returns those that were not known yet. */
  async importFromService(): Promise<readonly RegistryEntry[]> {
    return this.authority.importIssued((await this.issuedByService?.()) ?? [])
  }

  /**
   * Revokes all certificates of an enrollment ID, including those that the CA service issued. The revocation takes effect on a channel with the
   * config update that carries the returned CRL (PEM). It may be undone as long as no channel has that CRL.
   *
   * @param save persists the CA. If it fails, the revocation is undone.
   */
  async revoke(name: string, save: () => Promise<void>): Promise<{ readonly list: string; undo(): void }> {
    const { authority } = this
    await this.importFromService()
    const before = authority.revocations()
    const undo = (): void => {
      authority.restoreRevocations(before)
      // The CRL is replaced even if it is now empty, because the previous one may have been written to the folder.
      this.newRevocationList()
    }
    try {
      const member = this.find(name)
      if (member !== undefined) authority.revoke(member.certificate)
      let list: string
      // A certificate is not renewed once its revocation is saved. Until then, the owner may obtain further ones.
      do {
        authority.revokeAll(name)
        list = this.newRevocationList()
        await save()
        await this.importFromService()
      } while (authority.entries().some((entry) => entry.name === name && entry.revokedAt === undefined))
      return { list, undo }
    } catch (error) {
      undo()
      await save().catch(() => {})
      throw error
    }
  }

  /** Returns the current revocations, for a network image. */
  image(): RevocationImage {
    return { revoked: this.authority.revocations(), lists: [...this.revocationLists] }
  }

  restore({ revoked, lists }: RevocationImage): void {
    this.authority.restoreRevocations(revoked)
    this.revocationLists.splice(0, this.revocationLists.length, ...lists)
  }

  /** Creates a CRL (PEM) and makes it part of the MSP. */
  newRevocationList(): string {
    const list = this.authority.revocationList()
    this.revocationLists.splice(0, this.revocationLists.length, list)
    return list
  }

  /** Sets the CRL (PEM) of the CA service. The MSP includes it in addition to the CA's own CRL. */
  publish(revocationList: string): void {
    this.serviceCrl = revocationList
  }

  /** Returns the public part of the MSP, as it appears in channel configurations. */
  mspDefinition(): MspDefinition {
    if (this.definition !== undefined) return this.definition
    const serviceCrl = this.serviceCrl === undefined ? [] : [this.serviceCrl]
    return {
      mspId: this.mspId,
      roots: [this.authority.certificate],
      revocationLists: [...this.revocationLists, ...serviceCrl],
    }
  }

  mspConfig(): Uint8Array {
    return mspConfig(this.mspDefinition())
  }
}
