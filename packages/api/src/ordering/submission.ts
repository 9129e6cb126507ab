import type { EnvelopeView } from '../model/envelope-view.ts'
import { type Cost, type CostContext, costExcess } from '../model/transaction-cost.ts'
import type { Submission } from '../ports/ordering-service.ts'
import { OrderError } from './errors.ts'

/** Returns the size that counts toward batch limits: the payload plus the signature, in bytes. */
export function envelopeSize(envelope: EnvelopeView): number {
  return envelope.payload.length + envelope.signature.length
}

/** Returns the submission for an envelope that has passed the ingress filters under a configuration. */
export function submissionOf(envelope: EnvelopeView, configSequence: number): Submission {
  return { envelope, size: envelopeSize(envelope), cost: envelope.cost, configSequence }
}

/** Returns the error for an envelope that costs more than the channel's maximum. */
export function costRefusal(cost: Cost, config: CostContext): OrderError | undefined {
  const excess = costExcess(cost, config)
  return excess && new OrderError('ORDER_TOO_LARGE', excess.message, excess.data)
}

/**
 * Returns how much of a queue's capacity an envelope takes. Its bytes stand for memory, and its cost for the work that it is going to cause,
 * so one capacity bounds both. An ordinary transaction with two endorsements weighs about 12,500.
 */
export function queueWeight({ bytes, cost }: Pick<EnvelopeView, 'bytes' | 'cost'>): number {
  return Math.max(bytes.length, Math.ceil(cost.total / 2))
}

/** Returns the serialized form of an envelope in a batch. */
export function envelopeBytes(envelope: Uint8Array | EnvelopeView): Uint8Array {
  return envelope instanceof Uint8Array ? envelope : envelope.bytes
}
