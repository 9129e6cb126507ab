import type { PeerLedger } from '@heddle/core/internal/commit/peer-ledger'
import { assertSupportsSnapshots } from './errors.ts'
import type { SnapshotContent } from './snapshot-writer.ts'

/** A ledger at the end of a block. */
export interface LedgerView {
  readonly content: SnapshotContent
  /** Whether it stays the same while blocks are committed. */
  readonly isLasting: boolean
  release(): Promise<void>
}

/** Returns the content of a snapshot of the last block. No commit may be in flight. */
export async function ledgerView(ledger: PeerLedger): Promise<LedgerView> {
  const { channel, blocks, state, height } = ledger
  assertSupportsSnapshots(blocks)
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')
  const last = await blocks.get(height - 1)
  const end = last && {
    block: last.number,
    blockHash: hex(last.hash()),
    previousBlockHash: hex(last.header.previousHash),
    commitHash: hex(ledger.commitHash),
  }
  const view = await state.snapshot()
  const isLasting = view.allEntries !== undefined
  if (!isLasting) await view.release()
  const resumeErasure = ledger.privateData.holdErasure()
  return {
    content: {
      ...(end ?? ledger.base!),
      channel,
      entries: view.allEntries?.() ?? state.entries(),
      transactionIds: () => blocks.transactionIds!(height),
    },
    isLasting,
    async release() {
      resumeErasure()
      if (isLasting) await view.release()
    },
  }
}
