import type { SubmitCall } from '../../../client/connection.ts'
import { type ErrorDetail, reasonOf, SubmitError } from '../../../client/errors.ts'
import { isOutdated } from '../../../client/orderers/quorum-broadcaster.ts'
import { firstResponse } from '../../../concurrency/first-response.ts'
import { EnvelopeView } from '../../../model/envelope-view.ts'
import { HeddleError, messageOf } from '../../../model/errors.ts'
import { encodeEnvelope } from '../../../model/hot-encoder.ts'
import type { Ordered } from '../../../ports/ordering-service.ts'
import type { BroadcastEndpoint } from '../../directory.ts'

/**
 * Submits the transactions of one channel to its orderers. It picks the orderer with the fewest in-flight envelopes,
 * round-robin among equals, and fails over to the next. An orderer that hangs or is partitioned therefore blocks only a
 * few transactions instead of a fixed share.
 */
export class TransactionSubmitter {
  private readonly orderers: () => readonly BroadcastEndpoint[]
  /** The number of in-flight envelopes per orderer. */
  private readonly inFlight = new Map<string, number>()
  private rotation = 0

  constructor(orderers: () => readonly BroadcastEndpoint[]) {
    this.orderers = orderers
  }

  /**
   * Resolves when the envelope is durably ordered. If an orderer is unresponsive, or fails after it may have accepted
   * the envelope, the same bytes go to the next one. This is safe because the ledger applies a transaction only once.
   *
   * @param isCommitted called at the end if the outcome is unknown
   * @param configSequence the config sequence of the gateway's peer; a rejection by an orderer with an older config is
   * not final
   * @returns the orderer's response, or undefined if the transaction was found to be committed
   * @throws SubmitError
   */
  async submit(
    call: SubmitCall,
    signal: AbortSignal | undefined,
    isCommitted: () => Promise<boolean>,
    configSequence = 0,
  ): Promise<Ordered | undefined> {
    const { transactionId } = call
    const envelope = new EnvelopeView(encodeEnvelope(call.payload, call.signature))
    const details: ErrorDetail[] = []
    let unknown: unknown
    let rejection: SubmitError | undefined
    const ordered = await firstResponse<BroadcastEndpoint, Ordered>({
      nodes: this.byPreference(),
      request: async (orderer, onUnresponsive) => {
        this.addInFlight(orderer, 1)
        try {
          return await orderer.broadcast(envelope, signal, onUnresponsive)
        } finally {
          this.addInFlight(orderer, -1)
        }
      },
      failed: (error, orderer, isOpen) => {
        const duty = error instanceof HeddleError ? error.duty : 'ask-status'
        details.push({
          node: orderer.node,
          mspId: orderer.mspId,
          message: messageOf(error),
          ...(error instanceof HeddleError ? { code: error.code } : {}),
        })
        if (duty === 'ask-status') unknown = error
        else if (duty === 'fix-input' && unknown === undefined && !isOutdated(error as HeddleError, configSequence)) {
          const message = `${orderer.node}: ${messageOf(error)}`
          rejection ??= new SubmitError('SUBMIT_REFUSED', message, { transactionId, details }, { cause: error })
          // The rejection is not final while an unresponsive orderer may still have accepted the envelope.
          if (!isOpen) throw rejection
        }
      },
    })
    if (ordered !== undefined) return ordered
    if (unknown === undefined && rejection !== undefined) throw rejection
    if (unknown === undefined)
      throw new SubmitError(
        'SUBMIT_UNAVAILABLE',
        `no orderer of ${call.channel} accepted transaction ${transactionId}${reasonOf(details)}`,
        {
          transactionId,
          details,
        },
      )
    if (await isCommitted()) return undefined
    throw new SubmitError(
      'OUTCOME_UNKNOWN',
      `it is not known whether transaction ${transactionId} was ordered`,
      { transactionId, details },
      { cause: unknown },
    )
  }

  /**
   * Returns the orderers in order of preference. Those that were recently unreachable or unresponsive come last, as
   * they may be back.
   */
  private byPreference(): readonly BroadcastEndpoint[] {
    const orderers = this.orderers()
    if (orderers.length < 2) return orderers
    const first = this.rotation++ % orderers.length
    const byPreference = [...orderers.slice(first), ...orderers.slice(0, first)]
    return byPreference.sort(
      (one, other) => availabilityRank(one) - availabilityRank(other) || this.inFlightAt(one) - this.inFlightAt(other),
    )
  }

  private inFlightAt({ node }: BroadcastEndpoint): number {
    return this.inFlight.get(node) ?? 0
  }

  private addInFlight(orderer: BroadcastEndpoint, change: number): void {
    this.inFlight.set(orderer.node, this.inFlightAt(orderer) + change)
  }
}

function availabilityRank({ alive, isUnresponsive: isMute }: BroadcastEndpoint): number {
  if (!alive) return 2
  return isMute === true ? 1 : 0
}
