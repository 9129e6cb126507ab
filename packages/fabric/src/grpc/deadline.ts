import { MAX_TIMER_MS } from '@heddle/api/utilities'
import { Status } from '@heddle/client/protocol'
import { GrpcStatus } from './status.ts'

/** The length of each `grpc-timeout` unit, in milliseconds. */
const UNIT_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1000, m: 1, u: 1e-3, n: 1e-6 }

/**
 * Parses a `grpc-timeout` header, which has at most eight digits and a unit.
 *
 * @returns the timeout in milliseconds, or undefined if there is no header
 * @throws GrpcStatus INVALID_ARGUMENT
 */
export function timeoutOf(header: string | undefined): number | undefined {
  if (header === undefined) return undefined
  const unit = UNIT_MS[header.slice(-1)]
  const digits = header.slice(0, -1)
  if (unit === undefined || !/^[0-9]{1,8}$/.test(digits))
    throw new GrpcStatus(Status.INVALID_ARGUMENT, 'malformed grpc-timeout header')
  return Math.min(Number(digits) * unit, MAX_TIMER_MS)
}
