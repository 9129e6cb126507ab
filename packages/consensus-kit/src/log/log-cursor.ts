import { LogError } from '@heddle/api/internal/ordering/errors'
import type { LogRecord, OrderedLog, Position } from '@heddle/api/internal/ports/ordered-log'
import { sha256 } from '@heddle/api/model'
import type { Tip } from '@heddle/api/ordering-service'
import { compareBytes, LogMetadata } from './log-record.ts'

const DIGEST_BYTES = 16
const EMPTY = new Uint8Array(0)

/** The last record that an orderer has consumed, with what it needs to find that record again. */
export interface LogCursor {
  readonly position: Position
  /** The position of the record before it. */
  readonly previous: Position
  /** Its content, if this process has read it. */
  readonly data?: Uint8Array
  /** Otherwise the digest of its content, if the block has one. */
  readonly digest?: Uint8Array
}

/** The cursor before the first record. */
export const LOG_START: LogCursor = { position: EMPTY, previous: EMPTY }

/** Returns the cursor that a block stores. */
export function cursorOf({ consenterMetadata }: Tip): LogCursor {
  if (consenterMetadata.length === 0) return LOG_START
  const { position, previous, digest } = LogMetadata.decode(consenterMetadata)
  return digest.length === 0 ? { position, previous } : { position, previous, digest }
}

/** Returns the consenter metadata of a block that ends at a cursor. */
export function encodeCursor(cursor: LogCursor): Uint8Array {
  return LogMetadata.encode({ position: cursor.position, previous: cursor.previous, digest: digestOf(cursor) ?? EMPTY })
}

/** Returns whether `readAfter` can check the record at a cursor. */
export function isVerifiable({ data, digest }: LogCursor): boolean {
  return data !== undefined || digest !== undefined
}

/**
 * Yields the records after a cursor. It starts one record earlier and requires that record to be unchanged: retention removes records
 * from the front, so nothing after a surviving record is missing.
 *
 * @throws LogError LOG_TRUNCATED if the record is gone or different, LOG_CORRUPT if positions do not ascend
 */
export async function* readAfter(log: OrderedLog, cursor: LogCursor, signal: AbortSignal): AsyncGenerator<readonly LogRecord[]> {
  let expected = digestOf(cursor)
  let last = expected === undefined ? cursor.position : cursor.previous
  let hasRead = false
  try {
    for await (const records of log.read(last, signal)) {
      if (records.length === 0) continue
      hasRead = true
      for (const { position } of records) {
        if (compareBytes(position, last) <= 0) throw notAscending(position)
        last = position
      }
      if (expected === undefined) yield records
      else {
        assertUnchanged(records[0]!, cursor.position, expected)
        expected = undefined
        if (records.length > 1) yield records.slice(1)
      }
    }
  } catch (error) {
    if (hasRead || expected === undefined || !(error instanceof LogError && error.code === 'LOG_TRUNCATED')) throw error
    // A log that reports its own losses will also report whether they extend beyond the cursor.
    yield* readAfter(log, { position: cursor.position, previous: EMPTY }, signal)
  }
}

function assertUnchanged(record: LogRecord, position: Position, digest: Uint8Array): void {
  const isPresent = compareBytes(record.position, position) === 0
  if (isPresent && compareBytes(digestOf(record)!, digest) === 0) return
  const at = Buffer.from(position).toString('hex')
  const message = `the last consumed record, at position ${at}, ${isPresent ? 'has changed' : 'is no longer in its place in the log'}`
  throw new LogError('LOG_TRUNCATED', message, { position: at })
}

function notAscending(position: Position): LogError {
  return new LogError('LOG_CORRUPT', 'the log returned a position at or before one that it had already returned', {
    position: Buffer.from(position).toString('hex'),
  })
}

function digestOf({ data, digest }: Pick<LogCursor, 'data' | 'digest'>): Uint8Array | undefined {
  return data === undefined ? digest : sha256(data).subarray(0, DIGEST_BYTES)
}
