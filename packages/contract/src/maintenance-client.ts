export const FILL_INDEXES = 'heddle:fillIndexes'
export const LIST_ADDITIONS = 'heddle:listAdditions'
export const FOLD_ADDITIONS = 'heddle:foldAdditions'

/** The most records or additions of one transaction. It takes a fraction of a second, and its read-write set about 100 KB. */
export const MAX_BATCH_SIZE = 500

/** A batch conflicts with writes to its records, and with another client that does the same work. */
const RETRY_CONFLICTS = 20

/** The options of `fillIndexes` and `foldCounters`. */
export interface MaintenanceOptions {
  /** The most records or additions in one transaction. Default and maximum: 500. It is halved when a peer refuses a batch. */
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

/** Returns the methods of a client that repeat a step of maintenance until nothing is left. The ledger keeps the progress. */
export function maintenanceClient(evaluate: Send, submit: Send) {
  const repeat =
    (step: (size: number, options: object) => Promise<Step>) =>
    async ({ batchSize = MAX_BATCH_SIZE, onProgress, signal }: MaintenanceOptions = {}): Promise<number> => {
      const options = { ...(signal && { signal }), retryConflicts: RETRY_CONFLICTS }
      for (let [total, size] = [0, batchSize]; ; ) {
        const { count, isDone } = await step(size, options).catch((error: { code?: string; reason?: unknown }) => {
          // Only the peers know how much fuel or memory a call may use. An error of the contract has a reason, and is not about the size.
          if (size === 1 || error.reason !== undefined || !error.code?.endsWith('_REFUSED')) throw error
          size = Math.ceil(size / 2)
          return { count: 0, isDone: false }
        })
        total += count
        onProgress?.(total)
        if (isDone) return total
      }
    }
  return {
    fillIndexes: repeat((size, options) => submit(FILL_INDEXES, size, options) as never),
    foldCounters: repeat(async (size, options) => {
      const additions = (await evaluate(LIST_ADDITIONS, size, options)) as unknown[]
      const count = additions.length === 0 ? 0 : ((await submit(FOLD_ADDITIONS, additions, options)) as number)
      return { count, isDone: additions.length < size }
    }),
  }
}
