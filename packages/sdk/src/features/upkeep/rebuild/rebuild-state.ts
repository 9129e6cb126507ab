import { resolve } from 'node:path'
import type { StateDB } from '@heddle/api'
import { suggestion } from '@heddle/api/internal/config/nearest'
import { DataFolder, LEDGERS_FOLDER, ledgerFolder } from '@heddle/api/internal/files/data-folder'
import type { StateDBProvider } from '@heddle/api/state-db'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { fileDisk } from '@heddle/storage/internal/disk/file-disk'
import { levelStateDb } from '@heddle/storage/internal/state-db/level/plugin'
import { ValueCache } from '@heddle/storage/internal/state-db/level/value-cache'
import { CachedStateDB } from '@heddle/storage/internal/state-db/remote/cached-state-db'
import { nodesOnChannel } from '../../../config/channel-nodes.ts'
import { configuredNodes, openStoppedNode, stateDbOf } from '../../../ledger-tools/stopped-node.ts'
import { retainedSnapshot } from '../../snapshots/base.ts'
import { ScrubRecord } from '../scrub/scrub-record.ts'
import { RebuildError } from './errors.ts'
import { type RebuildProgress, type RebuiltChannel, rebuildChannel } from './rebuild-channel.ts'

/** The options of `rebuildState`. */
export interface RebuildOptions {
  /** Default: every channel of the peer. */
  readonly channel?: string | undefined
  /** Goes on if private data is missing. The peer later fetches what other members of each collection have. */
  readonly allowMissingPrivateData?: boolean | undefined
  /** The `private` folder of an earlier ledger of the peer. Missing values are taken from it, if they match the chain and were not purged. */
  readonly privateData?: string | undefined
  readonly onProgress?: (progress: RebuildProgress) => void
  /** Called when the new state of a channel is in use. */
  readonly onRebuilt?: (channel: RebuiltChannel) => void
}

/** The result of `rebuildState`. */
export interface RebuildReport {
  /** The name of the plugin that now holds the state. */
  readonly stateDb: string
  readonly channels: readonly RebuiltChannel[]
}

/**
 * Rebuilds the state of a stopped peer in its configured state database, from its blocks, its private data and its base snapshot.
 * For each channel, the previous state is replaced only after the new one has been read back and verified. A previous state in
 * LevelDB is then deleted; one in the server of another plugin is left alone. It can be interrupted and run again.
 *
 * @throws RebuildError, DiskError DISK_LOCKED if the peer is running, PeerLedgerError, StateError
 */
export async function rebuildState(config: NetworkConfig, node: string, options: RebuildOptions = {}): Promise<RebuildReport> {
  const impossible = (reason: string) => new RebuildError('REBUILD_NOT_POSSIBLE', `cannot rebuild ${node}: ${reason}`, { node })
  const peers = configuredNodes(config).filter(({ role }) => role === 'peer')
  const peer = peers.find(({ name }) => name === node)
  if (peer === undefined) {
    const names = peers.map(({ name }) => name)
    throw impossible(`it is not a peer of the network${suggestion(node, names)}`)
  }
  const plugin = await stateDbOf(config, node)
  if (config.folder === undefined || !plugin.capabilities.durable) throw impossible('its state is in memory')

  const privateData = options.privateData === undefined ? undefined : resolve(options.privateData)
  if (privateData !== undefined && !(await fileDisk(privateData).list('')).some((name) => name.endsWith('.private')))
    throw new RebuildError(
      'REBUILD_SOURCE_MISSING',
      `${privateData} has no private data; name the folder 'private' of a ledger`,
      { node },
    )
  const folder = new DataFolder(config.folder).node(node)
  const channels = (await fileDisk(folder).list(LEDGERS_FOLDER)).filter((name) => name === (options.channel ?? name))
  if (channels.length === 0) {
    const message = `${folder} has no ledger${options.channel === undefined ? '' : ` of channel ${options.channel}`}`
    throw new RebuildError('REBUILD_SOURCE_MISSING', message, { node })
  }
  await using stopped = await openStoppedNode(config, peer)
  const { disk, context } = stopped
  const { environment } = context
  const stores = stopped.own(await plugin.create(context))
  const blockStores = await stopped.blockStores()
  const rebuilt: RebuiltChannel[] = []
  // A server keeps the state of a channel that was joined after the backup from which the folder was restored.
  const mayEmpty = plugin.capabilities.remote === true && options.allowMissingPrivateData === true
  const configured = config.channels.filter(
    ({ name, organizations }) =>
      mayEmpty &&
      name === (options.channel ?? name) &&
      nodesOnChannel(config, name).organizations.some((each) => organizations.includes(each.name) && each.peers.includes(node)),
  )
  for (const channel of new Set([...channels, ...configured.map(({ name }) => name)])) {
    const levelFolder = `${ledgerFolder(channel)}/state`
    const leavesLevel = plugin.name !== levelStateDb.name && (await disk.exists(levelFolder))
    const canStage = stores.openStaging !== undefined
    const previous: StateDBProvider[] = [
      ...(canStage ? [stores] : []),
      ...(leavesLevel ? [await levelStateDb.create(context, {})] : []),
    ]
    const blocks = stopped.own(await blockStores.open(channel))
    const isEmpty = mayEmpty && blocks.height === 0 && (await retainedSnapshot(disk, channel)) === undefined
    let target: StateDB = await (stores.openStaging?.(channel) ?? stores.open(channel))
    if (plugin.capabilities.remote)
      target = new CachedStateDB(target, new ValueCache(config.limits.stateCacheBytes), 0, environment)
    try {
      await target.open?.()
      if ((await target.savePoint()) !== undefined)
        throw impossible(`plugin ${plugin.name} cannot replace a state; empty its store of channel ${channel} first`)
      const { allowMissingPrivateData = false, onProgress = () => {} } = options
      const openers = previous.map((provider) => () => provider.open(channel))
      if (!isEmpty)
        rebuilt.push(
          await rebuildChannel({
            node,
            channel,
            environment,
            blocks,
            target,
            previous: openers,
            allowMissingPrivateData,
            privateData,
            onProgress,
          }),
        )
    } finally {
      await target.close()
    }
    if (!isEmpty) await (await ScrubRecord.open(disk, channel)).noteNewState()
    await stores.promoteStaging?.(channel)
    // No purge would ever reach the private data in it.
    if (leavesLevel) await disk.remove(levelFolder)
    if (!isEmpty) options.onRebuilt?.(rebuilt.at(-1)!)
  }
  return { stateDb: plugin.name, channels: rebuilt }
}
