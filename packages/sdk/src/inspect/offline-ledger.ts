import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { HeddleError, type IdentityProvider } from '@heddle/api'
import { inSlices } from '@heddle/api/internal/concurrency/work-slices'
import { systemRandom } from '@heddle/api/internal/environment/random'
import { ledgerTransactionId } from '@heddle/api/internal/model/transaction-id'
import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import { silentLogger } from '@heddle/api/utilities'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { historyWrites, keyHistory } from '@heddle/core/internal/commit/key-history'
import { StateWriter } from '@heddle/core/internal/commit/state-writer'
import { completeState } from '@heddle/core/internal/private-data/complete-reads'
import { replay } from '@heddle/core/internal/validate/replay'
import { fileDisk } from '@heddle/storage/internal/disk/file-disk'
import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { openHistory } from '@heddle/storage/internal/history/open-history'
import { PrivateFileStore, privateFileName } from '@heddle/storage/internal/private-data/private-file-store'
import { openIdentity } from '../compose/plugins/open-identity.ts'
import { restoreState } from '../features/snapshots/restore-state.ts'
import { VerifyError } from '../ledger-tools/offline/errors.ts'
import { openLedgerWithBase, stateFolderIn } from '../ledger-tools/offline/ledger-folder.ts'
import { hasOtherScheme, isUnreadableMsp, pluginMissing } from '../ledger-tools/offline/other-identity-plugin.ts'
import { ScratchFolder } from '../ledger-tools/offline/scratch-folder.ts'
import { blockSummary, codeOf } from './block-view.ts'
import type { InspectedLedger } from './inspected-ledger.ts'

const BATCH_BYTES = 2 << 20

/** A ledger that was read from a folder. Its temporary files are removed when it is disposed, or when the process exits. */
export interface OfflineLedger extends InspectedLedger, AsyncDisposable {
  /** Why the ledger ends before the last block of the folder, if it does. */
  readonly damage: string | undefined
  /** Whether the ledger seems to need another identity plugin. Views may then call good signatures invalid, or the ledger may end early. */
  readonly needsIdentityPlugin: boolean
}

/**
 * Copies a peer's ledger into the system's temporary folder, from any folder that `verifyFolder` accepts, Fabric's included. The state and the key history are
 * derived from the stored validation codes, from the peer's snapshot on if it lacks the first blocks. Only checksums are verified, and the
 * folder is not changed.
 *
 * @param progress called after each block with the number of blocks so far, and their share of the ledger from 0 to 1
 * @param replayed the ID of a transaction to replay. The result then ends with its block, and has the private write sets of a Heddle peer.
 * @param provider that of the network, from `openIdentity`. Default: `x509`.
 * @throws VerifyError if the folder has no readable ledger, several, or that of an orderer, or is damaged before `replayed`
 */
export async function openOfflineLedger(
  folder: string,
  progress?: (blocks: number, share: number) => void,
  replayed?: string,
  provider?: IdentityProvider,
): Promise<OfflineLedger> {
  const identityProvider = provider ?? (await openIdentity({})).provider
  const scratch = await ScratchFolder.create()
  const dispose = () => scratch[Symbol.asyncDispose]()
  try {
    return { ...(await copyLedger(folder, scratch, identityProvider, progress, replayed)), [Symbol.asyncDispose]: dispose }
  } catch (error) {
    await dispose()
    throw error
  }
}

