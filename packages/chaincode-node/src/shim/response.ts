import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { messageOf } from '@heddle/api/internal/model/errors'
import { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'

/** The status codes of a chaincode response. A status below 400 is endorsed, and 500 or more is an error. */
export const RESPONSE_CODE = Object.freeze({ OK: 200, ERRORTHRESHOLD: 400, ERROR: 500 })

const NONE = new Uint8Array(0)

/** Creates a success response, which is endorsed. */
export function success(payload?: Uint8Array | string): ChaincodeResponse {
  return { status: RESPONSE_CODE.OK, message: '', payload: bytesOf(payload) ?? NONE }
}

/** Creates an error response, which is not endorsed. */
export function error(message: string): ChaincodeResponse {
  return { status: RESPONSE_CODE.ERROR, message, payload: NONE }
}

/**
 * Converts the result of a chaincode function to a response. Nothing, a string or bytes are a success with that
 * payload; an object with a numeric `status` is used as the response.
 *
 * @throws ChaincodeError CHAINCODE_BAD_RESPONSE for anything else
 */
export function toResponse(returned: unknown): ChaincodeResponse {
  if (returned === undefined || returned === null) return success()
  if (typeof returned === 'string' || returned instanceof Uint8Array) return success(returned)
  if (typeof returned === 'object' && 'status' in returned) {
    const { status, message, payload } = returned as { status: unknown; message?: unknown; payload?: unknown }
    const bytes = bytesOf(payload)
    // Chaincode written for fabric-shim often passes the error itself, as in `shim.error(error)`.
    const text = message instanceof Error ? message.message : (message ?? '')
    if (Number.isInteger(status) && (status as number) > 0 && typeof text === 'string' && bytes !== undefined) {
      const response = { status: status as number, message: text.toWellFormed(), payload: bytes }
      return message instanceof Error ? { ...response, thrown: message } : response
    }
    throw new ChaincodeError(
      'CHAINCODE_BAD_RESPONSE',
      'the chaincode returned a response whose status, message or payload has the wrong type',
    )
  }
  throw new ChaincodeError(
    'CHAINCODE_BAD_RESPONSE',
    `the chaincode returned ${describe(returned)}; return bytes, text, nothing or a response`,
  )
}

/** Converts an exception of a chaincode to a response with status 500. */
export function thrownResponse(thrown: unknown): ChaincodeResponse {
  let message: string
  try {
    message = messageOf(thrown)
  } catch {
    message = 'the chaincode threw a value that cannot be converted to a string'
  }
  return { ...error(message.toWellFormed()), thrown }
}

function bytesOf(value: unknown): Uint8Array | undefined {
  if (value === undefined || value === null) return NONE
  if (typeof value === 'string') return Buffer.from(value)
  // Copy the bytes, because the chaincode may reuse its buffer.
  return value instanceof Uint8Array ? new Uint8Array(value) : undefined
}

function describe(value: unknown): string {
  return typeof value === 'object' ? 'an object without a status' : `a ${typeof value}`
}
