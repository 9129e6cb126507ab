import { orderingDeadlineOf } from '@heddle/api/internal/model/ordering-deadline'
import type { EnvelopeView } from '@heddle/api/ledger'
import { EndorserTransactionView } from '@heddle/api/ledger'
import { decoded, HeaderType } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import type { Clock } from '@heddle/api/utilities'
import type { InFlightEnvelopes } from './in-flight-envelopes.ts'

/**
 * Returns the error for a transaction that arrives after the deadline in its endorsed response. It reads the clock, so it is only for
 * an envelope from a client, and never for one that an orderer has already accepted.
 */
export function deadlineRefusal(envelope: EnvelopeView, clock: Clock, inFlight: InFlightEnvelopes): OrderError | undefined {
  const { type, data, txId } = envelope
  if (type !== HeaderType.ENDORSER_TRANSACTION) return undefined
  // The envelope's own view would retain what it decodes for as long as the envelope is in flight.
  const response = decoded(() => new EndorserTransactionView(data).actions[0]?.chaincodeAction.response)
  const time = response && orderingDeadlineOf(response.message)
  if (time === undefined || clock.now() <= time) return undefined
  const deadline = new Date(time).toISOString()
  const passed = `transaction ${txId} had to be ordered by ${deadline}`
  // A copy does not join its original if it was signed again, or if the first caller has stopped waiting.
  if (inFlight.entries().some(({ submitted, view }) => submitted && view.txId === txId))
    return new OrderError('ORDER_OUTCOME_UNKNOWN', `${passed}, and a copy that arrived in time may still be`, { txId, deadline })
  const message = `${passed}, and it is now ${new Date(clock.now()).toISOString()}; it will not be committed, unless another copy reached an orderer in time`
  return new OrderError('ORDER_DEADLINE_PASSED', message, { txId, deadline })
}
