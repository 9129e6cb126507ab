// What a peer's ledger says about a transaction that a client has submitted.

import { addAbortListener } from 'node:events'
import { PrunedError } from '@heddle/api/block-store'
import { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import { decodeEnvelope } from '@heddle/api/internal/model/hot-codec'
import { TxValidationCode } from '@heddle/api/ledger'
import { decoded } from '@heddle/api/model'
import type { Height } from '@heddle/api/state-db'
import type { Conflict, ProposalCall, SubmitCall } from '@heddle/client/internal/gateway/connection'
import { EndorseError, SubmitError } from '@heddle/client/internal/gateway/errors'
import type { CommittedTransaction } from '../commit/pipeline/commit-notifier.ts'
import type { PeerChannel } from '../node/peer/peer-channel.ts'
import { QUEUED_TIMEOUT_MS } from './limits.ts'

/**
 * Checks that the envelope is in the block that the orderer reported. If not, orderers and peers have different blocks
 * at that number.
 *
 * @throws SubmitError SUBMIT_CHAIN_DIFFERS
 */
export async function assertOrdered(peer: PeerChannel, call: SubmitCall, blockNumber: number): Promise<void> {
  const block = await peer.ledger.block(blockNumber)
  // A client that submits again may sign the same payload again.
  const isSubmitted = (bytes: Uint8Array): boolean =>
    decoded(() => Buffer.compare(decodeEnvelope(bytes).payload, call.payload)) === 0
  if (block === undefined || block.data.some(isSubmitted)) return
  const { channel, transactionId } = call
  throw new SubmitError(
    'SUBMIT_CHAIN_DIFFERS',
    `transaction ${transactionId} was ordered in a block ${blockNumber} that differs from the peers' block: the orderers of ${channel} lost blocks or were restored from an older backup`,
    { transactionId, channel, blockNumber, committed: peer.committed },
  )
}

/**
 * Returns whether a transaction is in the ledger, and if so, notifies its waiters. Without waiters, the notifier's
 * entry is removed.
 */
export async function committedBefore(peer: PeerChannel, transactionId: string): Promise<boolean> {
  const { notifier } = peer.committer
  const known = peer.running ? await peer.ledger.transaction(transactionId) : undefined
  if (known !== undefined && isNotified(peer, known)) notifier.outcome(transactionId)?.resolve(known)
  notifier.forgetUnlessAwaited(transactionId)
  return known !== undefined
}

/**
 * Returns the error for a failed endorsement. A chaincode's refusal becomes that of a duplicate if a transaction with the same ID is on its
 * way to a block, because the client would conclude that its call has no effect.
 */
export function unlessSubmitted(peer: PeerChannel, { transactionId }: ProposalCall, error: unknown): unknown {
  if (!(error instanceof EndorseError) || error.data.status === undefined) return error
  const isExpected = peer.committer.notifier.outcome(transactionId) !== undefined
  if (!isExpected && !peer.conflicts.isOrdering(transactionId)) return error
  const message = `transaction ${transactionId} has been submitted already`
  const details = [{ node: peer.node, mspId: peer.mspId, code: 'ENDORSER_DUPLICATE_TRANSACTION', message }]
  return new EndorseError('ENDORSE_REFUSED', message, { transactionId, stage: 'first', details }, { cause: error })
}

/** Returns a transaction's commit outcome on a peer, waiting for it if necessary. */
export async function outcomeAt(
  peer: PeerChannel,
  transactionId: string,
  cancellation: Cancellation | undefined,
  isAskedAgain = false,
): Promise<CommittedTransaction> {
  const { notifier } = peer.committer
  // Register before reading the ledger, because the transaction may commit in between.
  notifier.expect(transactionId)
  const waiting = notifier.outcome(transactionId)!
  // A resubmitted transaction may have been registered after it was committed, so no future block may report it.
  if (!waiting.settled && (await peer.ledger.hasTransaction(transactionId))) {
    const known = await peer.ledger.transaction(transactionId)
    if (known === undefined && peer.ledger.base !== undefined) {
      notifier.forgetUnlessAwaited(transactionId)
      throw PrunedError.of(`the block of transaction ${transactionId}`, peer.ledger.first)
    }
    if (known !== undefined && isNotified(peer, known)) {
      // Other callers may have started waiting meanwhile.
      waiting.resolve(known)
      notifier.forget(transactionId)
      return known
    }
  }
  let outcome: CommittedTransaction
  try {
    outcome = await waiting.wait(cancellation)
  } catch (error) {
    notifier.forgetUnlessAwaited(transactionId)
    throw error
  }
  if (!isAskedAgain) notifier.forget(transactionId)
  // For a duplicate, report the status of the first occurrence.
  if (outcome.code === TxValidationCode.DUPLICATE_TXID) return (await peer.ledger.transaction(transactionId)) ?? outcome
  return outcome
}

/**
 * Returns whether a stored transaction's block is fully committed and its waiters were notified. The block store
 * receives a block shortly before the state does. Until then, the notifier is about to report the outcome, with more
 * detail.
 */
function isNotified(peer: PeerChannel, { blockNumber }: CommittedTransaction): boolean {
  return blockNumber < peer.committer.tail.height
}

/** Adds the ID of the winning transaction to a conflict. */
export async function withWinner(
  peer: PeerChannel,
  loser: Height,
  { namespace, key, range, read, current }: NonNullable<CommittedTransaction['conflict']>,
): Promise<Conflict> {
  // A deleted key has no version that identifies the deleting transaction.
  const at = current ?? (key === '' ? undefined : await peer.ledger.changedBefore(namespace, key, loser))
  const block = at && (await peer.ledger.block(at.blockNumber))
  const transactionId = at && block && decoded(() => block.envelope(at.txNumber).txId)
  return { namespace, key, ...(range && { range }), read, committed: current, transactionId }
}

/**
 * Waits until a transaction that Fabric's orderers have queued is in a block.
 *
 * @throws SubmitError OUTCOME_UNKNOWN
 */
export async function awaitQueued(
  peer: PeerChannel,
  { transactionId }: SubmitCall,
  signal: AbortSignal | undefined,
): Promise<void> {
  const cancellation = new Cancellation()
  const giveUp = (): void => cancellation.cancel(new Error('the wait has ended'))
  const timeoutMs = Math.min(peer.config.ordering.batchTimeout, QUEUED_TIMEOUT_MS) + QUEUED_TIMEOUT_MS
  const timer = peer.environment.clock.setTimer(timeoutMs, giveUp, true)
  using _ = signal && addAbortListener(signal, giveUp)
  try {
    await outcomeAt(peer, transactionId, cancellation, true)
  } catch (cause) {
    throw queuedError(transactionId, cause)
  } finally {
    timer.cancel()
  }
}

export function queuedError(transactionId: string, cause?: unknown): SubmitError {
  const message = `Fabric's orderers have queued transaction ${transactionId}, but it has not appeared in a block`
  return new SubmitError('OUTCOME_UNKNOWN', message, { transactionId, details: [] }, { cause })
}
