import assert from 'node:assert/strict'
import {
  compareBytes,
  type LogChannel,
  type LogRecord,
  type OrderedLog,
  type OrderedLogProvider,
  type Position,
} from '@heddle/consensus-kit'
import type { BackendHooks } from '../backend.ts'
import { observed } from '../intercepted.ts'
import { awaiting, progress, turn } from '../wait.ts'

/** An ordered log under test. */
export interface OrderedLogSubject extends BackendHooks {
  readonly provider: OrderedLogProvider
  /** Opens another connection to the same logs, as a second node would. Without it, the tests use the first connection. */
  another?(): Promise<OrderedLogProvider>
  /** Stops everything and reconnects, as after a restart. Only logs that outlive the process provide it. */
  reopen?(): Promise<OrderedLogProvider>
  /**
   * Connects as an orderer of a new network would: to the same backend, but with an empty data folder. Only logs that are kept in that
   * folder need it. Default: `another`.
   */
  otherNetwork?(): Promise<OrderedLogProvider>
  dispose(): Promise<void>
}

export const LOG_NAME = 'conformance'
export const START = new Uint8Array(0)
export const bytes = (text: string): Uint8Array => Buffer.from(text)
export const text = (data: Uint8Array): string => Buffer.from(data).toString()

export const channelInfo: LogChannel = { genesisHash: new Uint8Array(32), members: ['conformance'], largestRecord: 1024 * 1024 }

/** @param chain tells chains apart. No two have the same genesis hash, even if their channels differ. */
export async function open(provider: OrderedLogProvider, channel = LOG_NAME, chain = 0): Promise<OrderedLog> {
  await provider.start()
  return openOn(provider, channel, chain)
}

/** Like `open`, on a provider that has been started. The host starts each only once. */
export async function openOn(provider: OrderedLogProvider, channel: string, chain: number): Promise<OrderedLog> {
  const log = await provider.open(channel, { ...channelInfo, genesisHash: new Uint8Array(32).fill(chain) })
  await log.start()
  return observed(log, progress)
}

/** Reads the records after a position until `enough` returns true. */
export async function take(
  log: OrderedLog,
  after: Position,
  enough: (records: readonly LogRecord[]) => boolean,
  abort = new AbortController(),
): Promise<LogRecord[]> {
  const taken: LogRecord[] = []
  try {
    const what = (): string =>
      `a reader to yield every record that was appended after its position; it has yielded ${taken.length}`
    return await awaiting(what, read(log, after, enough, abort.signal, taken))
  } finally {
    abort.abort()
  }
}

async function read(
  log: OrderedLog,
  after: Position,
  enough: (records: readonly LogRecord[]) => boolean,
  signal: AbortSignal,
  taken: LogRecord[],
): Promise<LogRecord[]> {
  for await (const records of log.read(after, signal)) {
    for (const record of records) {
      progress()
      const previous = taken.at(-1)?.position ?? after
      assert.ok(compareBytes(record.position, previous) > 0, 'positions must ascend and be after the requested position')
      // Normalize the class, so that a Buffer equals a Uint8Array with the same bytes.
      taken.push({ position: Uint8Array.from(record.position), data: Uint8Array.from(record.data) })
    }
    if (enough(taken)) return taken
    // A reader that yields empty batches in a loop would starve the timer of the deadline.
    await turn()
  }
  assert.fail('the reader finished although its signal was not aborted')
}

export const upTo =
  (position: Position) =>
  (records: readonly LogRecord[]): boolean => {
    if (records.some((record) => compareBytes(record.position, position) === 0)) return true
    const passed = records.some((record) => compareBytes(record.position, position) > 0)
    assert.ok(!passed, 'no record is at the position that append returned')
    return false
  }

/** Returns the texts of the records, without duplicates from retries. */
export const distinct = (records: readonly LogRecord[]): string[] => [...new Set(records.map(({ data }) => text(data)))]
