import type { Block } from '@heddle/api/ledger'
import { MAX_BLOCK_COST } from '@heddle/api/ledger'
import type { PreparedBlock } from '../../validate/block-validation.ts'

/** A block that was accepted and is not committed yet. */
export interface Pending {
  readonly block: Block
  readonly isConfig: boolean
  readonly prepared: PreparedBlock
}

/**
 * Returns whether the next block may enter the commit queue. No block may follow a pending config block, which decides
 * whose signatures are valid. A queued block is decoded, so the queue as a whole may cost no more than one block.
 */
export function canEnqueue(
  next: Block,
  pending: readonly Pick<Pending, 'block' | 'isConfig'>[],
  maxBlocks: number,
  maxBytes = Number.POSITIVE_INFINITY,
): boolean {
  if (pending.length === 0) return true
  if (pending.length >= maxBlocks || pending.some(({ isConfig }) => isConfig)) return false
  if (pending.reduce((sum, { block }) => sum + block.dataBytes, next.dataBytes) > maxBytes) return false
  return pending.reduce((sum, { block }) => sum + blockCost(block), blockCost(next)) <= MAX_BLOCK_COST
}

/** Returns the cost of a block apart from certificates, which a queued block does not hold, or a smaller one that is also above the maximum. */
function blockCost(block: Block): number {
  return block.once(sumOfCosts)
}

function sumOfCosts(block: Block): number {
  let cost = 0
  for (let i = 0; i < block.data.length && cost <= MAX_BLOCK_COST; i++) {
    const { total, certificates } = block.envelope(i).cost
    cost += total - certificates
  }
  return cost
}
