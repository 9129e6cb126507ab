import type { BlockStore } from '@heddle/api/block-store'
import { ledgerTransactionId } from '@heddle/api/internal/model/transaction-id'
import { type Block, TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import { storeDamaged } from './errors.ts'

/**
 * Checks that the lookups of a block store find an intact block and its transactions. A damaged entry hides the right one, so nothing else
 * needs to be read.
 *
 * @throws ScrubError SCRUB_STORE_DAMAGED
 */
export async function checkIndex(blocks: BlockStore, block: Block): Promise<void> {
  const { number } = block
  const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
  const ids = block.data.map((_, i) => ledgerTransactionId(block.envelope(i)))
  const known = await blocks.knownTransactions(ids.filter((id) => id !== undefined))
  if ((await blocks.byHash(block.hash()))?.number !== number) throw storeDamaged('index', `it lacks the hash of block ${number}`)
  for (const [txNumber, id] of ids.entries()) {
    if (id === undefined) continue
    const at = await blocks.transaction(id)
    const code = flags[txNumber] ?? TxValidationCode.NOT_VALIDATED
    const isOwn = at?.blockNumber === number && at.txNumber === txNumber
    // An earlier use of the ID is checked with its own block. That of a snapshot has no location.
    const isLaterUse =
      at === undefined
        ? (blocks.first ?? 0) > 0
        : at.blockNumber < number || (at.blockNumber === number && at.txNumber < txNumber)
    if (!known.has(id) || (isOwn ? at.code !== code : !isLaterUse || (at !== undefined && !(await isAt(blocks, id, at)))))
      throw storeDamaged('index', `it lacks transaction ${txNumber} of block ${number}`)
  }
}

/**
 * Checks that a block store has some transaction IDs of a base snapshot, and has not taken one for new in a later block.
 *
 * @throws ScrubError SCRUB_STORE_DAMAGED
 */
export async function checkPrunedIds(blocks: BlockStore, ids: readonly string[], baseBlock: number): Promise<void> {
  const known = await blocks.knownTransactions(ids)
  for (const id of ids) {
    const at = await blocks.transaction(id)
    if (!known.has(id) || (at !== undefined && at.blockNumber > baseBlock && at.code === TxValidationCode.VALID))
      throw storeDamaged('index', 'it has lost a transaction ID of the base snapshot')
  }
}

/** Whether a block has a valid transaction whose ID an earlier block has used. */
export async function hasUsedId(blocks: BlockStore, block: Block): Promise<boolean> {
  for (const [txNumber, code] of block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER).entries()) {
    const id = code === TxValidationCode.VALID ? ledgerTransactionId(block.envelope(txNumber)) : undefined
    if (id !== undefined && (await blocks.transaction(id))?.blockNumber !== block.number) return true
  }
  return false
}

async function isAt(
  blocks: BlockStore,
  id: string,
  { blockNumber, txNumber }: { blockNumber: number; txNumber: number },
): Promise<boolean> {
  if (blockNumber < (blocks.first ?? 0)) return true
  const block = await blocks.get(blockNumber)
  return block !== undefined && txNumber < block.data.length && ledgerTransactionId(block.envelope(txNumber)) === id
}
