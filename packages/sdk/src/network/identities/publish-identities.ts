import type { Environment } from '@heddle/api/utilities'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import type { ChannelRegistry } from '../channels/channel-registry.ts'
import type { Topology } from '../hosting/topology.ts'
import type { OrganizationRegistry } from './organization-registry.ts'

export interface PublishDeps {
  readonly config: NetworkConfig
  readonly topology: Topology
  readonly environment: Environment
  readonly organizations: OrganizationRegistry
  readonly channels: ChannelRegistry
}

/** Writes the keys, certificates and genesis blocks that other processes read from the data folder, if this process owns it. */
export async function publishIdentities({ config, topology, environment, organizations, channels }: PublishDeps): Promise<void> {
  const { folder } = config
  const { store, byName } = organizations
  if (!topology.ownsFolder || folder === undefined) return
  for (const identities of byName.values())
    if (!identities.hasCaKey)
      await (await import('../../pki/adopted-nodes.ts')).installAdoptedNodes(folder, identities, config.services)
  if (config.services.length > 0)
    await (await import('../../pki/client-tls.ts')).writeAdministratorTls(folder, config, environment)
  if (!topology.isPrepared) return
  const { writePrepared } = await import('../../pki/prepared-folder.ts')
  const founded = [...channels.records.values()].flatMap(({ name, genesis }) => (genesis === undefined ? [] : { name, genesis }))
  await writePrepared(folder, config, byName.values(), founded, environment, () => store.save())
}
