import { type Duty, type ErrorData, errorCatalog, HeddleError, messageOf } from '../model/errors.ts'
import { TransportError } from './transport-errors.ts'

/** Maximum size of an encoded error, which fits in one chunk. A larger error is abridged or loses its data. */
const MAX_ERROR_BYTES = 8 * 1024
const MAX_ERROR_MESSAGE_LENGTH = 1024
const SHORT_MESSAGE_LENGTH = 200
const CODE = /^[A-Z][A-Z0-9_]{0,79}$/
const DUTIES: readonly string[] = ['retry', 'ask-status', 'fix-input', 'fix-config', 'fix-chaincode', 'tell-operator']

/** Encodes a HeddleError with its code, duty, message and data. Of any other error, only the message is sent. */
export function encodeError(error: unknown): Buffer {
  if (!(error instanceof HeddleError)) {
    const message = (error as Error | undefined)?.message ?? String(error)
    return Buffer.from(JSON.stringify({ message: String(message).slice(0, MAX_ERROR_MESSAGE_LENGTH) }))
  }
  const { code, duty, data } = error
  const message = messageOf(error).slice(0, MAX_ERROR_MESSAGE_LENGTH)
  try {
    const whole = Buffer.from(JSON.stringify({ code, duty, message, data }, plain))
    if (whole.length <= MAX_ERROR_BYTES) return whole
    for (const details of abridged(data.details)) {
      const short = { code, duty, message: message.slice(0, SHORT_MESSAGE_LENGTH), data: { ...data, details, trace: undefined } }
      const bytes = Buffer.from(JSON.stringify(short, plain))
      if (bytes.length <= MAX_ERROR_BYTES) return bytes
    }
  } catch {
    // Data that is not JSON-serializable, such as a circular structure, is omitted.
  }
  return Buffer.from(JSON.stringify({ code, duty, message }))
}

/** Yields ever shorter forms of the errors of several nodes. The first node's message stays whole if it can, since a client parses it. */
function* abridged(details: unknown): Generator<object[]> {
  if (!Array.isArray(details) || details.length === 0) return
  const clipped = details.map((each) => ({ ...each, message: String(each.message).slice(0, SHORT_MESSAGE_LENGTH) }))
  yield* [details, clipped.with(0, details[0]), [details[0]], clipped, [clipped[0]]]
}

/** Decodes an error. If this process knows its code, the result is an `instanceof` the code's error family. */
export function decodeError(
  bytes: Uint8Array,
  where: { readonly to: string; readonly service: string; readonly channel: string },
): Error {
  const failed = (message: string): TransportError =>
    new TransportError('TRANSPORT_HANDLER_FAILED', `${where.service} on ${where.to} failed: ${message}`, { ...where })
  if (bytes.length > MAX_ERROR_BYTES) return failed(`the error has ${bytes.length} bytes`)
  let value: { code?: unknown; duty?: unknown; message?: unknown; data?: unknown } | null
  try {
    value = JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('utf8')) as typeof value
  } catch {
    return failed('the error cannot be read')
  }
  const message = typeof value?.message === 'string' ? value.message.slice(0, MAX_ERROR_MESSAGE_LENGTH) : 'no message'
  const { code, duty, data } = value ?? {}
  if (typeof code !== 'string' || !CODE.test(code) || typeof duty !== 'string' || !DUTIES.includes(duty)) return failed(message)
  const details = typeof data === 'object' && data !== null && !Array.isArray(data) ? (data as ErrorData) : {}
  const Family = familyOf(errorCatalog.get(code)?.family)
  return new Family(code, duty as Duty, message, details)
}

const families = new Map<string, typeof HeddleError>()

/** Returns a class whose instances pass `instanceof` checks for the named family. */
function familyOf(name: string | undefined): typeof HeddleError {
  if (name === undefined) return HeddleError
  let known = families.get(name)
  if (known === undefined) {
    const wanted: string = name
    known = class extends HeddleError {
      static override readonly family: readonly string[] = ['HeddleError', wanted]
    }
    // Consoles and test runners print the class name.
    Object.defineProperty(known, 'name', { value: name })
    families.set(name, known)
  }
  return known
}

function plain(_key: string, value: unknown): unknown {
  if (typeof value === 'bigint') return value.toString()
  if (value instanceof Error) return value.message
  return value
}
