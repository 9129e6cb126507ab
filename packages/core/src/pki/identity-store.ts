import type { NetworkConfig, OrdererOrganizationConfig, OrganizationConfig } from '../config/definition.ts'
import type { Block } from '../model/block.ts'
import { serializeIdentity } from '../model/messages/identities.ts'
import type { RegistryEntry } from '../ports/certificate-authority.ts'
import type { Environment } from '../ports/environment.ts'
import { NetworkError } from '../ports/network-errors.ts'
import { authorityName, type KeyEnvironment, type Member, OrganizationIdentities } from './identities.ts'
import type { OrganizationFolder } from './organization-folder.ts'

/** Stores a network's identities and genesis blocks, in memory or in the data folder. */
export interface IdentityStore {
  readonly organizations: Map<string, OrganizationIdentities>
  /** Returns a channel's stored genesis block, or creates one. */
  genesis(channel: string, create: () => Promise<Block>): Promise<Block>
  /** Adds an organization and enrolls its configured members. */
  add(organization: OrganizationConfig): Promise<OrganizationIdentities>
  /** Adds an orderer organization if it is new, and enrolls its nodes. */
  addOrderers(organization: OrdererOrganizationConfig): Promise<void>
  /** Persists all pending changes. */
  save(): Promise<void>
  /** Replaces a member's stored certificate and key. */
  persist(member: Member): Promise<void>
  /** Stores the CRL (PEM) of an organization's CA service. */
  publish(organization: string, revocationList: string): Promise<void>
  /** Returns what an organization's CA has issued and revoked so far, including changes by other processes. */
  registry(organization: string): Promise<readonly RegistryEntry[]>
  /** Returns an organization's TLS root certificate (PEM), if this machine has it. */
  tlsRoot(organization: string): string | undefined
}

/** Returns the certificates that an organization's CA service has issued. */
type ServiceRegistryReader = (
  config: NetworkConfig,
  environment: Environment,
  identities: OrganizationIdentities,
) => Promise<readonly RegistryEntry[]>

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
      const organizationFolder = new OrganizationFolder(folder, kind, name)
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
  return {
    organizations,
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
    publish: async (organization, list) => folders.get(organization)?.publish(list),
    async registry(name) {
      const { mspId, kind } = kinds.find((each) => each.name === name)!
      const organizationFolder = new OrganizationFolder(folder, kind, name)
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

/**
 * Renews the certificates of administrators and clients that have expired or soon will, so that the network can still
 * be administered. Nodes renew their own while they run. Revoked certificates are not renewed, and nothing is renewed
 * once the CA has expired, so the ledger remains readable.
 */
async function renewUsers(
  identities: OrganizationIdentities,
  organizationFolder: OrganizationFolder,
  now: number,
  share: number,
): Promise<void> {
  const due = identities.all.filter(
    ({ role, certificate }) => role !== 'peer' && role !== 'orderer' && identities.needsRenewal(certificate, now, share),
  )
  if (due.length === 0) return
  const renewed = due.map((member) => identities.renew(member))
  // The CA is saved first, so that it can revoke the new certificates.
  await organizationFolder.save(identities)
  for (const member of renewed) await organizationFolder.replace(member, identities.name)
}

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
  let founders: Promise<ReadonlySet<string>> | undefined

  const openOrganization = async (
    kind: 'peer' | 'orderer',
    { name, mspId, subjects }: OrganizationConfig | OrdererOrganizationConfig,
    nodes: readonly string[],
  ): Promise<OrganizationIdentities> => {
    let identities: OrganizationIdentities | undefined
    if (files !== undefined && folder !== undefined) {
      const organizationFolder = new files.OrganizationFolder(folder, kind, name)
      const { adoptAuthorities, openExternal } = await import('./external-organization.ts')
      await adoptAuthorities(folder, organizationFolder, { name, mspId }, environment)
      const external = await openExternal(folder, organizationFolder, { name, mspId }, environment)
      if (external !== undefined) {
        organizations.set(name, external)
        return external
      }
      identities = await organizationFolder.load(name, mspId, environment, async () => {
        founders ??= ledgers!.foundingMspIds(folder)
        return (await founders).has(mspId)
      })
      if (identities === undefined) await organizationFolder.checkUnused(name, nodes)
      else await renewUsers(identities, organizationFolder, environment.clock.now(), config.certificates.renewBeforeFraction)
      folders.set(name, organizationFolder)
    }
    if (identities === undefined) {
      const { clock, random, externalKeys } = environment
      const publicKey = externalKeys?.signWithSync && (await externalKeys.generateKey?.(authorityName(name)))
      const sources = { clock, random, externalKeys, deterministic: seed !== undefined }
      identities = new OrganizationIdentities(name, mspId, sources, undefined, { subjects, publicKey })
    }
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
  const hasKeys = ({ hasCaKey, all }: OrganizationIdentities): boolean =>
    hasCaKey || all.some(({ privateKey, isKeyExternal }) => privateKey !== '' || isKeyExternal === true)
  if (![...organizations.values()].some(hasKeys)) {
    const message = `${folder} has the keys of no organization; run this command where they are, or restore organizations/ from a backup`
    throw new NetworkError('NETWORK_DATA_CORRUPT', message, { path: folder })
  }

  return {
    organizations,
    add,
    addOrderers,
    genesis: async (channel, create) =>
      ledgers === undefined || folder === undefined ? create() : ledgers.loadGenesis(folder, channel, create),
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
