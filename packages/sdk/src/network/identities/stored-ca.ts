import type { IdentityProvider } from '@heddle/api'
import { suggestion } from '@heddle/api/internal/config/nearest'
import { systemRandom } from '@heddle/api/internal/environment/random'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Environment } from '@heddle/api/utilities'
import { noMetrics, silentLogger, systemClock } from '@heddle/api/utilities'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import type { CertificateAuthority } from '@heddle/identity-x509'
import type { Enrollment, EnrollmentRole } from '@heddle/identity-x509/internal/ca/certification'
import { CaError } from '@heddle/identity-x509/internal/ca/errors'
import { InlineSignaturePool } from '@heddle/identity-x509/internal/signature-pool/inline-signature-pool'
import { loadPlugin } from '../../compose/plugins/builtin-plugins.ts'
import { differenceOf, type Member, type MemberOptions, type OrganizationIdentities } from '../../pki/identities.ts'
import { openIdentities } from '../../pki/local-identity-store.ts'
import { writeMspFolder } from '../../pki/msp-folder.ts'
import { readJson } from '../../pki/optional-file.ts'
import { OrganizationFolder } from '../../pki/organization-folder.ts'
import { organizationPath } from '../../pki/organization-path.ts'
import { openTlsAuthority } from '../../pki/tls-authority.ts'
import { pluginKeyType } from './member-key-type.ts'
import type { OrganizationRegistry } from './organization-registry.ts'
import { readServiceRegistry } from './service-registry.ts'

/** An organization's CA as stored in a data folder, with its enrolled members. */
export interface StoredCa {
  readonly name: string
  readonly mspId: string
  /** The organization's folder, in the layout of Fabric's test network. */
  readonly path: string
  readonly authority: CertificateAuthority
  readonly members: readonly (Pick<Member, 'name' | 'role' | 'certificate'> & { readonly isRevoked: boolean })[]
  /**
   * Enrolls a new member and writes its certificate and key to the folder.
   *
   * @throws CaError CA_ALREADY_REGISTERED
   */
  enroll(name: string, options?: MemberOptions): Promise<Pick<Member, 'certificate' | 'privateKey'>>
  /** Issues a certificate for a PKCS#10 CSR (PEM). The requester keeps the key. */
  certify(name: string, request: string, options?: MemberOptions): Promise<Enrollment>
  /**
   * Replaces a member's key and certificate in the organization's folder. A node in a separate process keeps its
   * current ones until the network is prepared again and its folder is distributed, because channels may first need an
   * update for an orderer's new key. An external key is certified again instead of replaced.
   *
   * @throws NetworkError NETWORK_UNKNOWN_NAME; NETWORK_BAD_ARGUMENT for an orderer that does not run in a separate
   * process
   */
  renew(name: string): Promise<Pick<Member, 'role' | 'certificate' | 'privateKey'>>
  /**
   * Renews the certificates of the CA and the TLS CA for 15 years, with the same keys. Everything they signed remains
   * valid. Each channel needs a config update before the old certificate expires.
   */
  renewAuthority(): Promise<void>
  /**
   * Revokes a certificate by serial number or PEM, or all certificates of an enrollment ID, including those from the CA
   * service. Returns the new CRL (PEM), which is also written to the MSP folder.
   */
  revoke(nameOrSerial: string): Promise<string>
  /** Creates a new CRL (PEM). */
  revocationList(): Promise<string>
  /** Writes an MSP folder for a certificate issued by this CA. */
  writeMsp(folder: string, own: { readonly certificate: string; readonly privateKey?: string | undefined }): Promise<void>
}

/**
 * Opens the CAs in a data folder and locks the folder until `release` is called. Configured identities that are missing
 * are created, as on startup.
 *
 * @throws NetworkError NETWORK_NOT_PREPARED without a folder, NETWORK_NOT_HERE, NETWORK_DATA_CORRUPT;
 * DiskError DISK_LOCKED if a process runs the whole network there
 */
export async function openStoredCas(
  config: NetworkConfig,
): Promise<{ get(organization: string): StoredCa; release(): Promise<void> }> {
  const { folder } = config
  if (folder === undefined)
    throw new NetworkError('NETWORK_NOT_PREPARED', 'an in-memory network does not store its CAs; set storage.folder', {})
  const { fileDisk } = await import('@heddle/storage/internal/disk/file-disk')
  const lock = await fileDisk(folder).lock('')
  let externalKeys: IdentityProvider | undefined
  const release = () => Promise.resolve(externalKeys?.close()).finally(() => lock.release())
  try {
    const environment = { clock: systemClock, random: systemRandom(), logger: silentLogger, metrics: noMetrics } as Environment
    externalKeys = await openExternalKeys(config, environment)
    const keyType = await pluginKeyType(config)
    const store = await openIdentities(config, { ...environment, externalKeys, keyType }, readServiceRegistry)
    await store.save()
    return {
      get(organization) {
        const identities = store.organizations.get(organization)
        if (identities === undefined) {
          const names = [...store.organizations.keys()]
          const message = `there is no organization '${organization}'${suggestion(organization, names)}`
          throw new NetworkError('NETWORK_UNKNOWN_NAME', message, { name: organization, names })
        }
        const kind = config.orderers.some(({ name }) => name === organization) ? 'orderer' : 'peer'
        const organizationFolder = new OrganizationFolder(folder, kind, organization)
        return storedCa(organizationPath(folder, kind, organization), identities, {
          save: () => store.save(),
          replace: (member) => organizationFolder.replace(member, organization),
          distributeRoot: async () => {
            await organizationFolder.distributeRoot(identities)
            await (await openTlsAuthority(folder, kind, organization, environment)).renew()
          },
          // An address is not enough: all nodes may still run in one process, which would use the new key immediately.
          runsInOwnProcess: async (name) =>
            config.nodes.some((each) => each.name === name) && (await readJson(new DataFolder(folder).members)) !== undefined,
        })
      },
      release,
    }
  } catch (error) {
    await release()
    throw error
  }
}

