import type { PluginContext } from '@heddle/api'
import type { RegistryEntry } from '@heddle/api/certificate-authority'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import type { Environment } from '@heddle/api/utilities'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { loadPlugin } from '../../compose/plugins/builtin-plugins.ts'
import type { OrganizationIdentities } from '../../pki/identities.ts'

/**
 * Returns the certificates that an organization's CA service has issued, from the service's directory in the data folder. The service may be
 * running, stopped, or no longer configured.
 *
 * @throws PluginError; what the plugin throws if the service's registry is unreadable
 */
export async function readServiceRegistry(
  { folder = '', authorities, certificateAuthority, base, name: node }: NetworkConfig,
  environment: Environment,
  { name: organization, authority }: OrganizationIdentities,
): Promise<readonly RegistryEntry[]> {
  // An in-memory network does not load the file system modules.
  const [{ fileDisk }, { pathsIn }] = await Promise.all([
    import('@heddle/storage/internal/disk/file-disk'),
    import('../../pki/existing-material.ts'),
  ])
  const name = authorities.find((each) => each.organization === organization)?.name ?? `ca.${organization.toLowerCase()}`
  const path = new DataFolder(folder).node(name)
  if ((await pathsIn(path)).length === 0) return []
  const plugin = await loadPlugin('certificateAuthority', certificateAuthority, base)
  // Offline commands have no signature pool, and reading a registry needs none.
  const service = await plugin.create({ node, mspId: '', identity: new Uint8Array(0), environment, base } as PluginContext)
  return (await service.issued?.(fileDisk(path), authority.certificate)) ?? []
}
