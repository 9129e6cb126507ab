import { setImmediate } from 'node:timers/promises'
import { ChaincodeError, type LedgerAccess } from '@heddle/api/chaincode-runtime'
import type { LedgerOperation, LedgerReply } from '@heddle/chaincode-node'
import { ledgerReply, plainError } from '@heddle/chaincode-node'

/** How long one invocation's ledger calls may occupy the peer's thread before other work gets a turn. */
const TIME_SLICE_MS = 5
/** How many keys of one `getStates` are read before the size of the values is checked. */
const KEYS_PER_READ = 32

/** Copies data for another thread. Cloning a view would clone its entire buffer, which may hold other data. */
export function portable<T>(value: T, count: (bytes: number) => void = () => {}): T {
  if (typeof value === 'string' || value instanceof Uint8Array) count(value.length)
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Uint8Array) return new Uint8Array(value) as T
  if (Array.isArray(value)) return value.map((item: unknown) => portable(item, count)) as T
  if (value instanceof Map) return new Map(portable([...value], count)) as T
  // What a called chaincode threw is an arbitrary object of the peer's thread.
  const entries = Object.entries(value).filter(([name]) => name !== 'thrown')
  return Object.fromEntries(entries.map(([name, item]) => [name, portable(item, count)])) as T
}

/**
 * Executes the calls of one step, one after another, and returns all replies together. The chaincode therefore sees the
 * same sequence of events, and uses the same fuel, however fast the state database is.
 *
 * @param maxBytes the limit for the replies, beyond which they could not fit into the sandbox
 * @throws the error of a write that the chaincode does not wait for; ChaincodeError CHAINCODE_LIMIT_EXCEEDED
 */
export async function executeRound(
  ledger: LedgerAccess,
  operations: readonly LedgerOperation[],
  maxBytes: number,
  signal: AbortSignal,
): Promise<LedgerReply[]> {
  let bytes = 0
  let sliceStart = performance.now()
  const count = (more: number): void => {
    bytes += more
    if (bytes <= maxBytes) return
    const message =
      "the chaincode reads more at once than fits into the sandbox's memory; read less, or raise the option memoryLimit"
    throw new ChaincodeError('CHAINCODE_LIMIT_EXCEEDED', message, { limit: 'memory' })
  }
  const call = async (method: keyof LedgerAccess, args: readonly unknown[]): Promise<unknown> => {
    if (performance.now() - sliceStart > TIME_SLICE_MS) {
      await setImmediate()
      sliceStart = performance.now()
    }
    signal.throwIfAborted()
    const [keys, ...rest] = args
    if (!Array.isArray(keys) || keys.length <= KEYS_PER_READ)
      return portable(await Reflect.apply(ledger[method], ledger, args), count)
    const values: unknown[] = []
    for (let at = 0; at < keys.length; at += KEYS_PER_READ)
      values.push(...((await call(method, [keys.slice(at, at + KEYS_PER_READ), ...rest])) as unknown[]))
    return values
  }
  const replies: LedgerReply[] = []
  for (const [number, method, ...args] of operations) {
    try {
      const value = await call(method, args)
      if (number !== 0) replies.push(ledgerReply(ledger, number, true, value))
    } catch (error) {
      if (number === 0 || bytes > maxBytes || signal.aborted) throw error
      replies.push(ledgerReply(ledger, number, false, plainError(error)))
    }
  }
  return replies
}
