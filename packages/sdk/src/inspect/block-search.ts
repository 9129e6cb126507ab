import { type Block, TxValidationCode } from '@heddle/api/ledger'
import { decoded } from '@heddle/api/model'
import { hasParts } from '@heddle/core/internal/endorse/state-pages'
import type { KeyView } from '@heddle/core/internal/extension-points/conflict-avoidance'
import { actionOf, codeOf } from './block-view.ts'
import type { InspectedLedger } from './inspected-ledger.ts'
import { changesOf } from './ledger-past.ts'
import { CHANGE_STEPS, MAX_LIST_ITEMS, MAX_REPORT_BLOCKS, MAX_REPORT_TRANSACTIONS, MAX_TEXT_LENGTH } from './limits.ts'
import { WorkBudget } from './work-budget.ts'

/** What to look for in the blocks, because no index has it. */
export interface BlockQuery {
  /** The search starts below this block. Default: the height. */
  readonly before?: number | undefined
  /** The start of a transaction ID or a block hash, in lowercase hex. */
  readonly idPrefix?: string | undefined
  /** Selects the public keys that were deleted and have no value now: by their start, or by any of the `parts`, as in `listState`. */
  readonly deleted?: { readonly prefix: string; readonly parts: readonly string[] } | undefined
}

/** What a search has found in the blocks, newest first. */
export interface BlockMatches {
  readonly blocks: readonly number[]
  readonly transactionIds: readonly string[]
  readonly deleted: readonly KeyView[]
  /** Whether one block has deleted more matching keys than are listed. */
  readonly isCut: boolean
  /** The `before` that continues the search. Undefined if it has reached the first block that is stored. */
  readonly next: number | undefined
}

/** Reads whole blocks, until it has found 100 keys or has reached the limits of a report. */
export async function searchBlocks(ledger: InspectedLedger, query: BlockQuery): Promise<BlockMatches> {
  const { height, first = 0 } = ledger
  const { before = height, idPrefix } = query
  const isId = (id: string | undefined): boolean => idPrefix !== undefined && id?.startsWith(idPrefix) === true
  const budget = new WorkBudget()
  const [blocks, ids, deleted] = [[] as number[], new Set<string>(), new Map<string, KeyView>()]
  let [next, transactions, isCut] = [Math.min(before, height), 0, false]
  const lowest = Math.max(first, next - MAX_REPORT_BLOCKS)
  while (next > lowest && transactions < MAX_REPORT_TRANSACTIONS && deleted.size < MAX_LIST_ITEMS && !budget.isExhausted) {
    const block = await ledger.block(--next)
    // The block may have been pruned meanwhile.
    if (block === undefined) break
    transactions += block.data.length
    if (isId(Buffer.from(block.hash()).toString('hex'))) blocks.push(next)
    for (const [txNumber, { length }] of block.data.entries()) {
      await budget.spend(length)
      const id = decoded(() => block.envelope(txNumber).txId)
      if (isId(id) && id!.length <= MAX_TEXT_LENGTH) ids.add(id!)
      for await (const { chaincode, key } of deletedBy(block, txNumber, query, budget)) {
        isCut ||= deleted.size === 2 * MAX_LIST_ITEMS
        if (isCut) break
        if ((await ledger.state.get(chaincode, key)) === undefined) deleted.set(`${chaincode} ${key}`, { chaincode, key })
      }
    }
  }
  return { blocks, transactionIds: [...ids], deleted: [...deleted.values()], isCut, next: next > first ? next : undefined }
}

async function* deletedBy(block: Block, txNumber: number, { deleted }: BlockQuery, budget: WorkBudget): AsyncGenerator<KeyView> {
  if (deleted === undefined || codeOf(block, txNumber) !== TxValidationCode.VALID) return
  const rwset = actionOf(block.envelope(txNumber))?.rwset()
  const spellings = deleted.parts.map((parts) => parts.trim().split(/\s+/))
  for (const { chaincode, collection, key, isDelete } of rwset === undefined ? [] : changesOf(rwset)) {
    if (!isDelete || collection !== undefined || key.length > MAX_TEXT_LENGTH) continue
    await budget.spend(CHANGE_STEPS + key.length * spellings.flat().length)
    if (key.startsWith(deleted.prefix) || spellings.some((words) => hasParts(key, words))) yield { chaincode, key }
  }
}
