// A session carries many unary calls on one bidirectional gRPC stream, because starting a gRPC call costs more than most calls do.
//
// Each gRPC message is a batch of the records that were ready together. The client sends an empty batch first, and the server answers it with a
// nonce. That exchange fails on a server without sessions and stalls in a proxy that cannot stream, so the client then keeps to ordinary calls.

import { bool, bytes, embed, repeated, string, uint32, uint64 } from '@heddle/api/internal/model/protobuf/field'
import { message } from '@heddle/api/internal/model/protobuf/message'
import { sha256 } from '@heddle/api/internal/model/sha256'
import type { Infer } from '@heddle/api/model'

export const SESSION = '/heddle.Gateway/Session'

/** The method that takes an {@link IdentityProof}. It exists only within a session. */
export const PROVE_IDENTITY = '/heddle.Gateway/ProveIdentity'

/** A node answers this method with an empty message if it also serves Heddle's transport on the same port. */
export const IDENTIFY = '/heddle.Node/Identify'

/** With this header, the gateway neither holds a proposal nor holds others for its sake. Its value is ignored. */
export const ALLOW_CONFLICTS = 'heddle-allow-conflicts'

/** A unary call. `timeoutMs` is 0 if the call has no deadline. Only a client that sets `wantsProblems` gets records with a `problem`. */
export const SessionCall = message('heddle.SessionCall', {
  path: string(1),
  request: bytes(2),
  timeoutMs: uint32(3),
  allowsConflicts: bool(4),
  wantsProblems: bool(5),
})
export type SessionCall = Infer<typeof SessionCall>

/**
 * Starts a call under an ID that is not in use or, without `call`, cancels the call that has the ID. If the call succeeds, the server starts
 * `followUp` under the same ID. That is how the status of a transaction is pushed after its submission.
 */
export const RequestRecord = message('heddle.RequestRecord', {
  id: uint32(1),
  call: embed(2, SessionCall),
  followUp: embed(3, SessionCall),
})
export type RequestRecord = Infer<typeof RequestRecord>

export const RequestBatch = message('heddle.RequestBatch', { records: repeated(embed(1, RequestRecord)) })

/**
 * The response of a call, or a part of it if `hasMore` is set. A failed call has instead what gRPC would send in its trailers. A record
 * with a `problem` has nothing else, and says what a slow call is waiting for.
 */
export const ResponseRecord = message('heddle.ResponseRecord', {
  id: uint32(1),
  response: bytes(2),
  hasMore: bool(3),
  status: uint32(4),
  message: string(5),
  details: bytes(6),
  exactError: bytes(7),
  problem: string(8),
})
export type ResponseRecord = Infer<typeof ResponseRecord>

/** The first batch has the nonce and the number of calls that may be open at once. `isClosing` asks the client to start no more calls. */
export const ResponseBatch = message('heddle.ResponseBatch', {
  records: repeated(embed(1, ResponseRecord)),
  nonce: bytes(2),
  maxCalls: uint32(3),
  isClosing: bool(4),
})

/** Proves that the client has the key of an identity, for one channel in one session. `signature` is over {@link proofMessage}. */
export const IdentityProof = message('heddle.IdentityProof', { channel: string(1), identity: bytes(2), signature: bytes(3) })

/**
 * What a peer sends to Heddle's client on a quiet stream of chaincode events: the block at which it can resume. It is also a
 * gateway.ChaincodeEventsResponse without events.
 */
export const EventsProgress = message('heddle.EventsProgress', { nextBlock: uint64(2), previousHash: bytes(1000) })

const ProofContent = message('heddle.ProofContent', { nonce: bytes(1), channel: string(2), identity: bytes(3) })

/** No protobuf message and no DER structure starts with a zero byte, so Fabric and Heddle read nothing else into this. */
const PROOF_PREFIX = Buffer.from('\0Heddle session proof 1\0')

/**
 * Returns the message that a client signs to prove its identity. The server chooses the nonce, so only its hash appears in the message.
 *
 * A proof cannot be tied to the TLS connection, because a proxy may end that. A hostile peer could therefore pass on the nonce of another
 * peer. The proof names the channel so that this peer gains only the commit statuses of a channel that the client already asks it about.
 */
export function proofMessage(nonce: Uint8Array, channel: string, identity: Uint8Array): Uint8Array {
  return Buffer.concat([PROOF_PREFIX, sha256(ProofContent.encode({ nonce, channel, identity }))])
}
