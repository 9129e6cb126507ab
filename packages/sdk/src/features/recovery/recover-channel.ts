import type { BlockStore, BlockStoreProvider } from '@heddle/api/block-store'
import { suggestion } from '@heddle/api/internal/config/nearest'
import { DataFolder, LEDGERS_FOLDER, ledgerFolder } from '@heddle/api/internal/files/data-folder'
import { parsePeerAt } from '@heddle/api/internal/model/address'
import type { Block } from '@heddle/api/ledger'
import type { Disk } from '@heddle/api/utilities'
import { lastConfigOf } from '@heddle/core/internal/channel/block/block-metadata'
import { withListsFromChain } from '@heddle/core/internal/channel/config/earlier-lists'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { awaitAll } from '@heddle/core/internal/concurrency/await-all'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { fileDisk } from '@heddle/storage/internal/disk/file-disk'
import { checkOptions } from '../../admin/check-options.ts'
import { openIdentity } from '../../compose/plugins/open-identity.ts'
import { fabricSettings } from '../../config/shared-channel.ts'
import { commonNameOf, nodesOf, qualifiedName } from '../../directory/channel-nodes.ts'
import { BackupError } from '../../ledger-tools/backup-error.ts'
import { orderingPlugins } from '../../ledger-tools/node-plugins.ts'
import type { SetAside } from '../../ledger-tools/set-aside.ts'
import { copySetAside, listSetAside } from '../../ledger-tools/set-aside.ts'
import type { StoppedNode } from '../../ledger-tools/stopped-node.ts'
import { locateNode, openStoppedNode } from '../../ledger-tools/stopped-node.ts'
import { readMspFolder } from '../../pki/msp-folder.ts'
import { findGenesis } from '../../pki/stored-genesis.ts'
import { foundOn } from './found-on.ts'
import { clearRecovery, readRecovery, unmarkFounded, writeRecovery } from './recovery-file.ts'

/** What a recovery is going to do, as far as the orderers on this machine know the channel. */
export interface RecoveryPlan {
  readonly channel: string
  readonly consensusType: string
  /** The orderers on this machine that recover, with the heights of their chains and the blocks that they give up. */
  readonly orderers: readonly { readonly name: string; readonly height: number; readonly setAside?: SetAside }[]
  readonly lost: readonly string[]
  /** The other consenters that are not lost. A plugin with a majority rule needs each to start the same recovery. */
  readonly otherConsenters: readonly string[]
  /** Set if there is nothing to recover: the orderers have no blocks, and the operator says that no peer has any. */
  readonly isNew?: true
}

/** The options of `recoverChannel`. */
export interface RecoverOptions {
  /** Default: the configured orderers that are not lost and have a folder on this machine. */
  readonly orderers?: readonly string[] | undefined
  /** The orderers and peers that are permanently lost, or `[]`. `@MSPID` stands for all nodes of an organization. Required without `cancel`. */
  readonly lost?: readonly string[] | undefined
  /** Withdraws a recovery that has not completed. */
  readonly cancel?: boolean | undefined
  /** The number of the first block that the orderers give up, because their chain contradicts the one that is to continue. */
  readonly setAside?: number | undefined
  /**
   * The greatest height of any peer. Ordering does not resume below it. Once the orderers have reached it, they no longer wait for peers
   * that are silent, or that claim more without proof. A channel that is shared with Fabric needs it. For orderers without blocks, 1 says
   * that the channel is new, and they may then be running.
   */
  readonly peerHeight?: number | undefined
  /** Called before anything is written. It throws or returns false to abort. */
  readonly confirm?: (plan: RecoveryPlan) => unknown
}

/**
 * Makes stopped orderers continue a channel from the longest remaining chain when they start; see `Recovery`. It needs no key, and deletes
 * nothing: with `setAside`, blocks move to another folder.
 *
 * @throws BackupError RECOVERY_NOT_POSSIBLE, DiskError DISK_LOCKED if one of the orderers is running
 */
