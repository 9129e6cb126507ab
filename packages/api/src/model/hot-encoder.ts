import { ChaincodeAction } from './messages/proposal.ts'
import type { Endorsement } from './messages/proposal-response.ts'
import type { Input } from './protobuf/message.ts'
import { Writer } from './protobuf/writer.ts'

// Handwritten encoders for the messages of every transaction. They write several nested levels backwards into one
// buffer in one pass. Tests compare their bytes with those of the declared message types.

/** The fields that a transaction copies from its proposal. */
export interface ProposalBytes {
  /** The serialized common.Header. */
  readonly header: Uint8Array
  /** The serialized common.SignatureHeader inside the header. */
  readonly signatureHeader: Uint8Array
  /** The serialized protos.ChaincodeInvocationSpec, which excludes transient data. */
  readonly input: Uint8Array
}

/** The space reserved for tags and length prefixes. */
const FRAMING_BYTES = 256

/**
 * Encodes the common.Payload of an endorser transaction with one action, which the client signs.
 *
 * Payload { header, data: Transaction { actions { header, payload: ChaincodeActionPayload } } }
 *
 * @param responsePayload the serialized protos.ProposalResponsePayload
 */
export function encodeTransactionPayload(
  { header, signatureHeader, input }: ProposalBytes,
  responsePayload: Uint8Array,
  endorsements: readonly Readonly<Endorsement>[],
): Uint8Array {
  let size = FRAMING_BYTES + header.length + signatureHeader.length + input.length + responsePayload.length
  for (const { endorser, signature } of endorsements) size += endorser.length + signature.length + 16
  const writer = new Writer(size)
  for (let i = endorsements.length - 1; i >= 0; i--) {
    const end = writer.written
    writer.bytesField(endorsements[i]!.signature, 0x12)
    writer.bytesField(endorsements[i]!.endorser, 0x0a)
    writer.close(end, 0x12)
  }
  writer.bytesField(responsePayload, 0x0a)
  writer.close(0, 0x12)
  const proposed = writer.written
  writer.bytesField(input, 0x0a)
  // An empty payload is omitted, like every empty byte string.
  if (writer.written > proposed) writer.close(proposed, 0x0a)
  writer.close(0, 0x12)
  writer.bytesField(signatureHeader, 0x0a)
  writer.close(0, 0x0a)
  writer.close(0, 0x12)
  writer.byteString(header)
  writer.varint32(0x0a)
  return writer.finish()
}

/** Encodes the protos.ProposalResponsePayload, which each endorser signs followed by its own identity. */
export function encodeProposalResponsePayload(proposalHash: Uint8Array, action: Input<ChaincodeAction>): Uint8Array {
  const writer = new Writer()
  try {
    ChaincodeAction.write(action, writer)
    if (writer.written > 0) writer.close(0, 0x12)
    writer.bytesField(proposalHash, 0x0a)
  } catch (error) {
    writer.release()
    throw error
  }
  return writer.finish()
}

/** Encodes a common.Envelope. */
export function encodeEnvelope(payload: Uint8Array, signature: Uint8Array): Uint8Array {
  const writer = new Writer(payload.length + signature.length + FRAMING_BYTES)
  writer.bytesField(signature, 0x12)
  writer.bytesField(payload, 0x0a)
  return writer.finish()
}
