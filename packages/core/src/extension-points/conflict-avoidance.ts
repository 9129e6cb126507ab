import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { ProposalCall } from '@heddle/client/internal/gateway/connection'
import type { ParsedProposal } from '../endorse/proposal.ts'
import type { Step } from './step-recorder.ts'

/** A key of the public state or of a collection. */
export interface KeyView {
  readonly chaincode: string
  readonly collection?: string
  /** In a composite key, U+0000 precedes the object type and follows each part. For a collection it is the hex hash, unless the key is known. */
  readonly key: string
  /** Present if `key` is a hash. */
  readonly isHash?: true
}

/** A key for which proposals have waited at a peer's gateway. A write of it is in a block, so readers of blocks know the key. */
export interface HotKey extends KeyView {
  readonly waits: number
}

/**
 * Extension point: lets a gateway delay a proposal that would conflict with a transaction in flight. Validation does not rely on it, so it
 * may let any proposal proceed. It must end every wait within the client's timeout.
 */
export interface ConflictAvoidance {
  /** Called before a proposal is endorsed. Returns undefined if the proposal is never delayed. Each wait is a child of `step`. */
  hold(call: ProposalCall, proposal: ParsedProposal, signal: AbortSignal | undefined, step: Step): HeldProposal | undefined
  /** Called before a transaction goes to an orderer. It may return a function, which is called if the submission fails. */
  submitted(transactionId: string, payload: Uint8Array): (() => void) | undefined
  /** Whether it knows that a transaction is submitted and not committed yet. */
  isOrdering(transactionId: string): boolean
  /** Returns the keys for which proposals have waited, with the most waits first. */
  hotKeys(): readonly HotKey[]
  /** Ends all waits. Called when the channel stops. */
  stop(): void
}

/** One proposal. The gateway ends with a call of `endorsed` or `release`. */
export interface HeldProposal {
  /**
   * Waits until no transaction in flight conflicts with a simulation. Resolves with whether the proposal should be simulated again, because
   * what it read has changed. It must resolve with false after a bounded number of calls.
   *
   * @param payload the endorser's ProposalResponsePayload
   * @param height the peer's height when the simulation began
   * @throws EndorseError ENDORSE_TIMEOUT if the client has canceled the call; NodeError if the peer has stopped
   */
  isOutdatedAfterWait(
    endorser: { readonly node: string; readonly mspId: string },
    payload: Uint8Array,
    height: number,
  ): Promise<boolean>
  /** @param payload that of the transaction, which the client is about to sign and submit */
  endorsed(payload: Uint8Array): void
  release(): void
}

export const ConflictAvoidanceToken = coreToken<ConflictAvoidance>('ConflictAvoidance')

export const NO_CONFLICT_AVOIDANCE: ConflictAvoidance = {
  hold: () => undefined,
  submitted: () => undefined,
  isOrdering: () => false,
  hotKeys: () => [],
  stop() {},
}
