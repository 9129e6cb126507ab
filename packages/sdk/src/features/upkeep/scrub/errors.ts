import { errorFamily, type HeddleError } from '@heddle/api'
import { PeerLedgerError } from '@heddle/core/internal/commit/errors'
import type { DerivedStore } from '@heddle/core/internal/extension-points/store-guard'

/** What a scrub has found, or has failed to repair. */
export class ScrubError extends errorFamily('ScrubError', {
  SCRUB_STORE_DAMAGED: {
    duty: 'tell-operator',
    meaning:
      'The state, the history or the block index (`data.store`) contradicts the blocks. The node restarts and rebuilds it. If that happens again and again, replace the disk or the memory of the machine.',
  },
  SCRUB_BLOCK_NOT_REPAIRED: {
    duty: 'tell-operator',
    meaning:
      'A block is damaged, and no node has supplied a good copy. The node keeps trying. Start a node that has the block, or restore this one from a backup.',
  },
  SCRUB_VERDICT_CHANGED: {
    duty: 'tell-operator',
    meaning:
      'The peer has validated a block while its state was damaged, and validating it again gives another result. Stop the peer, and let it adopt the corrected ledger.',
  },
}) {}

const STORES_BY_CODE: Partial<Record<string, DerivedStore>> = {
  STATE_DB_CORRUPT: 'state',
  HISTORY_CORRUPT: 'history',
  LEDGER_INDEX_CORRUPT: 'index',
}

export function storeDamaged(store: DerivedStore, reason: string): ScrubError {
  return new ScrubError('SCRUB_STORE_DAMAGED', `the ${store} is damaged: ${reason}`, { store })
}

/** Returns the store whose damage has caused an error, if there is one. */
export function damagedStore(error: unknown): DerivedStore | undefined {
  if (!(error instanceof Error)) return undefined
  const { code, data } = error as Partial<HeddleError>
  if (error instanceof ScrubError || (error instanceof PeerLedgerError && data?.store !== undefined))
    return data?.store as DerivedStore | undefined
  return STORES_BY_CODE[code ?? ''] ?? damagedStore(error.cause)
}

/** Names a range of blocks, with the verb that fits it. */
export function describeBlocks(from: number, to: number, singular: string, plural: string): string {
  return from === to ? `block ${from} ${singular}` : `blocks ${from} to ${to} ${plural}`
}

export function notRepaired(from: number, to: number, reason: string): ScrubError {
  const message = `${describeBlocks(from, to, 'is', 'are')} damaged, and ${reason}`
  return new ScrubError('SCRUB_BLOCK_NOT_REPAIRED', message, { block: from })
}
