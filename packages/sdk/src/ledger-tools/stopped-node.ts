import type { PluginContext } from '@heddle/api'
import type { BlockStoreProvider } from '@heddle/api/block-store'
import { Retrier } from '@heddle/api/internal/concurrency/retrier'
import { suggestion } from '@heddle/api/internal/config/nearest'
import { systemRandom } from '@heddle/api/internal/environment/random'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { InProcessHub } from '@heddle/api/internal/transport/in-process-transport'
import type { Disk } from '@heddle/api/utilities'
import { noMetrics, systemClock } from '@heddle/api/utilities'
import type { LoadedPlugin } from '@heddle/core/internal/compose/plugins/network-plugins'
import type { HostedContext } from '@heddle/core/internal/compose/plugins/plugin-faults'
import { RETRIER } from '@heddle/core/internal/compose/plugins/plugin-faults'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { lockNodeFolder } from '@heddle/core/internal/node/node-folder'
import { InlineSignaturePool } from '@heddle/identity-x509/internal/signature-pool/inline-signature-pool'
import { fileDisk } from '@heddle/storage/internal/disk/file-disk'
import { createLogger } from '../compose/network.ts'
import { loadPlugin } from '../compose/plugins/builtin-plugins.ts'
import { BackupError } from './backup-error.ts'

/** A peer or an orderer of a configuration. */
export interface NodeInConfig {
  readonly name: string
  readonly role: 'peer' | 'orderer'
  readonly mspId: string
}

/** Returns the peers and then the orderers of a configuration. */
export function configuredNodes({ organizations, orderers }: NetworkConfig): readonly NodeInConfig[] {
  return [
    ...organizations.flatMap(({ peers, mspId }) => peers.map((name) => ({ name, mspId, role: 'peer' as const }))),
    ...orderers.flatMap(({ nodes, mspId }) => nodes.map((name) => ({ name, mspId, role: 'orderer' as const }))),
  ]
}

/**
 * Returns the plugin that holds a peer's state.
 *
 * @throws PluginError
 */
export function stateDbOf(config: NetworkConfig, peer: string): Promise<LoadedPlugin<'stateDb'>> {
  return loadPlugin('stateDb', config.stateDbByPeer[peer] ?? config.stateDb, config.base)
}

/** The folder of a node that is not running, and cannot start until this is disposed of. */
export interface StoppedNode extends AsyncDisposable {
  readonly disk: Disk
  /** The context for the node's plugins. It has no identity and reaches no other node. */
  readonly context: PluginContext
  /** Returns the provider of the node's block stores. */
  blockStores(): Promise<BlockStoreProvider>
  /** Closes a store or a provider before the folder is released, in the reverse order of the calls. */
  own<T extends { close(): Promise<void> }>(resource: T): T
}

/**
 * Locks the folder of a node in the configuration's data folder.
 *
 * @throws DiskError DISK_LOCKED if the node is running
 * @throws NodeError NODE_RESTORE_INCOMPLETE
 */
export async function openStoppedNode(config: NetworkConfig, { name, role, mspId }: NodeInConfig): Promise<StoppedNode> {
  const disk = fileDisk(new DataFolder(config.folder!).node(name))
  const identity = new Uint8Array(0)
  const environment = {
    clock: systemClock,
    random: systemRandom(),
    logger: (await createLogger(config)).child({ node: name }),
    metrics: noMetrics,
    disk,
    transport: new InProcessHub().connect({ name, identity }),
  }
  const retrier = new Retrier(environment)
  const context: HostedContext = {
    node: name,
    role,
    mspId,
    identity,
    environment,
    signatures: new InlineSignaturePool(),
    [RETRIER]: retrier,
    ...(config.base !== undefined && { base: config.base }),
  }
  const lock = await lockNodeFolder(disk, name)
  const resources: { close(): Promise<void> }[] = []
  const own: StoppedNode['own'] = (resource) => {
    resources.unshift(resource)
    return resource
  }
  return {
    disk,
    context,
    own,
    blockStores: async () => own(await (await loadPlugin('blockStore', config.blockStore, config.base)).create(context)),
    async [Symbol.asyncDispose]() {
      // A store waits for its calls when it closes, and an outage would keep them pending.
      retrier.stop()
      try {
        for (const resource of resources) await resource.close()
      } finally {
        await lock.release()
      }
    },
  }
}

/**
 * Returns the role, the organization and the folder of a configured node.
 *
 * @throws BackupError
 */
export function locateNode(
  config: NetworkConfig,
  node: string,
  code: 'BACKUP_NOT_POSSIBLE' | 'BACKUP_FOREIGN' | 'RECOVERY_NOT_POSSIBLE',
) {
  const nodes = configuredNodes(config)
  const found = nodes.find(({ name }) => name === node)
  if (found === undefined) {
    const names = nodes.map(({ name }) => name)
    throw new BackupError(code, `${node} is not a peer or an orderer of this configuration${suggestion(node, names)}`, { node })
  }
  if (config.folder === undefined) throw new BackupError('BACKUP_NOT_POSSIBLE', `network ${config.name} has no data folder`)
  return { ...found, dataFolder: config.folder, folder: new DataFolder(config.folder).node(node) }
}
