import type { PreparedBlock } from '../../flow/validate/block-validation.ts'
import type { Block } from '../../model/block.ts'
import { MAX_PENDING_BLOCK_BYTES } from '../limits.ts'

/** A block that was accepted and is not committed yet. */
export interface Pending {
  readonly block: Block
  readonly isConfig: boolean
  readonly prepared: PreparedBlock
}

/**
 * Returns whether the next block may enter the commit queue. No block may follow a pending config block, which decides
 * whose signatures are valid.
 */
export function canEnqueue(next: Block, pending: readonly Pick<Pending, 'block' | 'isConfig'>[], maxBlocks: number): boolean {
  if (pending.length === 0) return true
  if (pending.length >= maxBlocks || pending.some(({ isConfig }) => isConfig)) return false
  return pending.reduce((sum, { block }) => sum + bytesOf(block), bytesOf(next)) <= MAX_PENDING_BLOCK_BYTES
}

function bytesOf({ data }: Block): number {
  let bytes = 0
  for (let i = 0; i < data.length; i++) bytes += data[i]!.length
  return bytes
}
