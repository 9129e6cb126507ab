import { HeddleError } from '@heddle/api'
import { firstResponse } from '@heddle/api/internal/concurrency/first-response'
import type { Ordered } from '@heddle/api/ordering-service'
import type { BroadcastEndpoint } from './broadcast-endpoint.ts'

/** The refusals that rest on one orderer's clock. That clock may be wrong, and another orderer may have accepted a copy in time. */
const BY_CLOCK: ReadonlySet<string> = new Set(['ORDER_IDENTITY_EXPIRED', 'ORDER_DEADLINE_PASSED'])

/** An orderer's error. */
export interface BroadcastFailure {
  readonly orderer: BroadcastEndpoint
  readonly error: unknown
}

/**
 * What became of an envelope. `refused` and `unavailable` both mean that no orderer has it, and only the latter is worth another attempt.
 * `decisive` is the failure that led to the status; it is undefined if there was no orderer to ask.
 */
export type BroadcastOutcome =
  | { readonly status: 'ordered'; readonly ordered: Ordered }
  | {
      readonly status: 'refused' | 'unavailable' | 'unknown'
      readonly decisive: BroadcastFailure | undefined
      readonly failures: readonly BroadcastFailure[]
    }

/**
 * Sends an envelope to orderers in turn, until one orders or refuses it. If an orderer is unresponsive, or fails after it may have
 * accepted the envelope, the same bytes go to the next. That is safe because the ledger applies them only once. A later refusal may
 * then only mean that they are already applied, so the outcome stays unknown.
 *
 * @param send calls one orderer; see `BroadcastEndpoint.broadcast`
 * @param isFinal whether every other orderer would repeat a refusal
 */
export async function broadcastInTurn(
  orderers: readonly BroadcastEndpoint[],
  send: (orderer: BroadcastEndpoint, onUnresponsive: () => void) => Promise<Ordered>,
  isFinal: (refusal: HeddleError) => boolean,
): Promise<BroadcastOutcome> {
  const failures: BroadcastFailure[] = []
  let unknown: BroadcastFailure | undefined
  let refusal: BroadcastFailure | undefined
  const ordered = await firstResponse<BroadcastEndpoint, Ordered>({
    nodes: orderers,
    request: send,
    failed(error, orderer, othersInFlight) {
      const failure = { orderer, error }
      failures.push(failure)
      if (!(error instanceof HeddleError) || error.duty === 'ask-status') unknown = failure
      else if (error.duty === 'fix-input' && unknown === undefined && isFinal(error)) {
        refusal ??= failure
        // An unresponsive orderer may still have accepted the envelope.
        if (!othersInFlight && !BY_CLOCK.has(error.code)) throw error
      }
    },
  }).catch((error: unknown) => (refusal === undefined ? Promise.reject(error) : undefined))
  if (ordered !== undefined) return { status: 'ordered', ordered }
  if (unknown !== undefined) return { status: 'unknown', decisive: unknown, failures }
  if (refusal !== undefined) return { status: 'refused', decisive: refusal, failures }
  return { status: 'unavailable', decisive: failures.at(-1), failures }
}
