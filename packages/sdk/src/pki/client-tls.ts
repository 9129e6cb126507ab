// The TLS client certificates of users, in `users/USER@DOMAIN/tls`, where cryptogen also puts them.

import { join } from 'node:path'
import type { Environment } from '@heddle/api/utilities'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { writeFileAtomic } from '@heddle/storage/internal/disk/write-file'
import { readTlsPair } from './adopted-folder.ts'
import { readCertificate } from './existing-material.ts'
import { readText } from './optional-file.ts'
import { memberPath, type OrganizationKind, organizationPath } from './organization-path.ts'
import { hasTlsAuthority, openTlsAuthority } from './tls-authority.ts'

/** A TLS client certificate and its key, in PEM. */
export interface ClientTls {
  readonly certificate: string
  readonly key: string
}

/**
 * Returns a user's TLS client certificate. If the data folder has the key of the organization's TLS CA, a certificate that is missing or
 * due for renewal is issued again. Only the administrator's is then stored, because an orderer's admin listener may
 * accept every certificate of that CA.
 *
 * @returns undefined if the folder has neither a certificate nor the key of the CA
 * @throws DiskError; NetworkError NETWORK_DATA_CORRUPT
 */
export async function openClientTls(
  folder: string,
  kind: OrganizationKind,
  organization: string,
  user: string,
  environment: Pick<Environment, 'clock' | 'random'>,
): Promise<ClientTls | undefined> {
  const name = `${user.charAt(0).toUpperCase()}${user.slice(1)}@${organization.toLowerCase()}`
  const path = join(memberPath(organizationPath(folder, kind, organization), organization, 'user', user), 'tls')
  if (!(await hasTlsAuthority(folder, kind, organization))) return readTlsPair(path, 'client')
  const [certificate, key] = await Promise.all(['client.crt', 'client.key'].map((file) => readText(join(path, file))))
  const stored = certificate === undefined || key === undefined ? undefined : { certificate, key }
  const { authority } = await openTlsAuthority(folder, kind, organization, environment)
  if (stored !== undefined) {
    const parsed = await readCertificate(join(path, 'client.crt'))
    // A certificate from another CA was installed by the operator and is left alone.
    if (parsed?.isIssuedBy(authority.certificate) !== true) return stored
    if (parsed.belongsTo(stored.key) && !authority.shouldRenew(stored.certificate)) return stored
  }
  const isAdministrator = name === `Admin@${organization.toLowerCase()}`
  // The CA is not saved: a running process may own it, and TLS certificates are not revoked.
  const issued = authority.issueTls(name, [], { replaces: stored?.certificate })
  if (isAdministrator) {
    await writeFileAtomic(join(path, 'ca.crt'), authority.certificate)
    await writeFileAtomic(join(path, 'client.key'), issued.privateKey!, 0o600)
    await writeFileAtomic(join(path, 'client.crt'), issued.certificate)
  }
  return { certificate: issued.certificate, key: issued.privateKey! }
}

/** Issues or renews the TLS certificate of each administrator whose TLS CA is in the data folder. */
export async function writeAdministratorTls(
  folder: string,
  { organizations, orderers }: Pick<NetworkConfig, 'organizations' | 'orderers'>,
  environment: Pick<Environment, 'clock' | 'random'>,
): Promise<void> {
  for (const { name } of orderers) await openClientTls(folder, 'orderer', name, 'admin', environment)
  for (const { name } of organizations) await openClientTls(folder, 'peer', name, 'admin', environment)
}