async function copyLedger(
  folder: string,
  scratch: ScratchFolder,
  identityProvider: IdentityProvider,
  progress: ((blocks: number, share: number) => void) | undefined,
  replayed: string | undefined,
): Promise<Omit<OfflineLedger, typeof Symbol.asyncDispose>> {
  const { BlockFileStore } = await import('@heddle/storage/internal/block-store/block-file-store')
  const disk = fileDisk(scratch.path)
  const copy = scratch.own(await BlockFileStore.open({ disk, folder: 'blocks', random: systemRandom(), logger: silentLogger }))
  const history = scratch.own(await openHistory(disk, 'copy'))
  const state = await scratch.openState()
  const writer = new StateWriter(state)
  const { base, first, blocks } = await openLedgerWithBase(folder)
  let config: InspectedLedger['config'] | undefined = (await base?.check(identityProvider))?.config
  if (base !== undefined) {
    await restoreState(base, state)
    await copy.startAt({ first, previousHash: Buffer.from(base.info.blockHash, 'hex') }, async function* () {})
  }
  const baseState = base && (await state.snapshot())
  await writer.open()
  let height = first
  let lastHash = copy.lastHash
  /** The blocks that are not copied yet, and their bytes. They share a sync. */
  const batch: Block[] = []
  let batchBytes = 0
  let damage: string | undefined
  let needsIdentityPlugin = false
  for await (const { number, bytes, problem, share = 0 } of blocks) {
    try {
      if (bytes === undefined) throw unreadable(folder, problem ?? 'it is missing')
      const block = Block.decode(bytes)
      if (block.number !== height) throw unreadable(folder, `it has the number ${block.number}`)
      const isLinked = lastHash === undefined || Buffer.compare(lastHash, block.header.previousHash) === 0
      if (problem !== undefined || !isLinked || !block.hasDataHash())
        throw unreadable(folder, 'it is damaged; see `heddle verify`')
      if (number > 0 && block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER).length !== block.data.length)
        throw unreadable(folder, "it has no validation codes, like an orderer's blocks; open the ledger of a peer")
      if (number === Math.max(1, first) && config !== undefined)
        needsIdentityPlugin = await hasOtherScheme(block, config, identityProvider)
      const updates = await replay(block, state)
      if (blockSummary(block).isConfig) config = channelConfigFromBlock(block, identityProvider)
      await writer.commit(block, updates)
      await history.commit(number, await inSlices(historyWrites(block)))
      batch.push(block)
      batchBytes += bytes.length
      lastHash = block.hash()
      height++
      progress?.(height - first, share)
      if (replayed !== undefined && block.data.some((_, i) => ledgerTransactionId(block.envelope(i)) === replayed)) break
    } catch (error) {
      if (!(error instanceof HeddleError)) throw error
      damage = `block ${height} cannot be read: ${error.message}`
      const isUnknown = error.code === 'CHANNEL_UNKNOWN_CAPABILITY' && error.data.section === 'channel'
      if (isUnknown || isUnreadableMsp(error)) {
        if (config === undefined || replayed !== undefined) throw pluginMissing(damage)
        needsIdentityPlugin = true
      }
      break
    }
    if (batchBytes < BATCH_BYTES) continue
    await copy.appendAll(batch.splice(0))
    batchBytes = 0
  }
  await copy.appendAll(batch)
  if (config === undefined || (replayed !== undefined && damage !== undefined))
    throw unreadable(folder, damage ?? 'block 0 is not a config block')
  const stateFolder = replayed === undefined ? undefined : await stateFolderIn(folder)
  return {
    ...(stateFolder && { privateWrites: (number) => readPrivateWrites(join(stateFolder, '../private'), number) }),
    height,
    first,
    ...(baseState && { baseState }),
    config,
    identityProvider,
    state: completeState(state),
    damage,
    needsIdentityPlugin,
    block: (number) => copy.get(number),
    blockByHash: (hash) => copy.byHash(hash),
    async transaction(id) {
      const at = await copy.transaction(id)
      // A genesis block may have no validation codes.
      return at?.blockNumber === 0 ? { ...at, code: codeOf((await copy.get(0))!, at.txNumber) } : at
    },
    history: (namespace, key, options) => keyHistory(history, copy, namespace, key, options),
    changedBefore: async (namespace, key, at) => (await history.writes(namespace, key, 1, at))[0],
  }
}

/** Reads a copy of the file, because the store repairs what it opens and the peer may be running. */
async function readPrivateWrites(folder: string, blockNumber: number): Promise<readonly BlockWriteSet[]> {
  const name = privateFileName(blockNumber)
  if (!existsSync(join(folder, name))) return []
  const disk = memoryDisk()
  const copy = await disk.open(`private/${name}`, { create: true })
  await copy.append([await readFile(join(folder, name))])
  await copy.close()
  return new PrivateFileStore(disk, 'private', systemRandom()).get(blockNumber)
}

function unreadable(folder: string, reason: string): VerifyError {
  return new VerifyError('VERIFY_NO_LEDGER', reason, { folder })
}
