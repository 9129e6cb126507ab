import { readFile, stat } from 'node:fs/promises'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { CaError } from '@heddle/identity-x509/internal/ca/errors'
import { ignoreDataFolder } from '@heddle/storage/internal/disk/git-ignore'
import { createFileAtomic } from '@heddle/storage/internal/disk/write-file'
import { checkSameRoot, readAdopted } from '../../pki/adopted-folder.ts'
import { findMspMaterial, pathsIn } from '../../pki/existing-material.ts'
import type { Member } from '../../pki/identities.ts'
import { readMspFolder } from '../../pki/msp-folder.ts'
import { memberFolders, organizationPath } from '../../pki/organization-path.ts'
import { chooseOrganization } from './export-bundle.ts'

/** The levels of folders below an `msp` or `tls` folder. The limit also ends a cycle of symbolic links. */
const MAX_DEPTH = 1

/**
 * Validates the folder of an organization from cryptogen or Fabric CA, and returns its members under the names that they get.
 *
 * @param source the folder with `msp`, `peers`, `orderers` and `users`
 * @throws CaError CA_BAD_FOLDER; NetworkError NETWORK_DATA_CORRUPT
 */
export async function listMspMembers(source: string, organization: string): Promise<readonly Pick<Member, 'name' | 'role'>[]> {
  return (await readSource(rootOf(source), organization, organization)).members.map(({ name, role }) => ({ name, role }))
}

/**
 * Copies the folder of an organization from cryptogen or Fabric CA into a data folder, where `prepareNetwork` then uses its certificates
 * and keys. The source is not changed, and no file in the data folder is replaced.
 *
 * @param source the folder with `msp`, `peers`, `orderers` and `users`
 * @param organization needed only if the configuration lists several
 * @throws CaError CA_BAD_FOLDER; ConsortiumError CONSORTIUM_CHANGED_ROOT if the data folder has the organization with another CA
 */
export async function adoptMspFolder(config: NetworkConfig, source: string, organization?: string): Promise<void> {
  const { name, mspId } = chooseOrganization(config, organization)
  if (config.folder === undefined)
    throw new NetworkError('NETWORK_NOT_PREPARED', 'an MSP folder needs a data folder; set storage.folder')
  const from = rootOf(source)
  const to = organizationPath(config.folder, config.organizations.some((each) => each.name === name) ? 'peer' : 'orderer', name)
  const { definition } = await readSource(from, name, mspId)
  if ((await findMspMaterial(join(to, 'msp'))) !== undefined)
    checkSameRoot(from, definition, (await readMspFolder(join(to, 'msp'), mspId)).definition)
  await ignoreDataFolder(config.folder)
  const copy = async (path: string, depth: number): Promise<void> => {
    if ((await stat(path)).isFile()) await createFileAtomic(join(to, relative(from, path)), await readFile(path), 0o600)
    else if (depth > 0) for (const entry of await pathsIn(path)) await copy(entry, depth - 1)
  }
  const members = memberFolders(from, name).flatMap(({ path }) => [join(path, 'msp'), join(path, 'tls')])
  for (const folder of members) for (const entry of await pathsIn(folder)) await copy(entry, MAX_DEPTH)
  // The folder of a CA server also has its database and its secrets.
  for (const folder of ['ca', 'tlsca'])
    for (const entry of await pathsIn(join(from, folder))) if (/(_sk|-cert\.pem)$/.test(entry)) await copy(entry, 0)
  // Fabric CA's client stores the identity of the CA's registrar here, which no node needs.
  for (const entry of await pathsIn(join(from, 'msp')))
    if (!['signcerts', 'keystore'].includes(basename(entry))) await copy(entry, MAX_DEPTH)
}

function rootOf(source: string): string {
  const path = resolve(source)
  return basename(path) === 'msp' ? dirname(path) : path
}

async function readSource(path: string, organization: string, mspId: string) {
  const adopted = await readAdopted(path, organization, mspId, false)
  if (adopted !== undefined) return adopted
  const message = `${path} has no msp/cacerts; give the folder of one organization, such as peerOrganizations/org1.example.com`
  throw new CaError('CA_BAD_FOLDER', message, { folder: path })
}
