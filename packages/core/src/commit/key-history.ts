import type { BlockStore } from '@heddle/api/block-store'
import type { KeyModification } from '@heddle/api/chaincode-runtime'
import { inSlices, WorkSlices } from '@heddle/api/internal/concurrency/work-slices'
import type { Steps } from '@heddle/api/internal/model/steps'
import type { HistoryEntry, HistoryOptions, HistoryStore, HistoryWrite } from '@heddle/api/internal/ports/history'
import type { Block } from '@heddle/api/ledger'
import { EnvelopeView, TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex, HeaderType } from '@heddle/api/model'
import { type Height, isAbove } from '@heddle/api/state-db'
import { anonymous, BoundedMap, FairPool } from '@heddle/api/utilities'
import { repeatedWrites } from '../validate/repeated-keys.ts'

/** The number of history entries fetched from the store in one call. */
const PAGE_ENTRIES = 100

/** A transaction can have megabytes although the change has a byte, so no budget covers it. Each ledger reads only this many at a time. */
const MAX_CONCURRENT_READS = 4
/** Many callers want only the newest changes of the same key, as every insert of a typed contract does. The cache holds this many small changes. */
const CACHED_CHANGES = 256
const MAX_CACHED_CHANGE_BYTES = 4096
const CACHED_CHANGES_PER_KEY = 4
/** The steps of decoding a transaction, and of each of its bytes. */
const TRANSACTION_STEPS = 50
const BYTES_PER_STEP = 50

const readersOf = new WeakMap<object, { readonly reads: FairPool; readonly changes: BoundedMap<string, KeyModification> }>()

/** Returns the history entries of a stored block: every public key that a valid transaction wrote or deleted. */
export function* historyWrites(block: Block): Steps<HistoryWrite[]> {
  const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
  const writes: HistoryWrite[] = []
  for (let txNumber = 0; txNumber < block.data.length; txNumber++) {
    if (flags[txNumber] !== TxValidationCode.VALID) continue
    const view = block.envelope(txNumber)
    if (view.type !== HeaderType.ENDORSER_TRANSACTION) continue
    for (const { namespace, kv } of (yield* view.transaction.actions[0]!.rwsetInSteps()).namespaces) {
      // A key can be written again with two bytes, but has only one entry.
      const seen = kv.writes.length > 1 && (yield* repeatedWrites(kv)).size > 0 ? new Set<string>() : undefined
      for (const { key } of kv.writes) {
        if (seen?.has(key) !== true) writes.push({ namespace, key, txNumber })
        seen?.add(key)
        yield 1
      }
    }
  }
  return writes
}

type Positions = Pick<HistoryStore, 'writes' | 'writesAfter'>

/** Yields the changes of a key in the stored blocks. It reads each transaction only when the caller asks for its change. */
export async function* keyHistory(
  history: Positions,
  blocks: Pick<BlockStore, 'get' | 'envelope' | 'first'>,
  namespace: string,
  key: string,
  { oldestFirst = false, after }: HistoryOptions = {},
): AsyncIterable<HistoryEntry> {
  // The index still lists the writes of pruned blocks. The genesis block has none.
  const pruned = { blockNumber: Math.max(0, (blocks.first ?? 0) - 1), txNumber: 2 ** 32 }
  const readers = readersOf.get(blocks) ?? { reads: new FairPool(MAX_CONCURRENT_READS), changes: new BoundedMap(CACHED_CHANGES) }
  readersOf.set(blocks, readers)
  const slices = new WorkSlices()
  let cacheable = oldestFirst || after !== undefined || key.length > MAX_CACHED_CHANGE_BYTES ? 0 : CACHED_CHANGES_PER_KEY
  let block: Block | undefined
  // The variables of the generator itself would stay in memory for as long as the query is open.
  const changeAt = async ({ blockNumber, txNumber }: Height): Promise<KeyModification | undefined> => {
    if (blocks.envelope === undefined && block?.number !== blockNumber) block = await blocks.get(blockNumber)
    const bytes = block?.data[txNumber] ?? (await blocks.envelope?.(blockNumber, txNumber))
    await slices.spend(TRANSACTION_STEPS + (bytes?.length ?? 0) / BYTES_PER_STEP)
    return changeIn(bytes && new EnvelopeView(bytes), namespace, key)
  }
  const read = async (at: Height): Promise<KeyModification | undefined> => {
    const id = cacheable-- > 0 ? `${at.blockNumber} ${at.txNumber} ${namespace} ${key}` : undefined
    const cached = id === undefined ? undefined : readers.changes.get(id)
    if (cached !== undefined) return { ...cached, value: cached.value.slice() }
    const turn = await readers.reads.acquire(anonymous(''))
    const change = await changeAt(at).finally(() => turn.release())
    if (id !== undefined && change !== undefined && change.value.length <= MAX_CACHED_CHANGE_BYTES)
      readers.changes.set(id, { ...change, value: change.value.slice() })
    return change
  }
  for (let from = after; ; ) {
    const page = await (oldestFirst
      ? writesAfter(history, namespace, key, from !== undefined && isAbove(from, pruned) ? from : pruned)
      : history.writes(namespace, key, PAGE_ENTRIES, from))
    for (from of page) {
      if (from.blockNumber < (blocks.first ?? 0) && !oldestFirst) return
      const change = await read(from)
      if (change !== undefined) yield { ...change, version: from }
    }
    if (page.length < PAGE_ENTRIES) return
  }
}

async function writesAfter(history: Positions, namespace: string, key: string, after: Height): Promise<readonly Height[]> {
  if (history.writesAfter !== undefined) return history.writesAfter(namespace, key, PAGE_ENTRIES, after)
  for (let oldest: Height[] = []; ; ) {
    const page = (await history.writes(namespace, key, PAGE_ENTRIES, oldest.at(-1))).filter((each) => isAbove(each, after))
    oldest = [...oldest, ...page].slice(-PAGE_ENTRIES)
    if (page.length < PAGE_ENTRIES) return oldest.reverse()
  }
}

function changeIn(view: EnvelopeView | undefined, namespace: string, key: string): KeyModification | undefined {
  const rwset = view?.transaction.actions[0]?.rwset().namespaces.find((each) => each.namespace === namespace)
  const write = rwset?.kv.writes.findLast((each) => each.key === key)
  if (view === undefined || write === undefined) return undefined
  const { seconds, nanos } = view.channelHeader.timestamp ?? { seconds: 0, nanos: 0 }
  const isDelete = write.isDelete || write.value.length === 0
  // A view would keep the whole transaction in memory.
  return { txId: view.txId, value: new Uint8Array(write.value), timestamp: { seconds: Number(seconds), nanos }, isDelete }
}

/** Whether a history has every write of a block. */
export async function hasAllWrites(history: HistoryStore, block: Block): Promise<boolean> {
  const writes = await inSlices(historyWrites(block))
  if (history.hasAll !== undefined) return history.hasAll(block.number, writes)
  for (const { namespace, key, txNumber } of writes) {
    const [found] = await history.writes(namespace, key, 1, { blockNumber: block.number, txNumber: txNumber + 1 })
    if (found?.blockNumber !== block.number || found.txNumber !== txNumber) return false
  }
  return true
}

/** Whether a history ends with the block's last write. One that was built from other blocks would hide changes. */
export async function endsWith(history: HistoryStore, block: Block): Promise<boolean> {
  const last = (await inSlices(historyWrites(block))).at(-1)
  if (last === undefined) return true
  const [newest] = await history.writes(last.namespace, last.key, 1)
  return newest?.blockNumber === block.number && newest.txNumber === last.txNumber
}
