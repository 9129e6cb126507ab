// Organizations whose CA is not in the data folder. Heddle uses the certificates and keys that it finds, and creates none in their name.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import type { OrganizationConfig } from '@heddle/core/internal/config/definition'
import { checkSameRoot, importAuthorities, readAdopted } from './adopted-folder.ts'
import { hasForeignCaKey } from './existing-material.ts'
import { type KeyEnvironment, OrganizationIdentities } from './identities.ts'
import type { OrganizationFolder } from './organization-folder.ts'
import { findPublic } from './prepared-folder.ts'

type Organization = Pick<OrganizationConfig, 'name' | 'mspId'>
type Sources = Awaited<ReturnType<typeof readSources>>

/**
 * Returns an organization that has an MSP folder from elsewhere, or that only `public/` knows because its folder was moved to another
 * machine. Returns undefined if the data folder has its CA, or nothing of it.
 *
 * @throws ConsortiumError CONSORTIUM_CHANGED_ROOT; CaError CA_BAD_FOLDER
 */
export async function openExternal(
  folder: string,
  organizationFolder: OrganizationFolder,
  organization: Organization,
  environment: KeyEnvironment,
): Promise<OrganizationIdentities | undefined> {
  if (organizationFolder.isOwn()) return undefined
  return identitiesFrom(await readSources(folder, organizationFolder.path, organization, environment), organization, environment)
}

/**
 * Like {@link openExternal}, but first continues the CAs of a folder from cryptogen if it has their keys. The data folder then has the
 * organization's CA, so the result is undefined.
 */
export async function adoptOrOpenExternal(
  folder: string,
  organizationFolder: OrganizationFolder,
  organization: Organization,
  environment: KeyEnvironment,
): Promise<OrganizationIdentities | undefined> {
  const { path } = organizationFolder
  if (existsSync(join(path, 'members.json')) || !(await hasForeignCaKey(path)))
    return openExternal(folder, organizationFolder, organization, environment)
  const sources = await readSources(folder, path, organization, environment)
  if (sources.adopted !== undefined) await importAuthorities(path, organization.name, sources.adopted)
  return organizationFolder.isOwn() ? undefined : identitiesFrom(sources, organization, environment)
}

function identitiesFrom(
  { adopted, known, nodes }: Sources,
  { name, mspId }: Organization,
  environment: KeyEnvironment,
): OrganizationIdentities | undefined {
  const definition =
    adopted?.definition ??
    (known && { ...(known.tlsRoot === undefined ? {} : { tlsRoots: [known.tlsRoot] }), ...known.definition })
  if (definition === undefined) return undefined
  const identities = new OrganizationIdentities(name, mspId, { ...environment, deterministic: false }, definition)
  for (const node of nodes) identities.add({ ...node, privateKey: '', identity: serializeIdentity(mspId, node.certificate) })
  for (const member of adopted?.members ?? []) identities.add(member)
  return identities
}

/** Reads what the organization's folder and `public/` have, and checks that they agree. */
async function readSources(folder: string, path: string, { name, mspId }: Organization, { externalKeys }: KeyEnvironment) {
  const adopted = await readAdopted(path, name, mspId, externalKeys !== undefined)
  const prepared = await findPublic(folder)
  const known = prepared?.organizations.find(({ definition }) => definition.mspId === mspId)
  if (adopted !== undefined && known !== undefined) checkSameRoot(join(path, 'msp'), adopted.definition, known.definition)
  return { adopted, known, nodes: prepared?.nodes.filter((node) => node.mspId === mspId) ?? [] }
}
