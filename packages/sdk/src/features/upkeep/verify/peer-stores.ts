// Verifies what a peer keeps beside its blocks and its state. It works on copies, so the peer may be running.

import { copyFile, mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { systemRandom } from '@heddle/api/internal/environment/random'
import { ledgerTransactionId } from '@heddle/api/internal/model/transaction-id'
import { type Block, TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import { durableMarkPath, messageOf } from '@heddle/api/utilities'
import { hasAllWrites } from '@heddle/core/internal/commit/key-history'
import { hashedWriteSets } from '@heddle/core/internal/private-data/block-writes'
import { BlockWrites } from '@heddle/core/internal/private-data/write-set'
import type { BlockIndex } from '@heddle/storage/internal/block-store/block-index'
import { LevelBlockIndex } from '@heddle/storage/internal/block-store/level-index'
import { segmentPath } from '@heddle/storage/internal/block-store/segment'
import { fileDisk } from '@heddle/storage/internal/disk/file-disk'
import { LevelHistory } from '@heddle/storage/internal/history/level-history'
import { PrivateFileStore, privateFileName } from '@heddle/storage/internal/private-data/private-file-store'
import type { ScratchFolder } from '../../../ledger-tools/offline/scratch-folder.ts'
import type { StoredBlock } from '../../../ledger-tools/offline/stored-block.ts'
import type { SnapshotReader } from '../../snapshots/snapshot-reader.ts'
import { checkValuesExist, compareValues, isHashes } from '../scrub/compare-states.ts'
import { damagedStore } from '../scrub/errors.ts'
import { auditBlock } from '../scrub/private-audit.ts'
import type { Difference } from './report.ts'
import { copyDatabase, type StoredState, versionOf } from './stored-state.ts'

/** Returns what is wrong with a store's entries for a block, if anything is. */
type Check = (block: Block, stored: StoredBlock) => Promise<string | undefined> | string | undefined

/** The checks of a peer's other stores. A store that is missing or behind is no difference, because the peer's next start completes it. */
export interface PeerStores {
  /** Checks their entries for a verified block. Each store is reported once. */
  checkBlock(block: Block, stored: StoredBlock): Promise<Difference[]>
  /** Checks the entries that belong to no stored block. */
  checkRest(): Promise<Difference[]>
}

/**
 * Opens copies of the stores in a peer's ledger folder.
 *
 * @param recomputed the stores that verification fills
 * @param stateVersion the `versionOf` the peer's state before `state` was copied
 */
export async function openPeerStores(
  folder: string,
  scratch: ScratchFolder,
  recomputed: { readonly state: StoredState; readonly index: BlockIndex },
  {
    state,
    stateVersion,
    base,
  }: { readonly state: StoredState | undefined; readonly stateVersion: string; readonly base: SnapshotReader | undefined },
): Promise<PeerStores> {
  const [indexPath, history] = [
    await copyDatabase(join(folder, 'blocks-index'), scratch),
    await copyDatabase(join(folder, 'history'), scratch),
  ]
  const index = indexPath === undefined ? undefined : await LevelBlockIndex.open(indexPath)
  if (index !== undefined) scratch.own(index)
  const failing =
    (error: unknown): Check =>
    () =>
      Promise.reject(error)
  const isChanged = async () => (await versionOf(join(folder, 'state'))) !== stateVersion
  const checks = new Map<Difference['what'], Check | undefined>([
    ['index', indexPath === undefined ? undefined : indexCheck(index, recomputed.index)],
    ['history', history === undefined ? undefined : await historyCheck(history, scratch).catch(failing)],
    ['private-data', privateDataCheck(join(folder, 'private'), scratch, state, isChanged)],
  ])
  async function run(block: number, each: Iterable<readonly [Difference['what'], () => Promise<string | undefined>]>) {
    const differences: Difference[] = []
    for (const [what, check] of each) {
      const got = await check().catch((error: { code?: string }) =>
        damagedStore(error) !== undefined || error.code === 'PRIVATE_STORE_CORRUPT' ? messageOf(error) : Promise.reject(error),
      )
      if (got === undefined) continue
      checks.delete(what)
      differences.push({ block, transaction: null, what, expected: 'the entries that follow from the blocks', got })
    }
    return differences
  }
  return {
    checkBlock: (block, stored) =>
      run(
        block.number,
        [...checks].map(([what, check]) => [what, async () => check?.(block, stored)]),
      ),
    checkRest: () =>
      run(base?.info.block ?? 0, [
        ['index', () => checkBaseIds(index, base)],
        ['state', () => checkLocalEntries(state, recomputed.state)],
      ]),
  }
}

async function checkBaseIds(index: BlockIndex | undefined, base: SnapshotReader | undefined): Promise<string | undefined> {
  if (index === undefined || base === undefined || index.prunedBelow < base.info.block) return undefined
  for await (const ids of base.transactionIds())
    if (index.known(ids).size < ids.length) return 'no entry for a transaction ID of the base snapshot'
  return undefined
}

/** Checks what only this peer has: the rows of its query indexes, and its private values. */
async function checkLocalEntries(state: StoredState | undefined, recomputed: StoredState): Promise<undefined> {
  const reader = (await state?.savePoint()) && state!.reader?.()
  if (reader === undefined) return
  for await (const _ of reader.verify?.() ?? []);
  let last: string | undefined
  for await (const { namespace, key } of recomputed.entries()) {
    if (!isHashes(namespace)) continue
    await checkValuesExist(reader, namespace, [key])
    for (let start: string | undefined = namespace === last ? undefined : ''; start !== undefined; ) {
      const end: string | undefined = (await compareValues(reader, namespace, start)).at(-1)
      start = end === undefined ? undefined : `${end}\u0000`
    }
    last = namespace
  }
}

function indexCheck(index: BlockIndex | undefined, recomputed: BlockIndex): Check {
  if (index === undefined) return () => 'an index that cannot be opened'
  return (block, { place, bytes }) => {
    const { number } = block
    if (number >= index.height) return undefined
    const at = index.block(number)
    if (at === undefined || at.length !== bytes!.length || `${segmentPath('', at.segment)} at byte ${at.offset}` !== `/${place}`)
      return 'no or a wrong place for the block'
    if (index.numberOf(block.hash()) !== number) return 'no entry for its hash'
    const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
    for (let i = 0; i < block.data.length; i++) {
      const id = ledgerTransactionId(block.envelope(i))
      const first = id === undefined ? undefined : recomputed.transaction(id)
      if (first?.blockNumber !== number || first.txNumber !== i) continue
      const found = index.known([id!]).size === 1 ? index.transaction(id!) : undefined
      if (found?.blockNumber !== number || found.txNumber !== i || found.code !== (flags[i] ?? TxValidationCode.NOT_VALIDATED))
        return `no or a wrong entry for transaction ${i}`
    }
    return undefined
  }
}

async function historyCheck(path: string, scratch: ScratchFolder): Promise<Check> {
  const history = scratch.own(await LevelHistory.open(path))
  const saved = history.savePoint() ?? -1
  return async (block) =>
    block.number > saved || (await hasAllWrites(history, block)) ? undefined : 'no entry for one of its writes'
}

/** @param isChanged whether the peer has written since its state was copied, and so may have erased values since */
function privateDataCheck(
  folder: string,
  scratch: ScratchFolder,
  state: StoredState | undefined,
  isChanged: () => Promise<boolean>,
): Check {
  const copies = join(scratch.path, 'private')
  let open: { readonly name: string; readonly store: PrivateFileStore } | undefined
  scratch.own({ close: async () => open?.store.close() })
  return async (block) => {
    const sets = hashedWriteSets(block).filter(({ isValid }) => isValid)
    if (sets.length === 0) return undefined
    const name = privateFileName(block.number)
    if (open?.name !== name) {
      await open?.store.close()
      await rm(copies, { recursive: true, force: true })
      await mkdir(copies)
      // The mark comes first, so that it claims no more than the copy has.
      for (const each of [durableMarkPath(name), name])
        await copyFile(join(folder, each), join(copies, each)).catch((error) => error.code === 'ENOENT' || Promise.reject(error))
      open = { name, store: new PrivateFileStore(fileDisk(scratch.path), 'private', systemRandom()) }
    }
    const held = new BlockWrites(await open.store.get(block.number))
    // The comparison of the states reports one that is unreadable.
    const saved = await (async () => state?.savePoint())().catch(() => undefined)
    if (state?.reader === undefined || saved === undefined || saved.blockNumber < block.number) return undefined
    const lost = await auditBlock(state.reader(), saved.blockNumber, block.number, sets, held)
    return lost.length === 0 || (await isChanged()) ? undefined : `no value for ${lost.length} of its private writes`
  }
}
