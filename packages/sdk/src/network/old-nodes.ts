import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { refuseOldFolder } from '@heddle/api/internal/files/old-folder'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { ordererNames } from '../compose/plugins/ordering-setup.ts'

/**
 * Refuses a data folder with a node of release 0.2. Each node checks its own folder when it starts, but by then the network has
 * written to the data folder.
 *
 * @param isUsed selects the nodes to check
 * @throws NetworkError NETWORK_DATA_TOO_OLD, DiskError
 */
export async function refuseOldNodes(config: NetworkConfig, isUsed: (node: string) => boolean): Promise<void> {
  if (config.folder === undefined) return
  const { fileDisk } = await import('@heddle/storage/internal/disk/file-disk')
  for (const node of [...ordererNames(config), ...config.organizations.flatMap(({ peers }) => peers)])
    if (isUsed(node)) await refuseOldFolder(fileDisk(new DataFolder(config.folder).node(node)))
}
