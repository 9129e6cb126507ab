export const FILL_INDEXES = 'heddle:fillIndexes'
export const RECORD_KEYS = 'heddle:recordKeys'
export const LIST_ADDITIONS = 'heddle:listAdditions'
export const FOLD_ADDITIONS = 'heddle:foldAdditions'

/** The most records or additions of one transaction. It takes a fraction of a second, and its read-write set about 100 KB. */
export const MAX_BATCH_SIZE = 500

/** A batch conflicts with writes to its records, and with another client that does the same work. Only the smallest one waits and retries. */
const RETRY_CONFLICTS = 20

/** The options of `fillIndexes` and `foldCounters`. */
export interface MaintenanceOptions {
  /** The most records or additions in one transaction. Default and maximum: 500. It is halved while batches conflict or are too costly. */
  readonly batchSize?: number
  /** Called after each transaction with the number of records or additions so far. */
  readonly onProgress?: (count: number) => void
  readonly signal?: AbortSignal
}

/** The result of one transaction of maintenance. */
export interface Step {
  /** The number of records, entries or additions that it has handled. */
  readonly count: number
  readonly isDone: boolean
}

/** Calls a function with one argument, and returns its parsed result. */
type Send = (name: string, args: unknown, options: object) => Promise<unknown>

/** The options may come from untyped JavaScript. */
function checkOptions(options: MaintenanceOptions, refuse: (message: string) => Error): void {
  if (typeof options !== 'object' || options === null) throw refuse('the options must be an object, such as { batchSize: 100 }')
  const { batchSize = MAX_BATCH_SIZE, onProgress, signal: _, ...others } = options
  for (const name of Object.keys(others)) throw refuse(`unknown option '${name}'; valid options: batchSize, onProgress, signal`)
  if (!Number.isInteger(batchSize) || batchSize < 1 || batchSize > MAX_BATCH_SIZE)
    throw refuse(`the option batchSize must be an integer from 1 to ${MAX_BATCH_SIZE}`)
  if (onProgress !== undefined && typeof onProgress !== 'function') throw refuse('the option onProgress must be a function')
}

/** Returns the methods of a client that repeat a step of maintenance until nothing is left. The ledger keeps the progress. */
export function maintenanceClient(evaluate: Send, submit: Send, refuse: (message: string) => Error) {
  const repeat =
    (step: (size: number, options: object) => Promise<Step>) =>
    async (given: MaintenanceOptions = {}): Promise<number> => {
      checkOptions(given, refuse)
      const { batchSize = MAX_BATCH_SIZE, onProgress, signal } = given
      for (let [total, size, most] = [0, batchSize, batchSize]; ; ) {
        const options = { ...(signal && { signal }), retryConflicts: size === 1 ? RETRY_CONFLICTS : 0 }
        let done: Step
        try {
          done = await step(size, options)
        } catch (error) {
          const { code, reason } = error as { code?: string; reason?: unknown }
          // Only the peers know how much fuel or memory a call may use. An error of the contract has a reason, and is not about the size.
          const isTooLarge = code?.endsWith('_REFUSED') && reason === undefined
          if (size === 1 || !(isTooLarge || code === 'TRANSACTION_CONFLICT')) throw error
          size = Math.ceil(size / 2)
          if (isTooLarge) most = size
          continue
        }
        size = Math.min(2 * size, most)
        total += done.count
        onProgress?.(total)
        if (done.isDone) return total
      }
    }
  const fill = repeat((size, options) => submit(FILL_INDEXES, size, options) as never)
  return {
    async fillIndexes(options: MaintenanceOptions = {}): Promise<number> {
      checkOptions(options, refuse)
      const call = options.signal ? { signal: options.signal } : {}
      try {
        // Evaluating it first saves a transaction when nothing has changed.
        if (await evaluate(RECORD_KEYS, undefined, call))
          await submit(RECORD_KEYS, undefined, { ...call, retryConflicts: RETRY_CONFLICTS })
      } catch (error) {
        // A contract that was built with release 0.4 lacks the function.
        if ((error as { reason?: { name: string } }).reason?.name !== 'UnknownFunction') throw error
      }
      return fill(options)
    },
    foldCounters: repeat(async (size, options) => {
      const additions = (await evaluate(LIST_ADDITIONS, size, options)) as unknown[]
      const count = additions.length === 0 ? 0 : ((await submit(FOLD_ADDITIONS, additions, options)) as number)
      return { count, isDone: additions.length < size }
    }),
  }
}
