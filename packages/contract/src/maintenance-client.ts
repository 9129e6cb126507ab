export const FILL_INDEXES = 'heddle:fillIndexes'
export const LIST_ADDITIONS = 'heddle:listAdditions'
export const FOLD_ADDITIONS = 'heddle:foldAdditions'

/** The most records or additions of one transaction. It takes a fraction of a second, and its read-write set about 100 KB. */
export const MAX_BATCH_SIZE = 500

/** A batch conflicts with writes to its records, and with another client that does the same work. */
const RETRY_CONFLICTS = 20

/** The options of `fillIndexes` and `foldCounters`. */
export interface MaintenanceOptions {
  /** The most records or additions in one transaction. Default and maximum: 500. */
  readonly batchSize?: number
  /** Called after each transaction with the number of records or additions so far. */
  readonly onProgress?: (count: number) => void
  readonly signal?: AbortSignal
}

/** Calls a function with one argument, and returns its parsed result. */
type Send = (name: string, args: unknown, options: object) => Promise<unknown>

/** Returns the methods of a client that repeat a step of maintenance until nothing is left. The ledger keeps the progress. */
export function maintenanceClient(evaluate: Send, submit: Send) {
  const repeat =
    (step: (size: number, options: object) => Promise<{ count: number; isDone: boolean }>) =>
    async ({ batchSize = MAX_BATCH_SIZE, onProgress, signal }: MaintenanceOptions = {}): Promise<number> => {
      for (let total = 0; ; ) {
        const { count, isDone } = await step(batchSize, { ...(signal && { signal }), retryConflicts: RETRY_CONFLICTS })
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
