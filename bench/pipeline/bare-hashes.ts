import { hash } from 'node:crypto'
import type { Block } from '@heddle/api/ledger'

/** How many parties compute each of the hashes that Fabric's formats prescribe. */
export interface Hashers {
  readonly transactionId: number
  readonly proposalHash: number
  readonly dataHash: number
}

/**
 * Measures SHA-256 alone over the bytes of a real block, on one thread. This is an upper bound for any single-threaded
 * ledger with these formats. The inputs are concatenated beforehand; header hashes and commit hashes are omitted.
 *
 * @returns Transactions per second.
 */
export function bareHashes(block: Block, hashers: Hashers, transactions: number): number {
  const times = (count: number, parts: readonly Uint8Array[]): Buffer[] => new Array(count).fill(Buffer.concat(parts))
  const inputs = block.data.flatMap((_, index) => {
    const { nonce, creator, channelHeaderBytes, signatureHeaderBytes, transaction } = block.envelope(index)
    const proposal = [channelHeaderBytes, signatureHeaderBytes, transaction.actions[0]!.chaincodeProposalPayload]
    return [...times(hashers.transactionId, [nonce, creator]), ...times(hashers.proposalHash, proposal)]
  })
  inputs.push(...times(hashers.dataHash, block.data))
  const started = performance.now()
  let done = 0
  for (; done < transactions; done += block.data.length) for (const input of inputs) hash('sha256', input, 'binary')
  return done / ((performance.now() - started) / 1000)
}
