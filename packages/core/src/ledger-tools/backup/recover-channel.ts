import { fileDisk } from '../../adapters/disk/file-disk.ts'
import { X509IdentityProvider } from '../../adapters/identity/x509-identity-provider.ts'
import { InlineSignaturePool } from '../../adapters/signature-pool/inline-signature-pool.ts'
import { lastConfigOf } from '../../channel/block/block-metadata.ts'
import { channelConfigFromBlock } from '../../channel/config/load-config.ts'
import { awaitAll } from '../../concurrency/await-all.ts'
import type { NetworkConfig } from '../../config/definition.ts'
import { suggestion } from '../../config/nearest.ts'
import type { Block } from '../../model/block.ts'
import { nodesOf, qualifiedName } from '../../node/channel-nodes.ts'
import { readRecovery, writeRecovery } from '../../node/orderer/recovery-file.ts'
import { findGenesis } from '../../pki/stored-genesis.ts'
import { DataFolder, LEDGERS_FOLDER } from '../../storage/data-folder.ts'
import type { StoppedNode } from '../stopped-node.ts'
import { openStoppedNode } from '../stopped-node.ts'
import { locateNode } from './contents.ts'
import { BackupError } from './errors.ts'
import { orderingPlugins } from './node-plugins.ts'

/** What a recovery is going to do, as far as the orderers on this machine know the channel. */
export interface RecoveryPlan {
  readonly channel: string
  readonly consensusType: string
  /** The orderers on this machine that recover, with the heights of their chains. */
  readonly orderers: readonly { readonly name: string; readonly height: number }[]
  readonly lost: readonly string[]
  /** The other consenters that are not lost. A plugin with a majority rule needs each to start the same recovery. */
  readonly otherConsenters: readonly string[]
}

/** The options of `recoverChannel`. */
export interface RecoverOptions {
  /** Default: the configured orderers that are not lost and have a folder on this machine. */
  readonly orderers?: readonly string[] | undefined
  /**
   * The orderers and peers that are permanently lost. `@MSPID` stands for all nodes of an organization. Undefined cancels a recovery that has
   * not completed.
   */
  readonly lost: readonly string[] | undefined
  /** Called before anything is written. It throws to abort. */
  readonly confirm: (plan: RecoveryPlan) => Promise<void>
}

/**
 * Makes stopped orderers continue a channel from the longest remaining chain when they start; see `Recovery`. It needs no key, and changes
 * no block and no log.
 *
 * @throws BackupError RECOVERY_NOT_POSSIBLE, DiskError DISK_LOCKED if one of the orderers is running
 */
export async function recoverChannel(config: NetworkConfig, channel: string, options: RecoverOptions): Promise<RecoveryPlan> {
  const { lost = [] } = options
  const impossible = (reason: string) => new BackupError('RECOVERY_NOT_POSSIBLE', reason, { channel })
  const configured = config.orderers.flatMap(({ nodes }) => nodes)
  const isLost = (name: string, mspId = config.orderers.find(({ nodes }) => nodes.includes(name))?.mspId): boolean =>
    lost.includes(name) || lost.includes(`@${mspId}`)
  const present = config.folder === undefined ? [] : await fileDisk(new DataFolder(config.folder).nodes).list('')
  const names = [...new Set(options.orderers ?? configured.filter((name) => present.includes(name) && !isLost(name)))]
  if (names.length === 0) throw impossible('no remaining orderer has its folder on this machine')
  for (const name of names) {
    if (!configured.includes(name))
      throw impossible(`${name} is not an orderer of this configuration${suggestion(name, configured)}`)
    if (isLost(name)) throw impossible(`${name} cannot both recover and be lost`)
  }
  const stopped: StoppedNode[] = []
  try {
    const orderers = []
    for (const name of names) {
      const node = await openStoppedNode(config, locateNode(config, name, 'RECOVERY_NOT_POSSIBLE'))
      stopped.push(node)
      orderers.push({ name, disk: node.disk, ...(await readChainEnd(node, channel)) })
    }
    const block = orderers.toSorted((a, b) => b.height - a.height)[0]!.configBlock ?? (await findGenesis(config.folder!, channel))
    if (block === undefined) throw impossible(`this machine has no block of channel ${channel}`)
    const channelConfig = channelConfigFromBlock(block, new X509IdentityProvider(new InlineSignaturePool()))
    const { consensusType } = channelConfig.ordering
    const plugin = (await orderingPlugins(config)).get(consensusType)
    if (plugin?.capabilities.externalLog === true)
      throw impossible(`the orderers of ${channel} recover from the log of ${plugin.name} by themselves`)
    const nodes = nodesOf(channelConfig)
    const known = new Set([
      ...nodes.flatMap(({ name, mspId }) => [name, `@${mspId}`]),
      ...configured,
      ...config.organizations.flatMap(({ peers }) => peers),
    ])
    // An orderer appends MSP IDs to a name that two organizations use.
    for (const name of lost)
      if (!known.has(name) && !nodes.some((node) => name.startsWith(qualifiedName(node))))
        throw impossible(`${name} is not a node of ${channel}${suggestion(name, [...known])}`)
    const plan = {
      channel,
      consensusType,
      orderers: orderers.map(({ name, height }) => ({ name, height })),
      lost,
      otherConsenters: nodes.flatMap(({ name, mspId, isConsenter }) =>
        isConsenter && !names.includes(name) && !isLost(name, mspId) ? name : [],
      ),
    }
    await options.confirm(plan)
    for (const { disk } of orderers) {
      const { isRestored = false } = (await readRecovery(disk, channel)) ?? {}
      await writeRecovery(disk, channel, { isRestored, lost: options.lost })
    }
    return plan
  } finally {
    await awaitAll(stopped.map(async (node) => node[Symbol.asyncDispose]()))
  }
}

async function readChainEnd(
  node: StoppedNode,
  channel: string,
): Promise<{ readonly height: number; readonly configBlock?: Block | undefined }> {
  // Opening the store would create the ledger of a mistyped channel.
  if (!(await node.disk.list(LEDGERS_FOLDER)).includes(channel)) return { height: 0 }
  const store = node.own(await (await node.blockStores()).open(channel))
  const last = await store.get(store.height - 1)
  return { height: store.height, configBlock: last && (await store.get(lastConfigOf(last))) }
}
