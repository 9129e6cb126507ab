import { ChaincodeError } from '../ports/chaincode-errors.ts'
import { raiseLimit, type SimulationLimits } from './limits.ts'

// Checks of keys, values and events that do not depend on the state. A runtime that forwards writes without waiting for
// the ledger runs them first: chaincode may return the error message, and every endorser must return the same response
// whatever its runtime.

/** @throws ChaincodeError CHAINCODE_BAD_KEY */
export function checkKey(key: string, { maxKeyBytes: limit }: SimulationLimits): void {
  if (!key.isWellFormed())
    throw new ChaincodeError('CHAINCODE_BAD_KEY', 'a key contains a lone surrogate, which UTF-8 cannot encode')
  // A UTF-16 code unit takes at most three bytes in UTF-8.
  if (key.length * 3 > limit && Buffer.byteLength(key, 'utf8') > limit)
    throw new ChaincodeError('CHAINCODE_BAD_KEY', `a key is longer than ${limit} bytes`, { limit })
}

/** @throws ChaincodeError CHAINCODE_BAD_KEY, CHAINCODE_VALUE_TOO_LARGE */
export function checkWritten(key: string, size: number, limits: SimulationLimits): void {
  if (key === '') throw new ChaincodeError('CHAINCODE_BAD_KEY', 'a key to write must not be empty')
  checkKey(key, limits)
  if (size <= limits.maxValueBytes) return
  const data = { size, limit: limits.maxValueBytes }
  throw new ChaincodeError(
    'CHAINCODE_VALUE_TOO_LARGE',
    `${size} bytes exceed the limit of ${data.limit}; ${raiseLimit('valueBytes')}`,
    data,
  )
}

/** @throws ChaincodeError CHAINCODE_BAD_ARGUMENT, CHAINCODE_VALUE_TOO_LARGE */
export function checkEvent(name: string, payload: Uint8Array, { maxValueBytes: limit }: SimulationLimits): void {
  if (name === '') throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', 'an event must have a name')
  if (!name.isWellFormed()) throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', 'the name of an event must be well-formed text')
  if (name.length + payload.length > limit)
    throw new ChaincodeError(
      'CHAINCODE_VALUE_TOO_LARGE',
      `an event exceeds the limit of ${limit} bytes; ${raiseLimit('valueBytes')}`,
      { limit },
    )
}
