import type { BlockStore } from '@heddle/api/block-store'
import { SET_ASIDE_FOLDER } from '@heddle/api/internal/files/data-folder'
import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import { ledgerTransactionId } from '@heddle/api/internal/model/transaction-id'
import type { Disk } from '@heddle/api/utilities'

/** The blocks that a node gives up for those of another chain. */
export interface SetAside {
  /** The absolute path of the folder that receives them, with `transactions.json`. */
  readonly folder: string
  readonly blocks: number
  /** Their transactions. Any of them may have been acknowledged, and may be missing from the other chain. */
  readonly transactions: readonly { readonly block: number; readonly id: string }[]
}

/** Lists the blocks of a store from number `from` on. */
export async function listSetAside(disk: Disk, store: BlockStore, channel: string, from: number): Promise<SetAside> {
  const transactions: { block: number; id: string }[] = []
  for await (const block of store.read(from))
    for (let i = 0; i < block.data.length; i++)
      transactions.push({ block: block.number, id: ledgerTransactionId(block.envelope(i)) ?? '' })
  return { folder: disk.realPath(folderOf(store, channel, from))!, blocks: store.height - from, transactions }
}

/** Durably copies the blocks that `listSetAside` has listed. */
export async function copySetAside(
  disk: Disk,
  store: BlockStore,
  channel: string,
  from: number,
  { transactions }: SetAside,
): Promise<void> {
  const folder = folderOf(store, channel, from)
  for await (const block of store.read(from)) await writeAtomic(disk, `${folder}/${block.number}.block`, block.encode())
  await writeAtomic(disk, `${folder}/transactions.json`, Buffer.from(`${JSON.stringify(transactions, undefined, 2)}\n`))
  for (const parent of [`${SET_ASIDE_FOLDER}/${channel}`, SET_ASIDE_FOLDER]) await disk.syncFolder(parent)
}

/** The hash of the last block keeps a second repair from overwriting the blocks of the first. */
function folderOf({ lastHash }: BlockStore, channel: string, from: number): string {
  return `${SET_ASIDE_FOLDER}/${channel}/${from}-${Buffer.from(lastHash!).toString('hex', 0, 6)}`
}
