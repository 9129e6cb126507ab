import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import { isConflict } from '@heddle/api/internal/model/validation-code'
import type { Block } from '@heddle/api/ledger'
import type { Height } from '@heddle/api/state-db'
import { BoundedMap } from '@heddle/api/utilities'
import { listState } from '@heddle/core/internal/endorse/state-pages'
import { LEGACY_LIFECYCLE_NAMESPACE, readDefinition } from '@heddle/core/internal/lifecycle/definitions'
import { metadataKey, NAMESPACES } from '@heddle/core/internal/lifecycle/state-layout'
import { type BlockMatches, type BlockQuery, searchBlocks } from './block-search.ts'
import { blockSummary, blockView, codeOf, transactionSummary } from './block-view.ts'
import { explainFailure } from './failure.ts'
import type { InspectedLedger } from './inspected-ledger.ts'
import { LedgerPast } from './ledger-past.ts'
import { definitionView } from './lifecycle-view.ts'
import {
  MAX_CACHED_SUMMARIES,
  MAX_REPORT_BLOCKS,
  MAX_REPORT_CONFLICT_STEPS,
  MAX_REPORT_CONFLICTS,
  MAX_REPORT_TRANSACTIONS,
} from './limits.ts'
import { type CollectionFilter, TransactionDecoder } from './transaction-view.ts'
import type {
  BlockSummary,
  BlockView,
  ChaincodeView,
  ConflictReport,
  DefinitionView,
  TransactionPage,
  TransactionSummary,
  TransactionView,
} from './views.ts'
import { WorkBudget } from './work-budget.ts'

/** The most chaincodes that are listed for a channel. */
const MAX_CHAINCODES = 1_000
const MAX_SHOWN_HOT_KEYS = 20

const inspectors = new WeakMap<InspectedLedger, LedgerInspector>()

/**
 * Decodes the blocks and transactions of one channel, and explains why a transaction is invalid. It has no index of its own, and the cost
 * of a call does not depend on the height of the ledger. It applies no access control.
 */
export class LedgerInspector {
  readonly ledger: InspectedLedger
  private readonly past: LedgerPast
  private readonly summaries = new BoundedMap<number, BlockSummary>(MAX_CACHED_SUMMARIES)

  private constructor(ledger: InspectedLedger) {
    this.ledger = ledger
    this.past = new LedgerPast(ledger)
    // A block is in memory when it commits. Reading it again later for a live list would cost far more.
    ledger.onCommit?.(({ block }) => this.summaries.set(block.number, blockSummary(block)))
  }

  /** Returns the inspector of a ledger. It is shared, and lives as long as the ledger. */
  static of(ledger: InspectedLedger): LedgerInspector {
    if (!inspectors.has(ledger)) inspectors.set(ledger, new LedgerInspector(ledger))
    return inspectors.get(ledger)!
  }

  /** Returns the summaries of up to `limit` blocks below number `before`, newest first. */
  async blocks(before: number, limit: number): Promise<readonly BlockSummary[]> {
    const found: BlockSummary[] = []
    for await (const summary of this.summariesBelow(before)) if (found.push(summary) >= limit) break
    return found
  }

  /**
   * Returns a block by number or hash, or undefined if the ledger does not have it.
   *
   * @param offset the first transaction to list; a page has 100
   */
  async block(id: number | Uint8Array, offset = 0): Promise<BlockView | undefined> {
    const block = await (typeof id === 'number' ? this.ledger.block(id) : this.ledger.blockByHash(id))
    return block && blockView(block, await this.past.configBefore(block.number), offset)
  }

  /**
   * Returns a transaction by ID or position, or undefined if the ledger does not have it. An ID finds its first occurrence.
   *
   * @param mayRead selects the collections whose private keys and values are shown. Default: none, so that only hashes appear.
   */
  async transaction(id: string | Height, mayRead?: CollectionFilter): Promise<TransactionView | undefined> {
    const at = typeof id === 'string' ? await this.ledger.transaction(id) : id
    const block = at && (await this.ledger.block(at.blockNumber))
    if (at === undefined || block === undefined || at.txNumber >= block.data.length) return undefined
    return new TransactionDecoder(this.ledger, this.past, block, at.txNumber).decode(mayRead)
  }

