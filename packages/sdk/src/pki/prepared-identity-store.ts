import type { RegistryEntry } from '@heddle/api/certificate-authority'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import { Mutex } from '@heddle/api/utilities'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { type KeyEnvironment, OrganizationIdentities } from './identities.ts'
import type { IdentityStore, ServiceRegistryReader } from './identity-store.ts'
import type { OrganizationFolder } from './organization-folder.ts'
import { renewUsers } from './renew-users.ts'

/**
 * Opens the identities for a process that runs some nodes of a prepared network. It gets the public data of all
 * organizations and the keys of those nodes only. A process that runs no nodes, such as an operator's tool or a client,
 * gets the organization keys that are on this machine.
 *
 * @throws NetworkError NETWORK_NOT_PREPARED, NETWORK_DATA_CORRUPT
 */
export async function openPreparedIdentities(
  config: NetworkConfig,
  environment: KeyEnvironment,
  only: readonly string[],
  readService: ServiceRegistryReader,
): Promise<IdentityStore> {
  const { folder } = config
  if (folder === undefined)
    throw new NetworkError(
      'NETWORK_NOT_PREPARED',
      'running nodes in separate processes requires a data folder; set storage.folder',
      {},
    )
  const { persistNodeMember, readNodeMember, readPublic, readPublicGenesis } = await import('./prepared-folder.ts')
  const { OrganizationFolder } = await import('./organization-folder.ts')
  const { organizations: known, nodes } = await readPublic(folder)
  const organizations = new Map<string, OrganizationIdentities>()
  const folders = new Map<string, OrganizationFolder>()
  const kinds = [
    ...config.orderers.map(({ name, mspId }) => ({ name, mspId, kind: 'orderer' as const })),
    ...config.organizations.map(({ name, mspId }) => ({ name, mspId, kind: 'peer' as const })),
  ]
  for (const { name, mspId, kind } of kinds) {
    if (organizations.has(name)) continue
    const definition = known.find((each) => each.name === name && each.definition.mspId === mspId)?.definition
    if (definition === undefined) {
      const message = `the prepared folder ${folder} has no organization ${name} (${mspId}); prepare the network again`
      throw new NetworkError('NETWORK_NOT_PREPARED', message, { organization: name })
    }
    let identities: OrganizationIdentities | undefined
    const serves = config.authorities.find((each) => each.organization === name && only.includes(each.name))
    if (only.length === 0 || serves !== undefined) {
      const organizationFolder = new OrganizationFolder(folder, kind, name, serves === undefined)
      // In a prepared network, an organization's folder is either complete or on another machine.
      identities = await organizationFolder.load(name, mspId, environment, async (hasAuthority) => hasAuthority)
      if (identities === undefined && serves !== undefined) {
        const message = `${serves.name} needs its organization's folder under organizations/ in ${folder}; prepare the network there`
        throw new NetworkError('NETWORK_NOT_PREPARED', message, { organization: name })
      }
      if (identities !== undefined) folders.set(name, organizationFolder)
      else
        identities = await (await import('./external-organization.ts')).openExternal(
          folder,
          organizationFolder,
          { name, mspId },
          environment,
        )
    }
    const { clock, random } = environment
    identities ??= new OrganizationIdentities(name, mspId, { clock, random, deterministic: false }, definition)
    for (const node of nodes) {
      if (node.mspId !== mspId || identities.find(node.name) !== undefined) continue
      if (only.includes(node.name)) identities.add(await readNodeMember(folder, node, environment.externalKeys !== undefined))
      else identities.add({ ...node, privateKey: '', identity: serializeIdentity(mspId, node.certificate) })
    }
    if (identities.hasCaKey) identities.issuedByService = readService.bind(undefined, config, environment, identities)
    organizations.set(name, identities)
  }
  const reloaded = new Map<string, { readonly fingerprint: string; readonly entries: readonly RegistryEntry[] }>()
  const { hasAuthority } = await import('./tls-authority.ts')
  const kindOf = (name: string) => kinds.find((each) => each.name === name)!
  const issuing = new Mutex()
  return {
    organizations,
    hasAuthority: (name) => hasAuthority(folder, kindOf(name).kind, name),
    // The CA is read again and then dropped: commands change it while the node runs, and a node has no other use for its key.
    withAuthority: (name, issue) =>
      issuing.run(async () => {
        const lock = await (await import('@heddle/storage/internal/disk/file-disk')).fileDisk(folder).lock('')
        try {
          const organizationFolder = new OrganizationFolder(folder, kindOf(name).kind, name)
          const identities = (await organizationFolder.load(name, kindOf(name).mspId, environment, async () => true))!
          const issued = issue(identities)
          await organizationFolder.save(identities)
          // Nothing else renews the users of such a folder, so this includes all that would expire before the node's next renewal.
          const share = config.certificates.renewBeforeFraction
          await renewUsers(identities, organizationFolder, Math.max(share, 1 - share))
          return issued
        } finally {
          await lock.release()
        }
      }),
    add: async ({ name }) => {
      throw new NetworkError('NETWORK_NOT_HERE', `${name} cannot be added here: prepare it with the whole network`, {
        organization: name,
      })
    },
    // Those of the configuration are prepared already, and no others have an address.
    addOrderers: async () => {},
    genesis: (channel) => readPublicGenesis(folder, channel),
    save: async () => {
      for (const [name, organizationFolder] of folders) await organizationFolder.save(organizations.get(name)!)
    },
    async persist(member) {
      if (only.includes(member.name)) return persistNodeMember(folder, member)
      const { name } = [...organizations.values()].find((each) => each.mspId === member.mspId)!
      await folders.get(name)?.replace(member, name)
    },
    reread: (node) => readNodeMember(folder, node, node.isKeyExternal === true),
    publish: async (organization, list) => folders.get(organization)?.publish(list),
    async registry(name) {
      const { mspId, kind } = kindOf(name)
      const organizationFolder = new OrganizationFolder(folder, kind, name, false)
      const fingerprint = await organizationFolder.fingerprint()
      if (reloaded.get(name)?.fingerprint !== fingerprint) {
        const current = await organizationFolder.load(name, mspId, environment, async () => true)
        const entries = current!.registry()
        reloaded.set(name, { fingerprint, entries })
      }
      return reloaded.get(name)!.entries
    },
    tlsRoot: (organization) => known.find((each) => each.name === organization)?.tlsRoot,
  }
}
