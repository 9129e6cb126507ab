// Organization folders that Heddle did not create: those of cryptogen and Fabric CA, and the public MSP of another organization.

import { readFile } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { decodePem } from '@heddle/api/internal/files/text'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { pemBlocks } from '@heddle/api/internal/model/pem'
import { utf8Bytes } from '@heddle/api/ledger'
import { messageOf } from '@heddle/api/utilities'
import { ConsortiumError } from '@heddle/core/internal/node/consortium-errors'
import type { AuthorityRecord } from '@heddle/identity-x509/internal/ca/certification'
import { CaError } from '@heddle/identity-x509/internal/ca/errors'
import { DEFAULT_NODE_OUS, type MspDefinition } from '@heddle/identity-x509/internal/ca/msp-definition'
import { presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'
import { createFileAtomic } from '@heddle/storage/internal/disk/write-file'
import { trustAnchorOf } from '../channel-config/trust-anchor.ts'
import { findKeyOf, findMspMaterial, pathsIn } from './existing-material.ts'
import { hasKey, type Member } from './identities.ts'
import { readMspFolder } from './msp-folder.ts'
import { roleChecker } from './msp-roles.ts'
import { checkKeyPair, memberKey } from './organization-folder.ts'
import { memberFolders } from './organization-path.ts'

/** An organization whose CA is elsewhere. */
export interface AdoptedOrganization {
  readonly definition: MspDefinition
  /** A member whose key is not in the folder has an empty `privateKey`. */
  readonly members: readonly Member[]
}

/**
 * Reads and validates an organization's folder without changing it. Users that the MSP rejects, such as revoked ones, are left out.
 *
 * @param hasExternalKeys whether a node without a key file has its key in an HSM
 * @returns undefined if the folder has no `msp`
 * @throws CaError CA_BAD_FOLDER; NetworkError NETWORK_DATA_CORRUPT if a key does not match its certificate
 */
export async function readAdopted(
  path: string,
  organization: string,
  mspId: string,
  hasExternalKeys: boolean,
): Promise<AdoptedOrganization | undefined> {
  if ((await findMspMaterial(join(path, 'msp'))) === undefined) return undefined
  const bad = (message: string, cause?: unknown) => new CaError('CA_BAD_FOLDER', message, { folder: path }, { cause })
  const { definition } = await readMspFolder(join(path, 'msp'), mspId)
  let checkRole: ReturnType<typeof roleChecker>
  try {
    checkRole = roleChecker(definition)
  } catch (cause) {
    throw bad(`${join(path, 'msp')} is not a valid MSP: ${messageOf(cause)}`, cause)
  }
  const members = new Map<string, Member>()
  for (const { name, kind, path: folder } of memberFolders(path, organization)) {
    const { certificate, privateKey } = await readMspFolder(join(folder, 'msp'), mspId)
    if (certificate === undefined) continue
    const roles = kind === 'user' ? (['admin', 'client'] as const) : [kind]
    const role = roles.find((each) => checkRole(certificate, each) === undefined)
    if (role === undefined && kind === 'user') continue
    if (role === undefined) throw bad(`the certificate in ${folder} ${checkRole(certificate, roles[0])}`)
    if (members.has(name)) throw bad(`${folder} is the second folder of ${name}; rename it so that its first label differs`)
    checkKeyPair(join(folder, 'msp'), certificate, privateKey, authoritiesOf(definition))
    const key = privateKey !== undefined || (hasExternalKeys && kind !== 'user') ? memberKey(privateKey) : { privateKey: '' }
    members.set(name, { name, mspId, role, certificate, ...key, identity: serializeIdentity(mspId, certificate) })
  }
  return { definition, members: [...members.values()] }
}

/** Returns the root and intermediate certificates of an MSP. */
export function authoritiesOf({ roots, intermediates = [] }: MspDefinition): readonly string[] {
  return [...roots, ...intermediates]
}

/**
 * Checks that an MSP folder has kept at least one root of an earlier definition, as it does while a CA is renewed or replaced in steps.
 *
 * @throws ConsortiumError CONSORTIUM_CHANGED_ROOT
 */
export function checkSameRoot(folder: string, found: MspDefinition, earlier: MspDefinition): void {
  const anchorsOf = ({ roots }: MspDefinition) => roots.map((pem) => trustAnchorOf(utf8Bytes(pem)))
  const [now, before] = [anchorsOf(found), anchorsOf(earlier)]
  if (now.some((anchor) => before.includes(anchor))) return
  const message = `${folder} has the root ${now.join('; ')}, but this data folder knows ${found.mspId} by ${before.join('; ')}; restore that MSP, or use another data folder`
  throw new ConsortiumError('CONSORTIUM_CHANGED_ROOT', message, { path: folder, mspId: found.mspId })
}

/**
 * Lets Heddle's CAs continue those of cryptogen, whose keys are in `ca/` and `tlsca/`, so that it can enroll, renew and revoke. It only
 * adds files. It does nothing unless the MSP is of the kind that Heddle maintains: one root, one TLS root, Fabric's standard NodeOUs and no
 * CRL yet.
 */
export async function importAuthorities(path: string, organization: string, adopted: AdoptedOrganization): Promise<void> {
  const { mspId, roots, tlsRoots = [], nodeOus, ...others } = adopted.definition
  const { certifier: _, ...units } = nodeOus || {}
  const isPlain =
    [roots, tlsRoots].every((files) => files.length === 1 && pemBlocks(files[0]!).length === 1) &&
    Object.values(others).every((list) => list.length === 0) &&
    JSON.stringify(units) === JSON.stringify(DEFAULT_NODE_OUS) &&
    adopted.members.every(hasKey)
  if (!isPlain) return
  const recordOf = async (subfolder: string, certificate: string): Promise<AuthorityRecord | undefined> => {
    const privateKey = await findKeyOf(certificate, await pathsIn(join(path, subfolder)))
    const { commonName } = presentedCertificate(certificate)
    return privateKey === undefined
      ? undefined
      : { commonName, organization, certificate, privateKey, issued: {}, revoked: {}, listNumber: 0 }
  }
  const [ca, tlsCa] = [await recordOf('ca', roots[0]!), await recordOf('tlsca', tlsRoots[0]!)]
  if (ca === undefined || tlsCa === undefined) return
  const certificates = adopted.members.map(({ name, certificate }) => ({ name, ...presentedCertificate(certificate) }))
  const issued = Object.fromEntries(certificates.map(({ name, serialNumber }) => [serialNumber, name]))
  // A member that is enrolled again keeps its common name, by which other nodes know it.
  const subjects = { commonNames: Object.fromEntries(certificates.map(({ name, commonName }) => [name, commonName])) }
  const folders = memberFolders(path, organization)
  const members = adopted.members.map(({ name, role }) => ({
    name,
    role,
    folder: relative(path, folders.find((each) => each.name === name)!.path),
  }))
  await createFileAtomic(join(path, 'tlsca', 'authority.json'), JSON.stringify({ version: 1, ...tlsCa }), 0o600)
  await createFileAtomic(
    join(path, 'ca', 'authority.json'),
    JSON.stringify({ version: 1, mspId, ...ca, issued, subjects }),
    0o600,
  )
  // Written last: an interrupted import is repeated while this file is missing.
  await createFileAtomic(join(path, 'members.json'), JSON.stringify({ version: 1, members }))
}

/**
 * Reads a member's TLS certificate and key (PEM) from `server.crt` and `server.key`, `client.crt` and `client.key`, or `signcerts` and
 * `keystore` as Fabric CA's client writes them. The newest certificate whose key is there is used.
 */
export async function readTlsPair(
  folder: string,
  side: 'server' | 'client',
): Promise<{ readonly certificate: string; readonly key: string } | undefined> {
  const files = await pathsIn(folder)
  const named = (extension: string) => files.filter((file) => file === join(folder, `${side}.${extension}`))
  const keys = [...named('key'), ...(await pathsIn(join(folder, 'keystore')))]
  const pairs = []
  for (const file of [...named('crt'), ...(await pathsIn(join(folder, 'signcerts')))]) {
    const certificate = decodePem(await readFile(file))
    const key = await findKeyOf(certificate, keys)
    if (key !== undefined) pairs.push({ certificate, key })
  }
  return pairs.sort((a, b) => {
    const [first, second] = [presentedCertificate(a.certificate), presentedCertificate(b.certificate)]
    // Fabric CA can give several certificates the same start.
    return second.notBefore - first.notBefore || second.notAfter - first.notAfter
  })[0]
}
