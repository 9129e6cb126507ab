import { bytes, embed, message, repeated, string, uint32 } from '@heddle/api/model'
import { NodeError } from '@heddle/core/internal/node/errors'
import { MAX_BINARY_PARTS, MAX_FIELDS_BYTES, MAX_LIST_ITEMS } from './limits.ts'

/** The call types of the gateway service. The type is the first byte of a message. */
export const GatewayCall = {
  EVALUATE: 0,
  ENDORSE: 1,
  SUBMIT: 2,
  COMMIT_STATUS: 3,
  EVENTS: 4,
  BLOCKS: 5,
  PRIVATE_BLOCKS: 6,
} as const

const WriteSet = message('heddle.BlockWriteSet', {
  txNumber: uint32(1),
  namespace: string(2),
  collection: string(3),
  rwset: bytes(4),
})

/** An item of the PRIVATE_BLOCKS stream. */
export const PrivateBlock = message('heddle.PrivateBlock', { block: bytes(1), writeSets: repeated(embed(2, WriteSet)) })

/** A decoded gateway message: the call type, JSON fields and binary parts. */
export interface GatewayMessage {
  readonly call: number
  readonly fields: Readonly<Record<string, unknown>>
  readonly bytes: readonly Uint8Array[]
}

/** Encodes the call type as one byte, followed by the JSON fields and the binary parts, each with a length prefix. */
export function encodeGatewayMessage(call: number, fields: object, ...bytes: readonly Uint8Array[]): Uint8Array {
  const all = [Buffer.from(JSON.stringify(fields)), ...bytes]
  const message = Buffer.allocUnsafe(1 + all.reduce((sum, part) => sum + 4 + part.length, 0))
  message[0] = call
  let at = 1
  for (const part of all) {
    at = message.writeUInt32BE(part.length, at)
    message.set(part, at)
    at += part.length
  }
  return message
}

/** @throws NodeError NODE_BAD_CALL */
export function decodeGatewayMessage(message: Uint8Array): GatewayMessage {
  const view = Buffer.from(message.buffer, message.byteOffset, message.byteLength)
  const parts: Buffer[] = []
  let at = 1
  while (at < view.length) {
    if (at + 4 > view.length || parts.length > MAX_BINARY_PARTS)
      throw bad('a length prefix is truncated, or there are too many parts')
    const length = view.readUInt32BE(at)
    at += 4
    if (at + length > view.length) throw bad('a part is longer than the message')
    parts.push(view.subarray(at, at + length))
    at += length
  }
  const [json, ...bytes] = parts
  if (json === undefined || json.length > MAX_FIELDS_BYTES) throw bad('the fields are missing or too large')
  let fields: unknown
  try {
    fields = JSON.parse(json.toString('utf8'))
  } catch (cause) {
    throw new NodeError('NODE_BAD_CALL', 'the fields of the call are not valid JSON', {}, { cause })
  }
  if (typeof fields !== 'object' || fields === null || Array.isArray(fields)) throw bad('the fields are not an object')
  return { call: view[0]!, fields: fields as Record<string, unknown>, bytes }
}

/**
 * Decodes a call, with only the fields that calls have. It stays in memory for as long as the call waits, and other JSON can take
 * twenty times its size.
 *
 * @throws NodeError NODE_BAD_CALL
 */
export function decodeGatewayCall(message: Uint8Array): GatewayMessage {
  const whole = decodeGatewayMessage(message)
  const text = (name: string) => (whole.fields[name] === undefined ? undefined : textField(whole, name))
  const fields = {
    transactionId: text('transactionId'),
    afterTransactionId: text('afterTransactionId'),
    chaincode: text('chaincode'),
    startBlock: numberField(whole, 'startBlock'),
    organizations: textsField(whole, 'organizations'),
    avoidConflicts: whole.fields.avoidConflicts !== false,
    timeout: numberField(whole, 'timeout'),
  }
  return { call: whole.call, fields, bytes: whole.bytes }
}

/**
 * Returns a required string field.
 *
 * @throws NodeError NODE_BAD_CALL
 */
export function textField({ fields }: GatewayMessage, name: string): string {
  const value = fields[name]
  if (typeof value !== 'string') throw bad(`'${name}' is not a string`)
  return value
}

/**
 * Returns an optional non-negative integer field.
 *
 * @throws NodeError NODE_BAD_CALL
 */
export function numberField({ fields }: GatewayMessage, name: string): number | undefined {
  const value = fields[name]
  if (value === undefined || (Number.isSafeInteger(value) && (value as number) >= 0)) return value as number | undefined
  throw bad(`'${name}' is not a non-negative integer`)
}

/**
 * Returns a required non-negative integer field.
 *
 * @throws NodeError NODE_BAD_CALL
 */
export function countField(parts: GatewayMessage, name: string): number {
  const value = numberField(parts, name)
  if (value === undefined) throw bad(`'${name}' is missing`)
  return value
}

/**
 * Returns an optional string list field.
 *
 * @throws NodeError NODE_BAD_CALL
 */
export function textsField({ fields }: GatewayMessage, name: string): readonly string[] | undefined {
  const value = fields[name]
  if (value === undefined) return undefined
  if (Array.isArray(value) && value.length <= MAX_LIST_ITEMS && value.every((each) => typeof each === 'string')) return value
  throw bad(`'${name}' is not a list of strings`)
}

/**
 * Returns a required binary part.
 *
 * @throws NodeError NODE_BAD_CALL
 */
export function bytesPart({ bytes }: GatewayMessage, index: number): Uint8Array {
  const part = bytes[index]
  if (part === undefined) throw bad(`part ${index} is missing`)
  return new Uint8Array(part.buffer, part.byteOffset, part.byteLength)
}

function bad(why: string): NodeError {
  return new NodeError('NODE_BAD_CALL', `malformed call: ${why}`, {})
}