/** Returns a CA of a running network, which holds the lock of its data folder. See `Network.storedCa`. */
export function runningCa({ folder, orderers }: NetworkConfig, organizations: OrganizationRegistry, name: string): StoredCa {
  if (folder === undefined)
    throw new NetworkError('NETWORK_NOT_PREPARED', 'an in-memory network does not store its CAs; set storage.folder', {})
  const identities = organizations.get(name)
  const refuse = (what: string) =>
    Promise.reject(new NetworkError('NETWORK_BAD_ARGUMENT', `${what} cannot be renewed by hand while the network runs`, { name }))
  const ca = storedCa(
    organizationPath(folder, orderers.some((each) => each.name === name) ? 'orderer' : 'peer', name),
    identities,
    {
      save: () => organizations.store.save(),
      replace: (member) => organizations.store.persist(member),
      distributeRoot: async () => {},
      runsInOwnProcess: async () => false,
    },
  )
  const { renew } = ca
  const isNode = (member: string) => ['peer', 'orderer'].includes(identities.find(member)?.role ?? '')
  return Object.assign(ca, {
    renew: (member: string) => (isNode(member) ? refuse(`node ${member}`) : renew(member)),
    renewAuthority: () => refuse(`the CA of ${name}`),
  })
}

/** Creates the identity plugin if it holds keys. */
async function openExternalKeys(
  { identity, name, base }: NetworkConfig,
  environment: Environment,
): Promise<IdentityProvider | undefined> {
  const plugin = await loadPlugin('identity', identity, base)
  if (plugin.capabilities.externalKeys !== true) return undefined
  const context = { node: name, mspId: '', identity: new Uint8Array(0), environment, signatures: new InlineSignaturePool() }
  return plugin.create(base === undefined ? context : { ...context, base })
}

interface StoredCaDeps {
  save(): Promise<void>
  /** Replaces a member's stored certificate and key. */
  replace(member: Member): Promise<void>
  /** Writes the CA's new certificate to the member folders and renews the TLS CA. */
  distributeRoot(): Promise<void>
  /** Returns whether a node has its own process and folder. */
  runsInOwnProcess(node: string): Promise<boolean>
}

function storedCa(
  path: string,
  identities: OrganizationIdentities,
  { save, replace, distributeRoot, runsInOwnProcess }: StoredCaDeps,
): StoredCa {
  const { name: organization, mspId } = identities
  return {
    name: organization,
    mspId,
    path,
    get authority() {
      return identities.authority
    },
    get members() {
      return identities.all.map(({ name, role, certificate }) => ({
        name,
        role,
        certificate,
        isRevoked: identities.isRevoked(certificate),
      }))
    },
    async enroll(name, options = {}) {
      if (identities.find(name) !== undefined)
        throw new CaError('CA_ALREADY_REGISTERED', `${organization} already has an identity '${name}'`, { enrolmentId: name })
      const member = identities.member(name, options)
      await save()
      return member
    },
    async certify(name, request, { role = 'client' as EnrollmentRole, attributes, affiliation } = {}) {
      const registration = {
        enrollmentId: name,
        role,
        ...(attributes === undefined ? {} : { attributes }),
        ...(affiliation === undefined ? {} : { affiliation }),
      }
      const known = identities.find(name)
      // A member that brings a key of its own remains the same owner, unless its role or affiliation changes.
      const isRenewal = known !== undefined && differenceOf(known, { role, affiliation: affiliation ?? '' }) === undefined
      const replaces = isRenewal ? known.certificate : undefined
      const issued = identities.authority.issue(registration, { request, replaces, keyType: identities.keyType })
      await save()
      return issued
    },
    async renew(name) {
      const member = identities.find(name)
      if (member === undefined) {
        const names = identities.all.map((each) => each.name)
        const message = `${organization} has no identity '${name}'${suggestion(name, names)}`
        throw new NetworkError('NETWORK_UNKNOWN_NAME', message, { name, names })
      }
      if (member.isKeyExternal === true && identities.isRevoked(member.certificate))
        throw new NetworkError(
          'NETWORK_BAD_ARGUMENT',
          `${name} was revoked, and renewal would keep its external key; add a node with another name`,
          { name },
        )
      if (member.role === 'orderer' && member.isKeyExternal !== true && !(await runsInOwnProcess(name)))
        throw new NetworkError(
          'NETWORK_BAD_ARGUMENT',
          `${name} keeps its key: channels may identify it by that key and could not be updated before a new one is in use. To replace the key, run the orderer in a separate process: give it an address under 'nodes' and prepare the network`,
          { name },
        )
      const renewed = identities.renew(member)
      // The CA is saved first, so that it can revoke the new certificate.
      await save()
      await replace(renewed)
      return renewed
    },
    async renewAuthority() {
      identities.renewAuthority()
      await save()
      await distributeRoot()
    },
    async revoke(nameOrSerial) {
      await identities.importFromService()
      const isName = identities.registry().some(({ name }) => name !== '' && name === nameOrSerial)
      if (isName) return (await identities.revoke(nameOrSerial, save)).list
      identities.authority.revoke(nameOrSerial)
      const list = identities.newRevocationList()
      await save()
      return list
    },
    async revocationList() {
      const list = identities.newRevocationList()
      await save()
      return list
    },
    writeMsp: (folder, own) => writeMspFolder(folder, identities.mspDefinition(), own),
  }
}