export async function recoverChannel(config: NetworkConfig, channel: string, options: RecoverOptions): Promise<RecoveryPlan> {
  checkOptions(options, ['orderers', 'lost', 'cancel', 'setAside', 'peerHeight', 'confirm'])
  const { setAside: from, peerHeight } = options
  const impossible = (reason: string) => new BackupError('RECOVERY_NOT_POSSIBLE', reason, { channel })
  if (options.cancel === true ? options.lost !== undefined : !Array.isArray(options.lost))
    throw impossible('pass either `lost`, which may be an empty list, or `cancel: true`')
  const confirm = async (plan: RecoveryPlan): Promise<void> => {
    if ((await options.confirm?.(plan)) === false) throw impossible('the recovery was not confirmed, so nothing was written')
  }
  const configured = config.orderers.flatMap(({ nodes }) => nodes)
  const localName = await localNames(config, configured)
  const lost = options.lost?.map(localName) ?? []
  const isLost = (name: string, mspId = config.orderers.find(({ nodes }) => nodes.includes(name))?.mspId): boolean =>
    lost.includes(localName(name)) || lost.includes(`@${mspId}`)
  const present = config.folder === undefined ? [] : await fileDisk(new DataFolder(config.folder).nodes).list('')
  const names = [
    ...new Set(options.orderers?.map(localName) ?? configured.filter((name) => present.includes(name) && !isLost(name))),
  ]
  if (names.length === 0) throw impossible('no remaining orderer has its folder on this machine')
  for (const name of names) {
    if (!configured.includes(name))
      throw impossible(`${name} is not an orderer of this configuration${suggestion(name, configured)}`)
    if (isLost(name)) throw impossible(`${name} cannot both recover and be lost`)
  }
  if (from !== undefined && !(Number.isSafeInteger(from) && from > 0 && options.lost !== undefined))
    throw impossible('the first block to set aside must have a number of 1 or more, and the recovery cannot be canceled with it')
  if (from !== undefined && options.orderers === undefined && names.length > 1)
    throw impossible(`name the orderers that give up their blocks with --node; this machine has ${names.join(', ')}`)
  if (peerHeight !== undefined && !(Number.isSafeInteger(peerHeight) && peerHeight > 0))
    throw impossible('the height of the peers counts the genesis block, so it must be a whole number of 1 or more')
  const genesis = await findGenesis(config.folder!, channel)
  using identity = await openIdentity(config)
  const configOf = (block: Block) => channelConfigFromBlock(block, identity.provider)
  const isEmpty = await Promise.all(names.map((name) => startsEmpty(config, name, channel)))
  if (peerHeight === 1 && options.lost?.length === 0 && from === undefined && genesis !== undefined && !isEmpty.includes(false)) {
    const { consensusType } = configOf(genesis).ordering
    const orderers = names.map((name) => ({ name, height: 1 }))
    const plan = { channel, consensusType, orderers, lost, otherConsenters: [], isNew: true } as const
    await confirm(plan)
    await foundOn(config.folder!, names, channel)
    return plan
  }
  const stopped: StoppedNode[] = []
  try {
    const orderers = []
    for (const name of names) {
      const node = await openStoppedNode(config, locateNode(config, name, 'RECOVERY_NOT_POSSIBLE'))
      stopped.push(node)
      const stores = await node.blockStores()
      if (from !== undefined && stores.truncate === undefined) throw impossible(`the block store of ${name} cannot remove blocks`)
      const read = <T>(use: (store: BlockStore) => Promise<T>) => withStore(node.disk, stores, channel, use)
      const end = await read(async (store) => ({
        height: store.height,
        configBlock: await configBlockBefore(store, Math.min(store.height, from ?? store.height)),
        ...(from !== undefined && from < store.height && { setAside: await listSetAside(node.disk, store, channel, from) }),
      }))
      orderers.push({ name, disk: node.disk, stores, read, height: 0, ...end })
    }
    const longest = orderers.toSorted((a, b) => b.height - a.height)[0]!
    const block = longest.configBlock ?? genesis
    if (block === undefined) throw impossible(`this machine has no block of channel ${channel}`)
    const channelConfig = configOf(block)
    const { consensusType } = channelConfig.ordering
    const plugin = (await orderingPlugins(config)).get(consensusType)
    // An orderer that only follows the channel, or has no block from the log yet, may still need to give up a node.
    if (plugin?.capabilities.externalLog === true && from === undefined && options.lost?.length === 0)
      throw impossible(
        `the orderers of ${channel} recover from the log of ${plugin.name} by themselves; if that log is lost, replace it as the plugin's documentation says`,
      )
    const isShared = fabricSettings(config, channel, genesis) !== undefined
    if (isShared && options.lost !== undefined && peerHeight === undefined)
      throw impossible(
        `orderers cannot ask Fabric's peers for later blocks; run \`peer channel getinfo\` on every peer of ${channel}, and give the greatest height with --peer-height`,
      )
    const withLists = (store: BlockStore) =>
      withListsFromChain(channelConfig, { height: () => block.number + 1, block: async (number) => store.get(number) })
    const nodes = nodesOf((await longest.read(withLists)) ?? channelConfig)
    const known = new Set([
      ...nodes.flatMap(({ name, mspId }) => [name, `@${mspId}`]),
      ...configured,
      ...config.organizations.flatMap(({ peers }) => peers),
    ])
    // An orderer appends MSP IDs to a name that two organizations use, and knows some peers only by their addresses.
    for (const name of lost)
      if (!known.has(name) && parsePeerAt(name) === undefined && !nodes.some((node) => name.startsWith(qualifiedName(node))))
        throw impossible(`${name} is not a node of ${channel}${suggestion(name, [...known])}`)
    const plan = {
      channel,
      consensusType,
      orderers: orderers.map(({ name, height, setAside }) => ({ name, height, ...(setAside && { setAside }) })),
      lost,
      otherConsenters: nodes.flatMap(({ name, mspId, isConsenter }) =>
        isConsenter && !names.includes(localName(name)) && !isLost(name, mspId) ? name : [],
      ),
    }
    await confirm(plan)
    for (const { disk, stores, read, setAside } of orderers) {
      const { isRestored: wasRestored = false, wasEmpty = false, copiedHeight } = (await readRecovery(disk, channel)) ?? {}
      // The plugin's own log may have the blocks that are set aside, and must be discarded as after a restore.
      const isRestored = from !== undefined || wasRestored
      if (setAside !== undefined) await read((store) => copySetAside(disk, store, channel, from!, setAside))
      await unmarkFounded(disk, channel)
      if (isRestored || wasEmpty || copiedHeight !== undefined || options.lost !== undefined)
        await writeRecovery(disk, channel, {
          isRestored,
          wasEmpty,
          copiedHeight,
          lost: options.lost && lost,
          peerHeight: options.lost && peerHeight,
        })
      else await clearRecovery(disk, channel)
      if (setAside !== undefined) await stores.truncate!(channel, from!)
    }
    return plan
  } finally {
    await awaitAll(stopped.map(async (node) => node[Symbol.asyncDispose]()))
  }
}

