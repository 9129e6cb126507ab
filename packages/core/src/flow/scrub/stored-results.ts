// A peer stores two things with a block that no orderer signs: the validation codes and the commit hash.

import { ledgerTransactionId } from '@heddle/api/internal/model/transaction-id'
import { type Block, TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import { commitHash, commitHashIn, commitHashMetadata } from '../commit/commit-hash.ts'
import type { PeerLedger } from '../commit/peer-ledger.ts'
import { replay } from '../validate/replay.ts'
import type { UpdateBatch } from '../validate/update-batch.ts'
import { notRepaired, type Run } from './block-repair.ts'
import type { ReferenceState } from './reference-state.ts'

const NONE = new Uint8Array(0)

/** A peer's chain. Its `commitHash` is unknown while the channel is closed. */
export type PeerChain = Pick<PeerLedger, 'blocks' | 'height' | 'base'> & { readonly commitHash: Uint8Array | undefined }

/** The result of a block. */
export interface BlockOutcome {
  readonly flags: Uint8Array
  readonly updates: UpdateBatch
}

export const flagsOf = (block: Block): Uint8Array => block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)

const withFlags = (block: Block, flags: Uint8Array): Block =>
  block.withMetadata({ [BlockMetadataIndex.TRANSACTIONS_FILTER]: flags })

/** Returns the commit hash that a block gets after another, as in `PeerLedger.commit`. */
export async function hashAfter(previous: Uint8Array, block: Block, { flags, updates }: BlockOutcome): Promise<Uint8Array> {
  return block.number === 1 || previous.length > 0 ? commitHash(flags, updates, previous) : NONE
}

/** Returns the commit hash before a block. It is undefined for the block of the base snapshot, which a peer keeps after pruning. */
export function hashBefore({ base }: PeerChain, number: number, previous: Block | undefined): Uint8Array | undefined {
  if (previous !== undefined) return commitHashIn(previous)
  return number === 0 ? NONE : base?.block === number - 1 ? Buffer.from(base.commitHash, 'hex') : undefined
}

/**
 * Gives repaired blocks their validation codes and commit hashes. Returns undefined unless those lead to the commit hash that the peer has
 * stored with the next block, or has in memory at the end of its chain. If it has neither, nothing that it has stored depends on them.
 *
 * @param outcomeOf is called for each block in order, and then for the next one
 */
export async function withResults(
  ledger: PeerChain,
  { blocks, previous, next }: Run,
  outcomeOf: (block: Block, isRepaired: boolean) => Promise<BlockOutcome | undefined>,
): Promise<readonly Block[] | undefined> {
  const after = blocks.at(-1)!.number + 1
  const tipHash = ledger.height === after ? ledger.commitHash : undefined
  const following = tipHash === undefined ? (next ?? (await ledger.blocks.get(after))) : undefined
  let hash = hashBefore(ledger, blocks[0]!.number, previous)
  if (hash === undefined) return undefined
  const stored: Block[] = []
  for (const block of [...blocks, ...(following ? [following] : [])]) {
    const outcome = await outcomeOf(block, block !== following)
    if (outcome === undefined) return undefined
    hash = await hashAfter(hash, block, outcome)
    const metadata = {
      [BlockMetadataIndex.TRANSACTIONS_FILTER]: outcome.flags,
      [BlockMetadataIndex.COMMIT_HASH]: hash.length > 0 ? commitHashMetadata(hash) : NONE,
    }
    if (block !== following) stored.push(block.withMetadata(metadata))
  }
  const expected = tipHash ?? (following && commitHashIn(following))
  return expected === undefined || Buffer.compare(hash, expected) === 0 ? stored : undefined
}

/**
 * Like `withResults`, by validating the blocks against a reference state that stands before them, and committing them there.
 *
 * @throws ScrubError SCRUB_BLOCK_NOT_REPAIRED
 */
export async function withValidatedResults(ledger: PeerChain, run: Run, reference: ReferenceState): Promise<readonly Block[]> {
  const outcomeOf = async (block: Block, isRepaired: boolean): Promise<BlockOutcome> => {
    const validated = isRepaired && block.number > 0 ? await reference.validate(block) : undefined
    const flags = validated?.flags ?? (isRepaired ? new Uint8Array(block.data.length) : flagsOf(block))
    const updates = validated?.updates ?? (await replay(withFlags(block, flags), reference.state))
    if (isRepaired) await reference.commit(block, updates)
    return { flags, updates }
  }
  const { number } = run.blocks[0]!
  const blocks = number === reference.height ? await withResults(ledger, run, outcomeOf) : undefined
  if (blocks === undefined) throw notRepaired(number, "its good copy does not lead to the peer's commit hashes; restore the peer")
  return blocks
}

/**
 * Returns the outcome that the peer's index suggests. The current state stands in for the one before the block, which matters only to a
 * transaction that sets the policy of a key without its value.
 */
export async function guessOutcome(
  { blocks, state }: PeerLedger,
  block: Block,
  isRepaired: boolean,
): Promise<BlockOutcome | undefined> {
  const flags = isRepaired ? new Uint8Array(block.data.length) : flagsOf(block)
  for (let txNumber = 0; isRepaired && block.number > 0 && txNumber < flags.length; txNumber++) {
    const id = ledgerTransactionId(block.envelope(txNumber))
    if (id === undefined) return undefined
    const at = await blocks.transaction(id)
    flags[txNumber] = at?.blockNumber === block.number && at.txNumber === txNumber ? at.code : TxValidationCode.DUPLICATE_TXID
  }
  const snapshot = await state.snapshot()
  try {
    return { flags, updates: await replay(withFlags(block, flags), snapshot) }
  } finally {
    await snapshot.release()
  }
}
