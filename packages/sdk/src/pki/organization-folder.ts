import { existsSync } from 'node:fs'
import { join, relative } from 'node:path'
import { ConfigError } from '@heddle/api/internal/config/errors'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { encodePem, pemBlock } from '@heddle/api/internal/model/pem'
import { splitRevocationLists } from '@heddle/api/internal/model/revocation-lists'
import { diskError, underlyingDiskError } from '@heddle/api/internal/ports/disk-errors'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import { Mutex } from '@heddle/api/utilities'
import { CertificateAuthority } from '@heddle/identity-x509/internal/ca/certificate-authority'
import type { AuthorityRecord } from '@heddle/identity-x509/internal/ca/certification'
import { CaError } from '@heddle/identity-x509/internal/ca/errors'
import type { MspDefinition } from '@heddle/identity-x509/internal/ca/msp-definition'
import { presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'
import { signingKey } from '@heddle/identity-x509/internal/ca/signing-key'
import { fabricAttributes, parseCertificate } from '@heddle/identity-x509/internal/msp/certificate'
import { entriesOfOverlongList, parseRevocationList } from '@heddle/identity-x509/internal/msp/revocation-list'
import { isReadOnly } from '@heddle/storage/internal/disk/private-folder'
import { writeFileAtomic } from '@heddle/storage/internal/disk/write-file'
import { checkMspOwner, findMspMaterial, hasForeignCaKey, pathsIn, readCertificate } from './existing-material.ts'
import { type KeyEnvironment, type Member, OrganizationIdentities } from './identities.ts'
import { type LocalMsp, readMspFolder, replaceMspIdentity, writeMspFolder } from './msp-folder.ts'
import { readJson, readText } from './optional-file.ts'
import { memberPath, type OrganizationKind, organizationPath } from './organization-path.ts'

/** The CRL of the organization's CA service. It is stored where readers of the MSP folder find it. */
const SERVICE_CRL_FILE = join('msp', 'crls', 'service.pem')

/** The format version of `authority.json` and `members.json`. */
const FORMAT = 1

interface MembersFile {
  readonly version: number
  readonly members: readonly { readonly name: string; readonly role: Member['role']; readonly folder: string }[]
}

/**
 * Stores one organization's identities in the layout of Fabric's test network (`peers/PEER/msp`,
 * `users/USER@DOMAIN/msp`, ...), which Fabric's tools and clients can read. The CA key is in `ca/`.
 */
export class OrganizationFolder {
  readonly path: string
  private readonly dataFolder: string
  private readonly written = new Set<string>()
  /** The folder of each member by name, relative to `path`. */
  private readonly folders = new Map<string, string>()
  private readonly saveMutex = new Mutex()
  /** The revocations that the stored CA had when this process last read or wrote it. One that is then undone must not return. */
  private knownRevocations: ReadonlySet<string> = new Set()

  /** @param needsKeys false for a CA service, which needs only the certificates of the members */
  constructor(
    folder: string,
    kind: OrganizationKind,
    name: string,
    private readonly needsKeys = true,
  ) {
    this.dataFolder = folder
    this.path = organizationPath(folder, kind, name)
  }

  /** Returns whether Heddle has stored a CA here. Otherwise the folder is empty, was made by another tool, or has only public files. */
  isOwn(): boolean {
    return existsSync(join(this.path, 'members.json')) || existsSync(join(this.path, 'ca', 'authority.json'))
  }

  /**
   * Loads the organization, or returns undefined if the folder has no CA.
   *
   * @param mustBeComplete called if a file is missing. It returns whether the folder is known to have been complete, in
   * which case recreating the file would overwrite irreplaceable keys.
   * @throws NetworkError NETWORK_DATA_CORRUPT; DiskError; ConfigError CONFIG_DIFFERS_FROM_LEDGER if the MSP ID differs
   */
  async load(
    name: string,
    mspId: string,
    environment: KeyEnvironment,
    mustBeComplete: (hasAuthority: boolean) => Promise<boolean>,
  ): Promise<OrganizationIdentities | undefined> {
    try {
      return await this.read(name, mspId, environment, mustBeComplete)
    } catch (cause) {
      if (cause instanceof NetworkError || cause instanceof ConfigError) throw cause
      if (cause instanceof CaError && cause.code === 'CA_KEY_UNAVAILABLE') throw cause
      // An I/O error must not be reported as corruption, or the operator might delete irreplaceable keys.
      const readError = underlyingDiskError(cause, this.path)
      if (readError !== undefined) throw readError
      // Any other error comes from parsing a modified certificate, key or CRL.
      const message = `${this.path} cannot be used: ${(cause as Error).message}; restore this folder from a backup`
      throw new NetworkError('NETWORK_DATA_CORRUPT', message, { path: this.path }, { cause })
    }
  }

  private async read(
    name: string,
    mspId: string,
    { clock, random, externalKeys }: KeyEnvironment,
    mustBeComplete: (hasAuthority: boolean) => Promise<boolean>,
  ): Promise<OrganizationIdentities | undefined> {
    const record = await readJson<AuthorityRecord & { version: number; mspId: string }>(join(this.path, 'ca', 'authority.json'))
    const written = await readJson<MembersFile>(join(this.path, 'members.json'))
    if (
      (record === undefined || written === undefined) &&
      (written !== undefined || (await mustBeComplete(record !== undefined)))
    )
      throw new Error(`${record === undefined ? 'ca/authority.json' : 'members.json'} is missing`)
    if (record === undefined) return undefined
    // The member list is written last, so it may be missing after a crash.
    const list = written === undefined ? { version: FORMAT, members: [] } : written
    if (record.version !== FORMAT || list.version !== FORMAT)
      throw new NetworkError(
        'NETWORK_DATA_CORRUPT',
        `${this.path} has format version ${record.version}/${list.version}, this release knows ${FORMAT}: use the release that wrote it`,
        { path: this.path },
      )
    if (typeof record.mspId !== 'string') throw new Error('ca/authority.json has no MSP ID')
    if (record.mspId !== mspId)
      throw new ConfigError(
        'CONFIG_DIFFERS_FROM_LEDGER',
        `organization ${name} is configured with MSP ${mspId}, but its certificates in ${this.path} belong to ${record.mspId}`,
        { differences: [{ path: `${name}/mspId`, configured: mspId, ledger: record.mspId }] },
      )
    const authority = CertificateAuthority.restoreRoot(record, { clock, random, externalKeys })
    this.knownRevocations = new Set(Object.keys(record.revoked))
    const identities = new OrganizationIdentities(name, mspId, { clock, random, deterministic: false }, authority)
    const published = await readText(join(this.path, SERVICE_CRL_FILE))
    if (published !== undefined) identities.publish(readableLists(published, authority, clock.now()))
    for (const { name: member, role, folder } of list.members) {
      const { certificate, privateKey } = await readMspFolder(join(this.path, folder, 'msp'), mspId)
      const mayBeExternal = externalKeys !== undefined && (role === 'peer' || role === 'orderer')
      if (certificate === undefined || (privateKey === undefined && this.needsKeys && !mayBeExternal))
        throw new NetworkError('NETWORK_DATA_CORRUPT', `${join(this.path, folder)} lacks the certificate or key of ${member}`, {
          path: this.path,
          member,
        })
      checkKeyPair(join(this.path, folder, 'msp'), certificate, privateKey, [authority.certificate])
      identities.add({
        name: member,
        mspId,
        role,
        certificate,
        ...memberKey(privateKey),
        identity: serializeIdentity(mspId, certificate),
      })
      this.written.add(member)
      this.folders.set(member, folder)
    }
    await this.recoverUnlisted(identities, new Set(list.members.map(({ folder }) => join(this.path, folder, 'msp'))))
    return identities
  }

  /** Adds the members whose folders were written but are missing from the member list, so that they keep their keys. */
  private async recoverUnlisted(identities: OrganizationIdentities, listed: ReadonlySet<string>): Promise<void> {
    const { mspId, authority } = identities
    for (const msp of (await this.memberMsps()).filter((path) => !listed.has(path))) {
      const { certificate, privateKey: key } = await readMspFolder(msp, mspId).catch(() => ({}) as Partial<LocalMsp>)
      if (certificate === undefined || key === undefined) continue
      const presented = await readCertificate(join(msp, 'signcerts', 'cert.pem'))
      const privateKey = encodePem('PRIVATE KEY', key)
      if (presented?.isIssuedBy(authority.certificate) !== true || !presented.belongsTo(privateKey)) continue
      const role = (fabricAttributes(parseCertificate(presented.raw))['hf.Type'] ?? 'client') as Member['role']
      const identity = serializeIdentity(mspId, certificate)
      const member = { name: presented.commonName, mspId, role, certificate, privateKey, identity }
      if (identities.find(member.name) !== undefined || this.mspOf(member, identities.name) !== msp) continue
      this.written.add(identities.add(member).name)
    }
  }

  private async memberMsps(): Promise<string[]> {
    const folders = await Promise.all(['peers', 'orderers', 'users'].map((kind) => pathsIn(join(this.path, kind))))
    return folders.flat().map((folder) => join(folder, 'msp'))
  }

  private mspOf(member: Member, organization: string): string {
    return join(this.path, this.folderOf(member, organization), 'msp')
  }

  private folderOf({ name, role }: Member, organization: string): string {
    const kind = role === 'peer' || role === 'orderer' ? role : 'user'
    return this.folders.get(name) ?? relative(this.path, memberPath(this.path, organization, kind, name))
  }

  /**
   * Checks, before a CA is created for the organization, that the data folder holds nothing from an earlier one.
   *
   * @throws NetworkError NETWORK_NOT_HERE
   */
  async checkUnused(name: string, nodes: readonly string[]): Promise<void> {
    const { dataFolder, path } = this
    const nodeMsps = nodes.map((node) => new DataFolder(dataFolder).msp(node))
    const found = await Promise.all([join(path, 'msp'), ...(await this.memberMsps()), ...nodeMsps].map(findMspMaterial))
    const file = [...(await pathsIn(join(path, 'ca'))), ...found].find((each) => each !== undefined)
    if (file === undefined) return
    const message = `${name} already has identity material (${relative(dataFolder, file)}), but its CA key is not in ${join(path, 'ca', 'authority.json')}; a new CA would replace that material. Run this command where the CA key is, or restore the file`
    throw new NetworkError('NETWORK_NOT_HERE', message, { organization: name, path: file })
  }

  /**
   * Returns a value that changes whenever any process saves the organization.
   *
   * @throws DiskError
   */
  async fingerprint(): Promise<string> {
    return `${await readText(join(this.path, 'ca', 'authority.json'))}${await readText(join(this.path, 'members.json'))}`
  }

  /**
   * Stores the CRL of the CA service. In a read-only folder it does nothing: the service keeps the revocations in its registry.
   *
   * @throws DiskError
   */
  async publish(revocationList: string): Promise<void> {
    if (!(await isReadOnly(this.path))) await writeFileAtomic(join(this.path, SERVICE_CRL_FILE), revocationList)
  }

  /**
   * Writes the public part of the MSP to all member folders, after the CA certificate has been renewed.
   *
   * @throws DiskError
   */
  async distributeRoot(identities: OrganizationIdentities): Promise<void> {
    for (const member of identities.all) await writeMspFolder(this.mspOf(member, identities.name), identities.mspDefinition())
  }

  /** Replaces a member's certificate and key. */
  async replace(member: Member, organization: string): Promise<void> {
    await replaceMspIdentity(this.mspOf(member, organization), member)
  }

  /**
   * Writes the CA, then new members, then the member list, so that every listed member exists. Saves are serialized.
   *
   * @throws DiskError; NetworkError NETWORK_DATA_CORRUPT if existing identity material would be overwritten
   */
  save(identities: OrganizationIdentities): Promise<void> {
    return this.saveMutex
      .run(() => this.write(identities))
      .catch((error: unknown) => Promise.reject(error instanceof NetworkError ? error : diskError(error, 'write', this.path)))
  }

  private async write(identities: OrganizationIdentities): Promise<void> {
    const definition = identities.mspDefinition()
    // Members enrolled from here on are left to the next save.
    const { all } = identities
    const unwritten = all.filter(({ name }) => !this.written.has(name))
    const { mspId, authority } = identities
    await checkMspOwner(join(this.path, 'msp'), mspId, [authority.certificate])
    for (const member of unwritten) {
      const msp = this.mspOf(member, identities.name)
      await checkMspOwner(msp, mspId, [authority.certificate])
      for (const path of await pathsIn(join(msp, 'signcerts'))) {
        const existing = await readCertificate(path)
        if (existing === undefined || (member.isKeyExternal !== true && existing.belongsTo(member.privateKey))) continue
        const message = `${path} already exists and will not be overwritten; restore its key, or move ${msp} away to enroll ${member.name} again`
        throw new NetworkError('NETWORK_DATA_CORRUPT', message, { path })
      }
    }
    const members = all.map((member) => ({
      name: member.name,
      role: member.role,
      folder: this.folderOf(member, identities.name),
    }))
    // Nodes and commands use the CA from other processes. A certificate that it forgot could not be revoked by name.
    const file = join(this.path, 'ca', 'authority.json')
    const stored = await readJson<AuthorityRecord>(file)
    if (stored !== undefined) identities.authority.merge(stored, this.knownRevocations)
    const record = identities.authority.record()
    // The CA key is written first, because certificates without it look like those of a foreign organization.
    await writeFileAtomic(file, JSON.stringify({ version: FORMAT, mspId: identities.mspId, ...record }), 0o600)
    this.knownRevocations = new Set(Object.keys(record.revoked))
    await writeFileAtomic(join(this.path, 'ca', 'ca-cert.pem'), identities.authority.certificate)
    if (!(await this.isAdoptedAs(definition))) await writeMspFolder(join(this.path, 'msp'), definition)
    for (const member of unwritten) await writeMspFolder(this.mspOf(member, identities.name), definition, member)
    await writeFileAtomic(join(this.path, 'members.json'), JSON.stringify({ version: FORMAT, members }))
    for (const { name } of unwritten) this.written.add(name)
    for (const { name, folder } of members) this.folders.set(name, folder)
  }

  /** Returns whether `msp/` is still as another tool wrote it, and needs no change. */
  private async isAdoptedAs({ mspId, roots, revocationLists = [] }: MspDefinition): Promise<boolean> {
    if (revocationLists.length > 0 || !(await hasForeignCaKey(this.path))) return false
    const { definition } = await readMspFolder(join(this.path, 'msp'), mspId)
    return definition.revocationLists?.length === 0 && definition.roots.includes(roots[0]!)
  }
}

/**
 * Checks the CRLs that the service has published. A folder that release 0.3 has opened may still have the single one of any length that
 * 0.2 wrote. Its entries are signed again as several until the service replaces the file.
 */
function readableLists(published: string, authority: CertificateAuthority, now: number): string {
  const overlong = entriesOfOverlongList(published)
  if (overlong !== undefined) {
    const entries = Array.from(overlong, (serialNumber) => ({ serialNumber, at: now, reason: 0 }))
    return authority.signRevocationList(0, 0, entries)
  }
  for (const list of splitRevocationLists(published)) parseRevocationList(list)
  return published
}

/**
 * Checks that a key matches its certificate and that one of the CAs signed the certificate. Otherwise a node would
 * start but all its signatures would be rejected: an orderer would write blocks that no peer accepts.
 */
export function checkKeyPair(
  folder: string,
  certificate: string,
  privateKey: Uint8Array | undefined,
  authorities: readonly string[],
): void {
  const corrupt = (message: string) => new NetworkError('NETWORK_DATA_CORRUPT', message, { path: folder })
  const { bits } = parseCertificate(pemBlock(certificate).bytes).publicKey
  const publicKeyOf = (key: Uint8Array): Uint8Array => {
    try {
      return signingKey(key).publicKey.bits
    } catch (error) {
      throw corrupt(`the key in ${folder} is damaged: ${(error as Error).message}; restore it from a backup`)
    }
  }
  // An external key is tested when its node starts.
  if (privateKey !== undefined && Buffer.compare(bits, publicKeyOf(privateKey)) !== 0)
    throw corrupt(`the key in ${folder} does not match the certificate`)
  const presented = presentedCertificate(certificate)
  if (!authorities.some((authority) => presented.isIssuedBy(authority)))
    throw corrupt(
      `the certificate in ${folder} is not signed by its CA: it is damaged or belongs to another CA; restore it from a backup`,
    )
}

/** Returns the fields of a member for the key (PKCS#8 DER) in its MSP folder, or for an external key if the folder has none. */
export function memberKey(privateKey: Uint8Array | undefined): Pick<Member, 'privateKey' | 'isKeyExternal'> {
  return privateKey === undefined ? { privateKey: '', isKeyExternal: true } : { privateKey: encodePem('PRIVATE KEY', privateKey) }
}
