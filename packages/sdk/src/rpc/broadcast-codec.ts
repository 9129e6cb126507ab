import type { Ordered } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { decodeError, encodeError } from '@heddle/api/transport'
import { MAX_BATCH_ENVELOPES } from './limits.ts'

/** The outcome of one envelope in a batch. */
export type Outcome = Ordered | Error

/** The first byte of an outcome. It is followed by an 8-byte block number, or by an error with a 4-byte length prefix. */
const ORDERED = 0
const FAILED = 1

/** Encodes a request as a sequence of length-prefixed envelopes, after `offset` bytes that the caller must fill. */
export function encodeBatch(envelopes: readonly Uint8Array[], offset = 0): Buffer {
  let length = offset
  for (const envelope of envelopes) length += 4 + envelope.length
  const bytes = Buffer.allocUnsafeSlow(length)
  let at = offset
  for (const envelope of envelopes) {
    at = bytes.writeUInt32BE(envelope.length, at)
    bytes.set(envelope, at)
    at += envelope.length
  }
  return bytes
}

/**
 * Decodes a request. The envelopes are views of the message.
 *
 * @throws OrderError ORDER_MALFORMED_ENVELOPE
 */
export function decodeBatch(message: Uint8Array): Uint8Array[] {
  const envelopes: Uint8Array[] = []
  let at = 0
  while (at < message.length) {
    if (at + 4 > message.length || envelopes.length === MAX_BATCH_ENVELOPES) throw malformed()
    const length = uint32(message, at)
    at += 4
    if (at + length > message.length) throw malformed()
    envelopes.push(message.subarray(at, at + length))
    at += length
  }
  if (envelopes.length === 0) throw malformed()
  return envelopes
}

/** Encodes a response, with the outcomes in the order of their envelopes. */
export function encodeOutcomes(outcomes: readonly Outcome[]): Uint8Array {
  const errors = outcomes.map((outcome) => (outcome instanceof Error ? encodeError(outcome) : undefined))
  let length = 0
  for (const error of errors) length += error === undefined ? 9 : 5 + error.length
  const bytes = Buffer.allocUnsafeSlow(length)
  let at = 0
  for (const [i, error] of errors.entries()) {
    if (error === undefined) {
      const { blockNumber } = outcomes[i] as Ordered
      bytes[at] = ORDERED
      bytes.writeUInt32BE(Math.floor(blockNumber / 2 ** 32), at + 1)
      at = bytes.writeUInt32BE(blockNumber % 2 ** 32, at + 5)
    } else {
      bytes[at] = FAILED
      at = bytes.writeUInt32BE(error.length, at + 1)
      bytes.set(error, at)
      at += error.length
    }
  }
  return bytes
}

/** Decodes a response. Returns undefined if it is malformed or does not have `count` outcomes. */
export function decodeOutcomes(
  message: Uint8Array,
  count: number,
  where: { readonly to: string; readonly service: string; readonly channel: string },
): Outcome[] | undefined {
  const outcomes: Outcome[] = []
  let at = 0
  while (at < message.length) {
    if (outcomes.length === count) return undefined
    const kind = message[at++]
    if (kind === ORDERED && at + 8 <= message.length) {
      outcomes.push({ blockNumber: uint32(message, at) * 2 ** 32 + uint32(message, at + 4) })
      at += 8
    } else if (kind === FAILED && at + 4 <= message.length && at + 4 + uint32(message, at) <= message.length) {
      const end = at + 4 + uint32(message, at)
      outcomes.push(decodeError(message.subarray(at + 4, end), where))
      at = end
    } else return undefined
  }
  return outcomes.length === count ? outcomes : undefined
}

function uint32(bytes: Uint8Array, at: number): number {
  return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0
}

function malformed(): OrderError {
  return new OrderError('ORDER_MALFORMED_ENVELOPE', 'the request is not a valid batch of envelopes')
}
