import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { HeddleError, type IdentityProvider } from '@heddle/api'
import type { TransactionLocation } from '@heddle/api/block-store'
import { inSlices } from '@heddle/api/internal/concurrency/work-slices'
import { systemRandom } from '@heddle/api/internal/environment/random'
import { ledgerTransactionId } from '@heddle/api/internal/model/transaction-id'
import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { historyWrites, keyHistory } from '@heddle/core/internal/flow/commit/key-history'
import { StateWriter } from '@heddle/core/internal/flow/commit/state-writer'
import { restoreState } from '@heddle/core/internal/flow/snapshot/restore-state'
import { replay } from '@heddle/core/internal/flow/validate/replay'
import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { MemoryHistory } from '@heddle/storage/internal/history/memory-history'
import { PrivateFileStore, privateFileName } from '@heddle/storage/internal/private-data/private-file-store'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { openIdentity } from '../compose/plugins/open-identity.ts'
import { VerifyError } from '../ledger-tools/offline/errors.ts'
import { openLedgerWithBase, stateFolderIn } from '../ledger-tools/offline/ledger-folder.ts'
import { hasOtherScheme, isUnreadableMsp, pluginMissing } from '../ledger-tools/offline/other-identity-plugin.ts'
import { blockSummary, codeOf } from './block-view.ts'
import { hex } from './field-views.ts'
import type { InspectedLedger } from './inspected-ledger.ts'

/** A ledger that was read from a folder. */
export interface OfflineLedger extends InspectedLedger {
  /** Why the ledger ends before the last block of the folder, if it does. */
  readonly damage: string | undefined
  /** Whether the ledger seems to need another identity plugin. Views may then call good signatures invalid, or the ledger may end early. */
  readonly needsIdentityPlugin: boolean
}

/**
 * Reads a peer's ledger into memory, from any folder that `verifyFolder` accepts, Fabric's included. The state and the key history are
 * derived from the stored validation codes, from the peer's snapshot on if it lacks the first blocks. Only checksums are verified, and the
 * folder is not changed.
 *
 * @param progress called after each block with the number of blocks so far
 * @param replayed the ID of a transaction to replay. The result then ends with its block, and has the private write sets of a Heddle peer.
 * @param provider that of the network, from `openIdentity`. Default: `x509`.
 * @throws VerifyError if the folder has no readable ledger, several, or that of an orderer, or is damaged before `replayed`
 */
export async function openOfflineLedger(
  folder: string,
  progress?: (blocks: number) => void,
  replayed?: string,
  provider?: IdentityProvider,
): Promise<OfflineLedger> {
  const identityProvider = provider ?? (await openIdentity({})).provider
  const state = new MemoryStateDB()
  const history = new MemoryHistory()
  const writer = new StateWriter(state)
  await state.open()
  const { base, first, blocks } = await openLedgerWithBase(folder)
  let config: InspectedLedger['config'] | undefined = (await base?.check(identityProvider))?.config
  if (base !== undefined) await restoreState(base, state)
  const baseState = base && (await state.snapshot())
  await writer.open()
  // Encoded, because decoded envelopes take ten times the memory.
  const encoded: Uint8Array[] = []
  const numbers = new Map<string, number>()
  const transactions = new Map<string, TransactionLocation>()
  let damage: string | undefined
  let needsIdentityPlugin = false
  for await (const { number, bytes, problem } of blocks) {
    try {
      if (bytes === undefined) throw unreadable(folder, problem ?? 'it is missing')
      const block = Block.decode(bytes)
      if (block.number !== first + encoded.length) throw unreadable(folder, `it has the number ${block.number}`)
      if (problem !== undefined || !block.hasDataHash()) throw unreadable(folder, 'it is damaged; see `heddle verify`')
      if (number > 0 && block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER).length !== block.data.length)
        throw unreadable(folder, "it has no validation codes, like an orderer's blocks; open the ledger of a peer")
      if (number === Math.max(1, first) && config !== undefined)
        needsIdentityPlugin = await hasOtherScheme(block, config, identityProvider)
      const updates = await replay(block, state)
      if (blockSummary(block).isConfig) config = channelConfigFromBlock(block, identityProvider)
      await writer.commit(block, updates)
      history.commit(number, await inSlices(historyWrites(block)))
      for (const txNumber of block.data.keys()) {
        const id = ledgerTransactionId(block.envelope(txNumber))
        if (id !== undefined && !transactions.has(id))
          transactions.set(id, { blockNumber: number, txNumber, code: codeOf(block, txNumber) })
      }
      numbers.set(hex(block.hash()), number)
      encoded.push(bytes)
      progress?.(encoded.length)
      if (replayed !== undefined && transactions.has(replayed)) break
    } catch (error) {
      if (!(error instanceof HeddleError)) throw error
      damage = `block ${first + encoded.length} cannot be read: ${error.message}`
      const isUnknown = error.code === 'CHANNEL_UNKNOWN_CAPABILITY' && error.data.section === 'channel'
      if (isUnknown || isUnreadableMsp(error)) {
        if (config === undefined || replayed !== undefined) throw pluginMissing(damage)
        needsIdentityPlugin = true
      }
      break
    }
  }
  if (config === undefined || (replayed !== undefined && damage !== undefined))
    throw unreadable(folder, damage ?? 'block 0 is not a config block')
  const block = async (number: number) => encoded[number - first] && Block.decode(encoded[number - first]!)
  const stateFolder = replayed === undefined ? undefined : await stateFolderIn(folder)
  return {
    ...(stateFolder && { privateWrites: (number) => readPrivateWrites(join(stateFolder, '../private'), number) }),
    height: first + encoded.length,
    first,
    ...(baseState && { baseState }),
    config,
    identityProvider,
    state,
    damage,
    needsIdentityPlugin,
    block,
    blockByHash: (hash) => block(numbers.get(hex(hash)) ?? -1),
    transaction: async (id) => transactions.get(id),
    history: (namespace, key, options) => keyHistory(history, { get: block }, namespace, key, options),
    changedBefore: async (namespace, key, at) => history.writes(namespace, key, 1, at)[0],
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
