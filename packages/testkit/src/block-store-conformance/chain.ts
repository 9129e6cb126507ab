import { Block } from '@heddle/api/ledger'
import { ChannelHeader, Envelope, Payload } from '@heddle/api/model'

/** Returns a serialized envelope that a block store can index by transaction ID. `content` is its data, or their size. */
export function sampleEnvelope(txId: string, content: number | Uint8Array = 100): Uint8Array {
  const channelHeader = ChannelHeader.encode({ type: 3, channelId: 'sample', txId })
  const payload = Payload.encode({
    header: { channelHeader, signatureHeader: new Uint8Array(0) },
    data: typeof content === 'number' ? new Uint8Array(content).fill(7) : content,
  })
  return Envelope.encode({ payload, signature: new Uint8Array(70) })
}

/** Returns a chain with the given transactions and validation codes. Codes default to 0. */
export function sampleChain(
  transactions: readonly (readonly string[])[],
  options: { size?: number; codes?: Readonly<Record<number, readonly number[]>>; after?: Block } = {},
): Block[] {
  const blocks: Block[] = []
  let previous = options.after
  for (const txIds of transactions) {
    const number = previous === undefined ? 0 : previous.number + 1
    const data = txIds.map((txId) => sampleEnvelope(txId, options.size))
    const flags = Uint8Array.from(txIds, (_, i) => options.codes?.[number]?.[i] ?? 0)
    const block = Block.create(number, previous?.hash() ?? new Uint8Array(0), data).withMetadata({ 2: flags })
    blocks.push(block)
    previous = block
  }
  return blocks
}

/** Returns a chain of `length` blocks, each with `width` transactions that have unique IDs. */
export function longChain(length: number, width = 2, size?: number): Block[] {
  const transactions = Array.from({ length }, (_, number) => Array.from({ length: width }, (_, i) => `tx-${number}-${i}`))
  return sampleChain(transactions, size === undefined ? {} : { size })
}
