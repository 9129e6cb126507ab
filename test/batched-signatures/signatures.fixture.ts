import type { MessageSigner } from '@heddle/api/identity'
import { type Block } from '@heddle/api/ledger'
import { ChaincodeActionPayload, Transaction } from '@heddle/api/model'
import { batchedFormat } from '@heddle/batched-signatures'

export const isBatched = (signature: Uint8Array): boolean => Buffer.from(signature).includes('heddle-batch-v1')

/** Returns whether any transaction in the blocks has a batched signature of its creator, and whether any has one of an endorser. */
export async function batchedIn(blocks: AsyncIterable<Block>): Promise<{ creators: boolean; endorsements: boolean }> {
  const found = { creators: false, endorsements: false }
  for await (const block of blocks)
    for (let i = 0; i < block.data.length; i++) {
      const { signature, data } = block.envelope(i)
      const { action } = ChaincodeActionPayload.decode(Transaction.decode(data).actions[0]!.payload)
      found.creators ||= isBatched(signature)
      found.endorsements ||= action!.endorsements.some((each) => isBatched(each.signature))
    }
  return found
}

/** Returns a signer that makes a batched signature of every message, by signing another with it. */
export function alwaysBatching<T extends MessageSigner>(ordinary: T): T {
  const signer = batchedFormat.signer(ordinary)
  const sign = async (message: Uint8Array) => (await Promise.all([signer.sign(message), signer.sign(Uint8Array.of(1))]))[0]
  return { ...ordinary, sign }
}
