import type { LedgerAccess } from '@heddle/api/chaincode-runtime'
import type { LimitedLedger } from '@heddle/api/internal/endorsement/limits'
import { errorCatalog, HeddleError, messageOf } from '@heddle/api/internal/model/errors'
import { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'

/** A chaincode's call of the ledger: its number (0 if no reply is needed), the method, and the arguments. */
export type LedgerOperation = readonly [number: number, method: keyof LedgerAccess, ...args: readonly unknown[]]

/**
 * The reply to an operation: its number, whether it succeeded, the value or the error, and the bytes of private writes that the chaincode
 * may then make without waiting. Without those, it waits for each.
 */
export type LedgerReply = readonly [number: number, ok: boolean, value: unknown, bytesLeft?: number]

/** A runtime with little memory must not hold many writes. */
const MAX_UNAWAITED_BYTES = 1024 * 1024

/** Returns the reply to an operation that has just ended. */
export function ledgerReply(ledger: LedgerAccess, number: number, ok: boolean, value: unknown): LedgerReply {
  const { resultsBytesLeft = 0 } = ledger as Partial<LimitedLedger>
  return [number, ok, value, Math.min(resultsBytesLeft, MAX_UNAWAITED_BYTES)]
}

/** An error in a form that can be sent to another thread or process. */
export interface PlainError {
  readonly code: string | undefined
  readonly message: string
  readonly data: Readonly<Record<string, unknown>> | undefined
}

/** Converts an error to plain data. Only a ChaincodeError or a refusal of the input keeps its code and data. */
export function plainError(error: unknown): PlainError {
  const isKept = error instanceof ChaincodeError || (error instanceof HeddleError && error.duty === 'fix-input')
  if (isKept) return { code: error.code, message: messageOf(error), data: error.data }
  const message = messageOf(error)
  return { code: undefined, message, data: undefined }
}

export function restoredError({ code, message, data }: PlainError): Error {
  if (code === undefined) return new Error(message)
  // Chaincode gets the exact message; see ChaincodeError.
  if (errorCatalog.get(code)?.family !== 'ChaincodeError')
    return Object.assign(new HeddleError(code, 'fix-input', message, data), { message })
  return new ChaincodeError(code as ChaincodeError['code'], message, data)
}

/** Returns the bytes in a buffer of their own, because cloning a view clones its entire buffer. */
export function compact(bytes: Uint8Array): Uint8Array {
  return bytes.byteLength === bytes.buffer.byteLength && bytes.constructor === Uint8Array ? bytes : new Uint8Array(bytes)
}
