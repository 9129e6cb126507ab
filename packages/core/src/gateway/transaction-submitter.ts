import { HeddleError } from '@heddle/api'
import { encodeEnvelope } from '@heddle/api/internal/model/hot-encoder'
import { EnvelopeView } from '@heddle/api/ledger'
import type { Ordered } from '@heddle/api/ordering-service'
import { messageOf } from '@heddle/api/utilities'
import type { SubmitCall } from '@heddle/client/internal/gateway/connection'
import { type ErrorDetail, reasonOf, SubmitError } from '@heddle/client/internal/gateway/errors'
import { during, NO_STEP, type Step } from '../extension-points/step-recorder.ts'
import type { BroadcastEndpoint } from './broadcast/broadcast-endpoint.ts'
import { isOutdated } from './broadcast/broadcast-endpoint.ts'
import type { BroadcastFailure } from './broadcast/broadcast-in-turn.ts'
import { broadcastInTurn } from './broadcast/broadcast-in-turn.ts'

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
   * Resolves when the envelope is durably ordered; see `broadcastInTurn`.
   *
   * @param isCommitted called at the end if the outcome is unknown, or if the transaction's deadline has passed
   * @param configSequence the config sequence of the gateway's peer; a rejection by an orderer with an older config is
   * not final
   * @param height the number of blocks of the gateway's peer
   * @returns the orderer's response, or undefined if the transaction was found to be committed
   * @throws SubmitError
   */
  async submit(
    call: SubmitCall,
    signal: AbortSignal | undefined,
    isCommitted: () => Promise<boolean>,
    configSequence = 0,
    height = 0,
    step: Step = NO_STEP,
  ): Promise<Ordered | undefined> {
    const { transactionId } = call
    const envelope = new EnvelopeView(encodeEnvelope(call.payload, call.signature))
    const send = async (orderer: BroadcastEndpoint, onUnresponsive: () => void): Promise<Ordered> => {
      this.addInFlight(orderer, 1)
      try {
        return await during(step.child('call orderer', orderer.node), orderer.broadcast(envelope, signal, onUnresponsive, height))
      } finally {
        this.addInFlight(orderer, -1)
      }
    }
    const outcome = await broadcastInTurn(this.byPreference(), send, (refusal) => !isOutdated(refusal, configSequence))
    if (outcome.status === 'ordered') return outcome.ordered
    const { status, decisive, failures } = outcome
    const details = failures.map(detailOf)
    if (status === 'refused') {
      // An orderer that is behind takes the copy of a committed transaction for a late one.
      if (details.some(({ code }) => code === 'ORDER_DEADLINE_PASSED') && (await isCommitted())) return undefined
      const message = `${decisive!.orderer.node}: ${messageOf(decisive!.error)}`
      throw new SubmitError('SUBMIT_REFUSED', message, { transactionId, details }, { cause: decisive!.error })
    }
    if (status === 'unavailable') {
      const message = `no orderer of ${call.channel} accepted transaction ${transactionId}${reasonOf(details)}`
      throw new SubmitError('SUBMIT_UNAVAILABLE', message, { transactionId, details })
    }
    if (await isCommitted()) return undefined
    throw new SubmitError(
      'OUTCOME_UNKNOWN',
      `it is not known whether transaction ${transactionId} was ordered`,
      { transactionId, details },
      { cause: decisive!.error },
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

function detailOf({ orderer: { node, mspId }, error }: BroadcastFailure): ErrorDetail {
  return { node, mspId, message: messageOf(error), ...(error instanceof HeddleError ? { code: error.code } : {}) }
}

function availabilityRank({ alive, isUnresponsive: isMute }: BroadcastEndpoint): number {
  if (!alive) return 2
  return isMute === true ? 1 : 0
}
