import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Environment } from '@heddle/api/utilities'
import type { NetworkConfig, OrganizationConfig } from '@heddle/core/internal/config/definition'
import { CertificateAuthority } from '@heddle/identity-x509/internal/ca/certificate-authority'
import type { AuthorityRecord } from '@heddle/identity-x509/internal/ca/certification'
import { createFileAtomic, writeFileAtomic } from '@heddle/storage/internal/disk/write-file'
import { pathsIn } from './existing-material.ts'
import { authorityName } from './identities.ts'
import { readJson } from './optional-file.ts'
import { type OrganizationKind, organizationPath } from './organization-path.ts'

/** The format version of `tlsca/authority.json`. */
const FORMAT = 1

/** An organization's stored TLS CA. */
export interface TlsAuthority {
  readonly authority: CertificateAuthority
  /** The organization's folder. */
  readonly path: string
  /** Persists the CA. */
  save(): Promise<void>
  /** Renews the CA certificate with the same key and persists it. */
  renew(): Promise<void>
}

/**
 * Opens an organization's TLS CA (`tlsca/authority.json`), creating it if necessary. If several processes create it
 * concurrently, all get the first one's CA. It signs TLS certificates only.
 *
 * @throws NetworkError NETWORK_DATA_CORRUPT if the stored CA is unreadable; NETWORK_NOT_HERE if only its certificate is
 * in the folder
 */
export async function openTlsAuthority(
  folder: string,
  kind: OrganizationKind,
  organization: string,
  environment: Pick<Environment, 'clock' | 'random'>,
): Promise<TlsAuthority> {
  const path = organizationPath(folder, kind, organization)
  const file = join(path, 'tlsca', 'authority.json')
  // Listed before the key is read: a process that creates the CA concurrently writes the key first.
  const existing = [...(await pathsIn(join(path, 'tlsca'))), ...(await pathsIn(join(path, 'msp', 'tlscacerts')))]
  const stored = await readJson<AuthorityRecord & { version: number }>(file)
  if (stored === undefined && existing.length > 0) {
    const message = `${existing[0]} belongs to a TLS CA whose key is not in ${file}; a new CA would replace it. Run this command where the key is, or restore the file`
    throw new NetworkError('NETWORK_NOT_HERE', message, { organization, path: existing[0] })
  }
  if (stored === undefined && !hasAuthority(folder, kind, organization) && existsSync(join(path, 'msp', 'cacerts'))) {
    const message = `the CA of ${organization} is not in ${path}, so no TLS CA is created in its name; copy its TLS root to msp/tlscacerts`
    throw new NetworkError('NETWORK_NOT_HERE', message, { organization, path })
  }
  let authority = stored === undefined ? newTlsAuthority(organization, environment) : restore(file, stored, environment)
  const serialize = (): string => JSON.stringify({ version: FORMAT, ...authority.record() })
  const publish = async (): Promise<void> => {
    const certificate = `${authority.commonName}-cert.pem`
    await writeFileAtomic(join(path, 'tlsca', certificate), authority.certificate)
    await writeFileAtomic(join(path, 'msp', 'tlscacerts', certificate), authority.certificate)
  }
  const found: TlsAuthority = {
    get authority() {
      return authority
    },
    path,
    renew() {
      // This also repairs a CA that was created under a clock that was ahead. An enrollment CA cannot be repaired so: the channels would
      // refuse every certificate that starts before the CA certificate that they know, the administrator's included.
      authority = authority.renewed(undefined, true)
      return found.save()
    },
    async save() {
      await writeFileAtomic(file, serialize(), 0o600)
      await publish()
    },
  }
  if (stored !== undefined) return found
  if (!(await createFileAtomic(file, serialize(), 0o600))) return openTlsAuthority(folder, kind, organization, environment)
  await publish()
  return found
}

/**
 * Creates an organization's enrollment and TLS CAs with one key and one root certificate, as in Fabric's test network. It is meant
 * for development, and does nothing if the organization has a folder.
 */
export async function createSharedAuthority(
  folder: string,
  kind: OrganizationKind,
  { name, mspId, subjects }: Pick<OrganizationConfig, 'name' | 'mspId' | 'subjects'>,
  environment: Pick<Environment, 'clock' | 'random'>,
): Promise<void> {
  const path = organizationPath(folder, kind, name)
  if (existsSync(path)) return
  const root = CertificateAuthority.createRoot({ commonName: authorityName(name), organization: name, subjects }, environment)
  const create = (subfolder: string, own: object) =>
    createFileAtomic(
      join(path, subfolder, 'authority.json'),
      JSON.stringify({ version: FORMAT, ...root.record(), ...own }),
      0o600,
    )
  // In a restored CA, the common name only names the certificate's files.
  if (await create('ca', { mspId })) await create('tlsca', { commonName: `tls${root.commonName}` })
}

/** Returns the TLS root certificates (PEM) of the organizations whose CAs are in a data folder, creating any missing TLS CAs. */
export async function tlsRoots(
  folder: string,
  { organizations, orderers }: Pick<NetworkConfig, 'organizations' | 'orderers'>,
  environment: Pick<Environment, 'clock' | 'random'>,
): Promise<Map<string, string>> {
  const roots = new Map<string, string>()
  const add = async (kind: OrganizationKind, name: string) => {
    if (hasAuthority(folder, kind, name))
      roots.set(name, (await openTlsAuthority(folder, kind, name, environment)).authority.certificate)
  }
  for (const { name } of orderers) await add('orderer', name)
  for (const { name } of organizations) await add('peer', name)
  return roots
}

/** Returns whether a data folder holds an organization's enrollment CA. Only then may Heddle create anything in its name. */
export function hasAuthority(folder: string, kind: OrganizationKind, organization: string): boolean {
  return existsSync(join(organizationPath(folder, kind, organization), 'ca', 'authority.json'))
}

/** Returns whether a data folder holds the key of an organization's TLS CA. */
export async function hasTlsAuthority(folder: string, kind: OrganizationKind, organization: string): Promise<boolean> {
  return (await readJson(join(organizationPath(folder, kind, organization), 'tlsca', 'authority.json'))) !== undefined
}

/** Creates a TLS CA without storing it. */
export function newTlsAuthority(organization: string, environment: Pick<Environment, 'clock' | 'random'>): CertificateAuthority {
  return CertificateAuthority.createRoot({ commonName: `tlsca.${organization.toLowerCase()}`, organization }, environment)
}

function restore(
  path: string,
  stored: AuthorityRecord & { readonly version: number },
  environment: Pick<Environment, 'clock' | 'random'>,
): CertificateAuthority {
  const { version, ...record } = stored
  if (typeof version === 'number' && version > FORMAT) {
    const message = `${path} has format version ${version}, this release knows ${FORMAT}: use the release that wrote it`
    throw new NetworkError('NETWORK_DATA_CORRUPT', message, { path })
  }
  try {
    if (version !== FORMAT) throw new Error(`format version ${version}, this release knows ${FORMAT}`)
    return CertificateAuthority.restoreRoot(record, environment)
  } catch (cause) {
    const message = `${path} cannot be used: ${(cause as Error).message}; restore it from a backup`
    throw new NetworkError('NETWORK_DATA_CORRUPT', message, { path }, { cause })
  }
}
