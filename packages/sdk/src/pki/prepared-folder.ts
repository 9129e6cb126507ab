import { join } from 'node:path'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { diskError } from '@heddle/api/internal/ports/disk-errors'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Block } from '@heddle/api/ledger'
import type { Environment } from '@heddle/api/utilities'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import type { EnrollmentRole } from '@heddle/identity-x509/internal/ca/certification'
import type { MspDefinition } from '@heddle/identity-x509/internal/ca/msp-definition'
import { presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'
import { writeFileAtomic } from '@heddle/storage/internal/disk/write-file'
import { advertisedHosts, serviceHosts } from '../config/listeners.ts'
import { authoritiesOf } from './adopted-folder.ts'
import { coversHost } from './adopted-nodes.ts'
import { checkMspOwner, readCertificate } from './existing-material.ts'
import { type Member, type OrganizationIdentities, sameKey } from './identities.ts'
import { readMspFolder, replaceMspIdentity, writeMspFolder } from './msp-folder.ts'
import { readJson, readText } from './optional-file.ts'
import { checkKeyPair, memberKey } from './organization-folder.ts'
import { readRenewed, writeRenewed } from './renewed-keys.ts'
import { readGenesis } from './stored-genesis.ts'
import { hasAuthority, openTlsAuthority, tlsRoots } from './tls-authority.ts'

/** The format version of `public/members.json`. */
const FORMAT = 1

interface PublicOrganization {
  readonly name: string
  readonly definition: MspDefinition
  /** The TLS root certificate (PEM) that clients of the organization's services trust. */
  readonly tlsRoot?: string | undefined
}

interface PublicNode {
  readonly name: string
  readonly mspId: string
  readonly role: EnrollmentRole
  /** PEM. */
  readonly certificate: string
}

/** The public data of a network: the MSP definitions of its organizations and the certificates of its nodes. */
export interface PublishedMembers {
  readonly version: number
  readonly network: string
  readonly organizations: readonly PublicOrganization[]
  readonly nodes: readonly PublicNode[]
}

/**
 * Writes what nodes need to run in separate processes: `public/` for all machines, and `nodes/NAME/msp` with a node's
 * key for that node's machine only. Node certificates that are not valid now or expire soon are renewed with the same key.
 *
 * @param save persists the CAs
 */
export async function writePrepared(
  folder: string,
  config: NetworkConfig,
  organizations: Iterable<OrganizationIdentities>,
  channels: Iterable<{ readonly name: string; readonly genesis: Block }>,
  environment: Pick<Environment, 'clock' | 'random'>,
  save: () => Promise<void>,
): Promise<void> {
  const all = [...organizations]
  for (const { all: members, mspId, authority } of all.filter(({ hasCaKey }) => hasCaKey))
    for (const { name, role } of members)
      if (role === 'peer' || role === 'orderer')
        await checkMspOwner(new DataFolder(folder).msp(name), mspId, [authority.certificate])
  const roots = await tlsRoots(folder, config, environment)
  const nodes: PublicNode[] = []
  for (const identities of all) {
    const definition = identities.mspDefinition()
    for (const { name, mspId, role, certificate: first, privateKey, isKeyExternal = false } of identities.all) {
      if (role !== 'peer' && role !== 'orderer') continue
      if (!identities.hasCaKey) {
        nodes.push({ name, mspId, role, certificate: first })
        continue
      }
      const path = new DataFolder(folder).msp(name)
      const renewed = await readRenewedIdentity(path, identities, first, isKeyExternal, environment.clock.now())
      await writeMspFolder(path, definition)
      let own = renewed ?? { certificate: first, privateKey }
      // This also replaces a previous key, which may have leaked.
      if (renewed === undefined) await replaceMspIdentity(path, own)
      if (identities.needsRenewal(own.certificate, config.certificates.renewBeforeFraction)) {
        own = { ...own, certificate: identities.reissue({ name, role, ...own }, sameKey(own.certificate)).certificate }
        // The CA is saved first, so that it can revoke the new certificate.
        await save()
        await replaceMspIdentity(path, own)
      }
      nodes.push({ name, mspId, role, certificate: own.certificate })
    }
  }
  await writeTls(folder, config, environment)
  for (const { name, genesis } of channels) await writeFileAtomic(new DataFolder(folder).publicGenesis(name), genesis.encode())
  const members: PublishedMembers = {
    version: FORMAT,
    network: config.name,
    organizations: all.map((identities) => ({
      name: identities.name,
      definition: identities.mspDefinition(),
      tlsRoot: roots.get(identities.name) ?? identities.externalTlsChain,
    })),
    nodes,
  }
  // Written last, so that its presence means that the folder is complete.
  await writeFileAtomic(new DataFolder(folder).members, JSON.stringify(members))
}

/** Issues a TLS key and certificate to each node that serves clients and has no usable one. */
async function writeTls(
  folder: string,
  config: NetworkConfig,
  environment: Pick<Environment, 'clock' | 'random'>,
): Promise<void> {
  const kinds = [
    ...config.orderers.map(({ name, nodes }) => ({ kind: 'orderer' as const, name, nodes })),
    ...config.organizations.map(({ name, peers }) => ({ kind: 'peer' as const, name, nodes: peers })),
  ]
  for (const { kind, name, nodes } of kinds) {
    const services = config.services.filter((each) => nodes.includes(each.name))
    if (services.length === 0 || !hasAuthority(folder, kind, name)) continue
    const { authority, save } = await openTlsAuthority(folder, kind, name, environment)
    for (const service of services) {
      const node = service.name
      const path = new DataFolder(folder).tls(node)
      const found = await readCertificate(join(path, 'server.crt'))
      // A certificate from another CA was installed by the operator and is left alone.
      if (found?.isIssuedBy(authority.certificate) === false) continue
      // The CA certificate may have been renewed even if the node's certificate is unchanged.
      await writeFileAtomic(join(path, 'ca.crt'), authority.certificate)
      const replaces = found && (await readText(join(path, 'server.crt')))
      // The certificate of a node that has moved lacks the new address.
      const hasHosts = replaces !== undefined && advertisedHosts(service).every((host) => coversHost(replaces, host))
      if (hasHosts && !authority.shouldRenew(replaces)) continue
      const { certificate, privateKey } = authority.issueTls(node, serviceHosts(service), { replaces })
      await save()
      await writeFileAtomic(join(path, 'server.key'), privateKey!, 0o600)
      await writeFileAtomic(join(path, 'server.crt'), certificate)
    }
  }
}

/**
 * Returns the certificate and key in a node's folder if they are preferable to `first`, the certificate in the
 * organization's folder.
 */
async function readRenewedIdentity(
  path: string,
  identities: OrganizationIdentities,
  first: string,
  isKeyExternal: boolean,
  now: number,
): Promise<{ readonly certificate: string; readonly privateKey: string } | undefined> {
  try {
    const { certificate, privateKey, definition } = await readMspFolder(path, identities.mspId)
    if (certificate === undefined || (privateKey === undefined && !isKeyExternal)) return undefined
    checkKeyPair(path, certificate, privateKey, authoritiesOf(definition))
    const isRevoked = identities.isRevoked(certificate)
    // If exactly one of the two is revoked, the other is used regardless of expiry.
    if (isRevoked === identities.isRevoked(first) ? rankOf(certificate, now) <= rankOf(first, now) : isRevoked) return undefined
    return { certificate, ...memberKey(privateKey) }
  } catch {
    // An unreadable identity is written again.
    return undefined
  }
}

/** The later a certificate expires, the higher it ranks. One that is not valid yet ranks below all that have been valid. */
function rankOf(certificate: string, now: number): number {
  const { notBefore, notAfter } = presentedCertificate(certificate)
  return now < notBefore ? notAfter - Number.MAX_SAFE_INTEGER : notAfter
}

/** Replaces the certificate and key in a node's folder. */
export async function persistNodeMember(folder: string, member: Member): Promise<void> {
  const { name, mspId, certificate, privateKey: key } = member
  const path = new DataFolder(folder).msp(name)
  const given = await readMspFolder(path, mspId).catch(() => undefined)
  if (given?.certificate === undefined || !(await writeRenewed(path, given.certificate, { certificate, key })))
    await replaceMspIdentity(path, member)
}

/** Like `readPublic`, but returns undefined if the folder was never prepared. */
export function findPublic(folder: string): Promise<PublishedMembers | undefined> {
  return readPublic(folder).catch((error: unknown) =>
    error instanceof NetworkError && error.code === 'NETWORK_NOT_PREPARED' ? undefined : Promise.reject(error),
  )
}

/** @throws NetworkError NETWORK_NOT_PREPARED, NETWORK_DATA_CORRUPT */
export async function readPublic(folder: string): Promise<PublishedMembers> {
  const path = new DataFolder(folder).members
  const members = await readJson<PublishedMembers>(path)
  if (members === undefined)
    throw new NetworkError('NETWORK_NOT_PREPARED', `${path} is missing: prepare the network, or copy its folder 'public' here`, {
      path,
    })
  if (members.version === FORMAT) return members
  const message = `${path} has format version ${members.version}, this release knows ${FORMAT}: use the release that wrote it`
  throw new NetworkError('NETWORK_DATA_CORRUPT', message, { path })
}

/** @throws NetworkError NETWORK_NOT_PREPARED, NETWORK_DATA_CORRUPT */
export async function readPublicGenesis(folder: string, channel: string): Promise<Block> {
  const path = new DataFolder(folder).publicGenesis(channel)
  const block = await readGenesis(path)
  if (block !== undefined) return block
  throw new NetworkError('NETWORK_NOT_PREPARED', `${path} is missing: prepare the network, or copy its folder 'public' here`, {
    path,
  })
}

/**
 * Reads a node's certificate and key from its folder.
 *
 * @throws NetworkError NETWORK_NOT_PREPARED, NETWORK_DATA_CORRUPT; DiskError DISK_DENIED
 */
export async function readNodeMember(
  folder: string,
  { name, mspId, role, certificate: prepared }: PublicNode,
  mayBeExternal: boolean,
): Promise<Member> {
  const path = new DataFolder(folder).msp(name)
  let found: Awaited<ReturnType<typeof readMspFolder>>
  try {
    found = await readMspFolder(path, mspId)
  } catch (cause) {
    // The folder may exist but belong to another user.
    const denied = diskError((cause as Error).cause ?? cause, 'read', path)
    if (denied.code === 'DISK_DENIED') throw denied
    const message = `${path} cannot be used: ${(cause as Error).message}; prepare the network, or copy the folder of ${name} here`
    throw new NetworkError('NETWORK_NOT_PREPARED', message, { path, node: name }, { cause })
  }
  const { certificate, privateKey, definition } = found
  if (certificate === undefined || (privateKey === undefined && !mayBeExternal))
    throw new NetworkError('NETWORK_NOT_PREPARED', `${path} lacks the certificate or key of ${name}`, { path, node: name })
  checkKeyPair(path, certificate, privateKey, authoritiesOf(definition))
  // Nodes are identified by the name in their certificate, so the node would start but all others would reject it.
  const { commonName } = presentedCertificate(certificate)
  if (commonName !== presentedCertificate(prepared).commonName) {
    const message = `${path} has the certificate of ${commonName}: copy the folder of ${name} here`
    throw new NetworkError('NETWORK_NOT_PREPARED', message, { path, node: name, found: commonName })
  }
  const renewed = await readRenewed(path, certificate)
  const own = {
    certificate,
    ...memberKey(privateKey),
    ...(renewed && { certificate: renewed.certificate, privateKey: renewed.key }),
  }
  return { name, mspId, role, ...own, identity: serializeIdentity(mspId, own.certificate) }
}