  /**
   * Returns up to `limit` transactions, newest first. A page is shorter if its blocks are very large.
   *
   * @param before the position before which the page starts; undefined for the end of the ledger
   */
  async transactions(before: Height | undefined, limit: number): Promise<TransactionPage> {
    const { height, first = 0 } = this.ledger
    let { blockNumber, txNumber } =
      before !== undefined && before.blockNumber < height ? before : { blockNumber: height, txNumber: 0 }
    const transactions: TransactionSummary[] = []
    const budget = new WorkBudget()
    for (let blocks = 0; blocks < limit && transactions.length < limit && !budget.isExhausted; blocks++) {
      if (txNumber === 0) [blockNumber, txNumber] = [blockNumber - 1, Number.POSITIVE_INFINITY]
      const block = blockNumber < first ? undefined : await this.ledger.block(blockNumber)
      if (block === undefined) return { transactions, next: undefined }
      txNumber = Math.min(txNumber, block.data.length)
      while (txNumber > 0 && transactions.length < limit) transactions.push(transactionSummary(block, --txNumber))
      await budget.spend(block.dataBytes)
    }
    return { transactions, next: blockNumber > first || txNumber > 0 ? { blockNumber, txNumber } : undefined }
  }

  /** Searches at most 500 blocks or 20,000 transactions for the start of an ID, and for deleted keys. */
  search(query: BlockQuery): Promise<BlockMatches> {
    return searchBlocks(this.ledger, query)
  }

  /** Returns the definition of a chaincode with its policies and collections, or undefined if it has none. */
  async chaincode(name: string): Promise<DefinitionView | undefined> {
    const definition = await readDefinition(this.ledger.state, name)
    return definition && definitionView(definition, this.ledger.config.policies)
  }

  /** Returns the chaincodes that are defined on the channel, by name. */
  async chaincodes(): Promise<readonly ChaincodeView[]> {
    const { state } = this.ledger
    const namesIn = async (namespace: string, prefix: string) =>
      (await listState(state, namespace, { prefix, limit: MAX_CHAINCODES })).entries.map(({ key }) => key.slice(prefix.length))
    const current = await namesIn(LIFECYCLE_NAMESPACE, metadataKey(NAMESPACES, ''))
    // The legacy lifecycle stores the collections of a chaincode under NAME~collection.
    const legacy = (await namesIn(LEGACY_LIFECYCLE_NAMESPACE, '')).filter((name) => !name.includes('~'))
    const definitions = await Promise.all([...new Set([...current, ...legacy])].sort().map((name) => readDefinition(state, name)))
    return definitions
      .filter((definition) => definition !== undefined)
      .map(({ name, version, sequence, collections }) => ({
        name,
        version,
        sequence,
        collections: collections.map((each) => each.name),
      }))
  }

  /** Counts the keys behind the latest read conflicts: at most 200 of them, in at most 500 blocks or 20,000 transactions, and fewer if they are large. */
  async conflicts(): Promise<ConflictReport> {
    const { height } = this.ledger
    const keys = new Map<string, ConflictReport['keys'][number]>()
    let [fromBlock, transactions, conflicts] = [height, 0, 0]
    const budget = new WorkBudget()
    for await (const summary of this.summariesBelow(height)) {
      fromBlock = summary.number
      const block = summary.conflicts === 0 ? undefined : await this.ledger.block(summary.number)
      await budget.spend(block?.dataBytes ?? 0)
      for (const txNumber of conflictsIn(block).slice(0, MAX_REPORT_CONFLICTS - conflicts)) {
        if (budget.isExhausted) break
        conflicts++
        const share = new WorkBudget(MAX_REPORT_CONFLICT_STEPS, budget)
        const conflict = (await explainFailure(this.ledger, this.past, block!, txNumber, share))?.conflict
        if (conflict === undefined) continue
        const { read, range, winner, ...key } = conflict
        const id = JSON.stringify(key)
        const known = keys.get(id) ?? { ...key, count: 0, latest: { blockNumber: summary.number, txNumber } }
        keys.set(id, { ...known, count: known.count + 1 })
      }
      transactions += summary.transactions
      if (budget.isExhausted) break
      if (height - fromBlock >= MAX_REPORT_BLOCKS || transactions >= MAX_REPORT_TRANSACTIONS || conflicts >= MAX_REPORT_CONFLICTS)
        break
    }
    const hotKeys = this.ledger.hotKeys?.().slice(0, MAX_SHOWN_HOT_KEYS)
    return { fromBlock, conflicts, hotKeys, keys: [...keys.values()].sort((a, b) => b.count - a.count) }
  }

  private async *summariesBelow(before: number): AsyncGenerator<BlockSummary> {
    for (let number = Math.min(before, this.ledger.height) - 1; number >= (this.ledger.first ?? 0); number--) {
      let summary = this.summaries.get(number)
      if (summary === undefined) {
        const block = await this.ledger.block(number)
        // The block may have been pruned meanwhile.
        if (block === undefined) return
        summary = blockSummary(block)
        this.summaries.set(number, summary)
      }
      yield summary
    }
  }
}

/** Returns the numbers of the transactions with a read conflict, newest first. */
function conflictsIn(block: Block | undefined): readonly number[] {
  return [...(block?.data.keys() ?? [])].filter((txNumber) => isConflict(codeOf(block!, txNumber))).reverse()
}
