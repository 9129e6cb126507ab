import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { NetworkConfig, OrdererOrganizationConfig, OrganizationConfig } from '@heddle/core/internal/config/definition'
import { authorityName, hasKey, type KeyEnvironment, OrganizationIdentities } from './identities.ts'
import type { IdentityStore, ServiceRegistryReader } from './identity-store.ts'
import type { OrganizationFolder } from './organization-folder.ts'
import { renewUsers } from './renew-users.ts'

/** Opens the identities of a configuration and enrolls any that are missing. */
export async function openIdentities(
  config: NetworkConfig,
  environment: KeyEnvironment,
  readService: ServiceRegistryReader,
): Promise<IdentityStore> {
  const organizations = new Map<string, OrganizationIdentities>()
  const folders = new Map<string, OrganizationFolder>()
  const { folder, seed } = config
  // An in-memory network does not load the file system modules.
  const files = folder === undefined ? undefined : await import('./organization-folder.ts')
  const ledgers = folder === undefined ? undefined : await import('./stored-genesis.ts')
  if (folder !== undefined) await (await import('@heddle/storage/internal/disk/git-ignore')).ignoreDataFolder(folder)
  let founders: Promise<ReadonlySet<string>> | undefined
  const share = config.certificates.renewBeforeFraction

  const openOrganization = async (
    kind: 'peer' | 'orderer',
    { name, mspId, subjects, keyType }: OrganizationConfig | OrdererOrganizationConfig,
    nodes: readonly string[],
  ): Promise<OrganizationIdentities> => {
    let identities: OrganizationIdentities | undefined
    if (files !== undefined && folder !== undefined) {
      const organizationFolder = new files.OrganizationFolder(folder, kind, name)
      const { adoptOrOpenExternal } = await import('./external-organization.ts')
      const external = await adoptOrOpenExternal(folder, organizationFolder, { name, mspId }, environment)
      if (external !== undefined) {
        organizations.set(name, external)
        return external
      }
      identities = await organizationFolder.load(name, mspId, environment, async () => {
        founders ??= ledgers!.foundingMspIds(folder)
        return (await founders).has(mspId)
      })
      if (identities === undefined) await organizationFolder.checkUnused(name, nodes)
      else await renewUsers(identities, organizationFolder, share)
      folders.set(name, organizationFolder)
    }
    if (identities === undefined) {
      const { clock, random, externalKeys } = environment
      const publicKey = externalKeys?.signWithSync && (await externalKeys.generateKey?.(authorityName(name)))
      const sources = { clock, random, externalKeys, deterministic: seed !== undefined }
      identities = new OrganizationIdentities(name, mspId, sources, undefined, { subjects, publicKey })
    }
    identities.keyType = keyType ?? environment.keyType
    if (folder !== undefined) identities.issuedByService = readService.bind(undefined, config, environment, identities)
    organizations.set(name, identities)
    return identities
  }

  /** A file that lists several organizations may know some of them by their MSP alone. The nodes of a consortium member are its own. */
  const checkEnrolled = (identities: OrganizationIdentities, role: 'peer' | 'orderer', nodes: readonly string[]) => {
    const missing = nodes.find((node) => identities.find(node)?.role !== role)
    if (missing === undefined || !config.consortium) return identities
    const message = `${missing} has no certificate, and the CA of ${identities.name} is not on this machine; enroll it into ${role}s/${missing}/msp in the organization's folder`
    throw new NetworkError('NETWORK_NOT_HERE', message, { node: missing })
  }

  const add = async (organization: OrganizationConfig): Promise<OrganizationIdentities> => {
    const { peers, clients } = organization
    const identities = organizations.get(organization.name) ?? (await openOrganization('peer', organization, peers))
    if (!identities.hasCaKey) return checkEnrolled(identities, 'peer', peers)
    for (const peer of peers) await identities.node(peer, 'peer', environment.externalKeys)
    identities.member('admin', { role: 'admin' })
    for (const client of clients) identities.member(client)
    return identities
  }

  const addOrderers = async (organization: OrdererOrganizationConfig): Promise<void> => {
    const { name, nodes } = organization
    const withPeers = config.organizations.find((each) => each.name === name)
    const identities =
      organizations.get(name) ??
      (await (withPeers === undefined
        ? openOrganization('orderer', organization, nodes)
        : openOrganization('peer', { ...organization, ...withPeers }, [...nodes, ...withPeers.peers])))
    if (!identities.hasCaKey) return void checkEnrolled(identities, 'orderer', nodes)
    for (const node of nodes) await identities.node(node, 'orderer', environment.externalKeys)
    identities.member('admin', { role: 'admin' })
  }

  for (const organization of config.orderers) await addOrderers(organization)
  for (const organization of config.organizations) await add(organization)
  if (![...organizations.values()].some(({ hasCaKey, all }) => hasCaKey || all.some(hasKey))) {
    const message = `${folder} has the keys of no organization; run this command where they are, or restore organizations/ from a backup`
    throw new NetworkError('NETWORK_DATA_CORRUPT', message, { path: folder })
  }

  return {
    organizations,
    add,
    addOrderers,
    genesis: async (channel, create) =>
      ledgers === undefined || folder === undefined ? create() : ledgers.loadGenesis(folder, channel, create),
    hasAuthority: (name) => organizations.get(name)?.hasCaKey === true,
    async withAuthority(name, issue) {
      const issued = issue(organizations.get(name)!)
      const organizationFolder = folders.get(name)
      await organizationFolder?.save(organizations.get(name)!)
      // If the clock was wrong at the start and has been corrected since, the users need a renewal as the node does.
      if (organizationFolder !== undefined) await renewUsers(organizations.get(name)!, organizationFolder, share)
      return issued
    },
    save: async () => {
      for (const [name, organizationFolder] of folders) await organizationFolder.save(organizations.get(name)!)
    },
    async persist(member) {
      const { name } = [...organizations.values()].find((each) => each.mspId === member.mspId)!
      // The CA is saved first, so that it can revoke the certificate after a restart.
      await folders.get(name)?.save(organizations.get(name)!)
      await folders.get(name)?.replace(member, name)
      if (folder === undefined || !config.nodes.some((node) => node.name === member.name)) return
      const { persistNodeMember } = await import('./prepared-folder.ts')
      await persistNodeMember(folder, member)
    },
    publish: async (organization, list) => folders.get(organization)?.publish(list),
    registry: async (organization) => organizations.get(organization)!.registry(),
    tlsRoot: (organization) => organizations.get(organization)?.externalTlsChain,
  }
}
