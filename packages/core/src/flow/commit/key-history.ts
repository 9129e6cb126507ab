import type { Block } from '../../model/block.ts'
import { BlockMetadataIndex, HeaderType } from '../../model/messages/common.ts'
import { TxValidationCode } from '../../model/validation-code.ts'
import type { BlockStore } from '../../ports/block-store.ts'
import type { KeyModification } from '../../ports/chaincode.ts'
import type { HistoryStore, HistoryWrite } from '../../ports/history.ts'
import type { Height } from '../../ports/state-db.ts'

/** The number of history entries fetched from the store in one call. */
const PAGE_ENTRIES = 100

/** Returns the history entries of a stored block: every public key that a valid transaction wrote or deleted. */
export function historyWrites(block: Block): HistoryWrite[] {
  const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
  const writes: HistoryWrite[] = []
  for (let txNumber = 0; txNumber < block.data.length; txNumber++) {
    if (flags[txNumber] !== TxValidationCode.VALID) continue
    const view = block.envelope(txNumber)
    if (view.type !== HeaderType.ENDORSER_TRANSACTION) continue
    for (const { namespace, kv } of view.transaction.actions[0]!.rwset().namespaces) {
      for (const { key } of kv.writes) writes.push({ namespace, key, txNumber })
    }
  }
  return writes
}

/** Yields the modifications of a key, newest first, with their values read from the blocks. */
export async function* keyHistory(
  history: Pick<HistoryStore, 'writes'>,
  blocks: Pick<BlockStore, 'get'>,
  namespace: string,
  key: string,
): AsyncIterable<KeyModification> {
  let before: Height | undefined
  for (;;) {
    const page = await history.writes(namespace, key, PAGE_ENTRIES, before)
    for (const height of page) {
      const change = changeAt(await blocks.get(height.blockNumber), height, namespace, key)
      if (change !== undefined) yield change
    }
    if (page.length < PAGE_ENTRIES) return
    before = page.at(-1)
  }
}

function changeAt(block: Block | undefined, { txNumber }: Height, namespace: string, key: string): KeyModification | undefined {
  const view = block?.envelope(txNumber)
  const rwset = view?.transaction.actions[0]?.rwset().namespaces.find((each) => each.namespace === namespace)
  const write = rwset?.kv.writes.findLast((each) => each.key === key)
  if (view === undefined || write === undefined) return undefined
  const { seconds, nanos } = view.channelHeader.timestamp ?? { seconds: 0, nanos: 0 }
  const isDelete = write.isDelete || write.value.length === 0
  return { txId: view.txId, value: write.value, timestamp: { seconds: Number(seconds), nanos }, isDelete }
}
