import type { Block } from '@heddle/api/ledger'
import type { PeerLedger } from '../peer-ledger.ts'

/** Returns undefined if the ledger lacks the block or it is damaged. Damage makes a peer unready, but does not keep it from starting. */
export async function intactBlock({ blocks, first, height }: PeerLedger, number: number): Promise<Block | undefined> {
  try {
    return number >= first && number < height ? await blocks.get(number) : undefined
  } catch (error) {
    if (blocks.damage === undefined) throw error
    return undefined
  }
}
