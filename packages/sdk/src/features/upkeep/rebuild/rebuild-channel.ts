import { basename, dirname } from 'node:path'
import type { StateDB } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'
import { ledgerFolder } from '@heddle/api/internal/files/data-folder'
import { hashedKey, hashedNamespace, splitPrivateNamespace } from '@heddle/api/internal/model/namespace'
import { sha256 } from '@heddle/api/model'
import type { Environment } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import { PeerLedger } from '@heddle/core/internal/commit/peer-ledger'
import { fileDisk } from '@heddle/storage/internal/disk/file-disk'
import { PrivateFileStore } from '@heddle/storage/internal/private-data/private-file-store'
import { asBase, retainedSnapshot } from '../../snapshots/base.ts'
import { auditedState } from './audited-state.ts'
import { RebuildError } from './errors.ts'

/** How far the rebuild of a channel is: the blocks that are replayed, or the keys that are read back. */
export type RebuildProgress = { readonly channel: string } & (
  | { readonly stage: 'replaying'; readonly blocks: number; readonly height: number }
  | { readonly stage: 'verifying'; readonly keys: number }
)

/** The rebuilt state of one channel. */
export interface RebuiltChannel {
  readonly channel: string
  readonly height: number
  /** The number of entries, including the peer's own bookkeeping. */
  readonly keys: number
  /** The number of write sets that were taken from `privateData`, if that was given. */
  readonly restored?: number
}

export interface ChannelRebuildDeps {
  readonly node: string
  readonly channel: string
  readonly environment: Environment
  readonly blocks: BlockStore
  /** The new state, which is empty. */
  readonly target: StateDB
  /** Each opens a store that may hold the previous state. */
  readonly previous: readonly (() => Promise<StateDB>)[]
  readonly allowMissingPrivateData: boolean
  /** Another folder of private data, from which missing values are taken. */
  readonly privateData: string | undefined
  readonly onProgress: (progress: RebuildProgress) => void
}

/**
 * Builds the state of a channel as a starting peer would, and verifies it.
 *
 * @throws RebuildError, PeerLedgerError, SnapshotError, StateError
 */
export async function rebuildChannel(deps: ChannelRebuildDeps): Promise<RebuiltChannel> {
  const { node, channel, blocks, onProgress } = deps
  const { disk, random, clock, logger } = deps.environment
  const label = `channel ${channel} of ${node}`
  const lacks = (what: string) => new RebuildError('REBUILD_SOURCE_MISSING', `${label}: ${what}`, { node, channel })
  const lacksPrivateData = (what: string) =>
    lacks(`${what}; restore it, or use --allow-missing-private-data to fetch what other peers have`)
  const base = await retainedSnapshot(disk, channel)
  if (blocks.height === 0 && base === undefined)
    throw lacks('there are no blocks; --allow-missing-private-data empties its state in a server, so that the peer fetches them')

  const { state, audit } = auditedState(deps.target)
  const commit: StateDB['commit'] = async (writes, savePoint) => {
    await state.commit(writes, savePoint)
    onProgress({ channel, stage: 'replaying', blocks: savePoint.blockNumber + 1, height: blocks.height })
  }
  const privateFolder = `${ledgerFolder(channel)}/private`
  const hasPrivateFolder = deps.privateData !== undefined || (await disk.exists(privateFolder))
  const privateStore = new PrivateFileStore(disk, privateFolder, random)
  let restored: number | undefined
  try {
    const ledger = await PeerLedger.open({
      channel,
      node,
      blocks,
      base: base && asBase(base, blocks),
      state: { ...state, commit },
      privateStore,
      clock,
      logger,
    })
    try {
      if (deps.privateData !== undefined)
        restored = await fillGaps(
          ledger.privateData,
          new PrivateFileStore(fileDisk(dirname(deps.privateData)), basename(deps.privateData), random),
        )
    } finally {
      await ledger.privateData.stop()
    }
    if (!deps.allowMissingPrivateData && !hasPrivateFolder && (await ledger.privateData.incompleteCollections()).length > 0)
      throw lacksPrivateData(`the folder ${disk.realPath(privateFolder)} is missing`)
  } finally {
    await privateStore.close()
  }

  const keys = await audit((count) => onProgress({ channel, stage: 'verifying', keys: count }))
  if (keys === undefined || (await state.savePoint())?.blockNumber !== blocks.height - 1)
    throw new RebuildError('REBUILD_NOT_VERIFIED', `${label}: the new state differs from what was written to it`, {
      node,
      channel,
    })
  for (const open of deps.allowMissingPrivateData ? [] : deps.previous) {
    const lost = await lostPrivateData(open, state).catch((error) =>
      // A damaged state is a common reason to rebuild.
      logger.warn(
        { channel, reason: messageOf(error) },
        'the previous state cannot be read, so its private data is not compared',
      ),
    )
    if (lost) throw lacksPrivateData(`the previous state has values of ${lost} that ${disk.realPath(privateFolder)} lacks`)
  }
  return { channel, height: blocks.height, keys, ...(restored !== undefined && { restored }) }
}

/** Takes missing write sets from a store as if another peer had sent them, closes it, and returns their number. */
async function fillGaps(ledger: PeerLedger['privateData'], source: PrivateFileStore): Promise<number> {
  const gaps = new Set<number>()
  for (const { namespace, collection } of await ledger.incompleteCollections())
    for await (const { blockNumber } of ledger.missing(namespace, collection)) gaps.add(blockNumber)
  let restored = 0
  try {
    for (const blockNumber of gaps) {
      const sets = await source.get(blockNumber)
      restored += (await ledger.restore(sets.map((set) => ({ ...set, blockNumber })))).restored
    }
  } finally {
    await source.close()
  }
  return restored
}

/** Names a collection of which the previous state has a current value that the new one lacks. */
async function lostPrivateData(open: () => Promise<StateDB>, rebuilt: StateDB): Promise<string | undefined> {
  const previous = await open()
  try {
    for await (const { namespace, key, value } of previous.entries()) {
      const owner = splitPrivateNamespace(namespace)
      if (owner === undefined || (await rebuilt.get(namespace, key)) !== undefined) continue
      const hash = await rebuilt.get(hashedNamespace(owner.chaincode, owner.collection), hashedKey(key))
      if (hash !== undefined && Buffer.compare(hash.value, sha256(value)) === 0)
        return `collection ${owner.collection} of ${owner.chaincode}`
    }
    return undefined
  } finally {
    await previous.close()
  }
}
