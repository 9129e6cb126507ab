/*
 * The protocol between peers has two requests. An offer names write sets that the sender holds, and a pull asks for write sets. A peer
 * that accepts an offer pulls the sets from its sender, and answers the offer when they are durable.
 *
 * Values therefore travel only in the response to a pull. The responder knows the caller's authenticated identity at that point, so
 * eligibility is decided in one place, and a peer that endorsed the same transaction is not sent the values again.
 */
import { bytes, embed, enumeration, type Infer, type Input, message, repeated, string, uint32, uint64 } from '@heddle/api/model'

/** The services of the Transport port. */
export const OFFER = 'private-data-offer'
export const PULL = 'private-data-pull'

/** Names a write set by transaction ID and hash, by its position in the chain, or both. */
const Reference = message('heddle.WriteSetReference', {
  namespace: string(1),
  collection: string(2),
  txId: string(3),
  hash: bytes(4),
  /** 0 if the transaction is not in a block yet. */
  blockNumber: uint64(5),
  txNumber: uint32(6),
  /** In an offer, the MSP ID of the transaction's client. */
  creator: string(7),
})
export type Reference = Infer<typeof Reference>
export type ReferenceInput = Input<Reference>

/** An offer or a pull. */
export const Request = message('heddle.PrivateDataRequest', {
  /** The caller's height. A peer that is behind it may not know a collection or a member yet. */
  height: uint64(1),
  references: repeated(embed(2, Reference)),
})
export type Request = Infer<typeof Request>

export const Status = { MISSING: 0, OK: 1, NOT_A_MEMBER: 2, STORE_FULL: 3 } as const

const Answer = message('heddle.WriteSetAnswer', { status: enumeration(1), rwset: bytes(2) })
export type Answer = Infer<typeof Answer>
export type AnswerInput = Input<Answer>

/** The answers in the order of the references. The response to a pull may end early, after at least one. */
export const Response = message('heddle.PrivateDataResponse', { answers: repeated(embed(1, Answer)) })