/** Returns whether an orderer has no ledger of a channel, or has started without one and is not recovering otherwise. */
async function startsEmpty({ folder }: NetworkConfig, orderer: string, channel: string): Promise<boolean> {
  const disk = fileDisk(new DataFolder(folder!).node(orderer))
  const record = await readRecovery(disk, channel)
  if (record === undefined) return !(await disk.exists(ledgerFolder(channel)))
  return !record.isRestored && record.lost === undefined && record.copiedHeight === undefined
}

/** A channel that does not list an orderer calls it by its common name, and so does the advice of `heddle status`. */
async function localNames({ folder = '' }: NetworkConfig, orderers: readonly string[]): Promise<(name: string) => string> {
  const msps = await Promise.all(
    orderers.map((name) => readMspFolder(new DataFolder(folder).msp(name), '').catch(() => undefined)),
  )
  const commonNames = msps.map((msp) => commonNameOf(msp?.certificate ?? ''))
  return (name) => (orderers.includes(name) ? name : (orderers[commonNames.indexOf(name)] ?? name))
}

/** Returns undefined if the node has no ledger of the channel. */
async function withStore<T>(
  disk: Disk,
  stores: BlockStoreProvider,
  channel: string,
  use: (store: BlockStore) => Promise<T>,
): Promise<T | undefined> {
  // Opening the store would create the ledger of a mistyped channel.
  if (!(await disk.list(LEDGERS_FOLDER)).includes(channel)) return undefined
  const store = await stores.open(channel)
  try {
    return await use(store)
  } finally {
    await store.close()
  }
}

async function configBlockBefore(store: BlockStore, height: number): Promise<Block | undefined> {
  const last = await store.get(height - 1)
  return last && store.get(lastConfigOf(last))
}
