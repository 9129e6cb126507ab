import { coreToken } from '@heddle/api/internal/ports/tokens'

/**
 * Extension point: watches the commit and the replay of blocks on a peer, and may halt the channel before a block. It never changes a
 * verdict or the order of blocks.
 */
export interface CommitGuard {
  /** The block before which the ledger opens, even if it is stored. `refusal` must refuse it. */
  readonly fatalBlock: number | undefined
  /** Returns the error with which the channel halts before a block, or undefined if it may try the block. */
  refusal(block: number): Error | undefined
  /** Whether a block must go through `run`, with no other block in the pipeline. It is called for every block, so it must be cheap. */
  isNeeded(block: number): boolean
  /**
   * Calls `work` once, and settles as that does. A rejection halts the channel. Calls do not overlap.
   *
   * @param isCommitted tells afterward whether the block has passed. By default it has.
   */
  run<T>(block: number, work: () => Promise<T>, isCommitted?: () => boolean): Promise<T>
  /** Calls `wait` once, which waits for other nodes. */
  whileWaiting<T>(wait: () => Promise<T>): Promise<T>
  /** Called with the ledger's height once it has replayed its stored blocks. */
  opened(height: number): Promise<void>
  /** Called when the channel has halted. */
  withdraw(): void
}

export const CommitGuardToken = coreToken<CommitGuard>('CommitGuard')

export const NO_COMMIT_GUARD: CommitGuard = {
  fatalBlock: undefined,
  refusal: () => undefined,
  isNeeded: () => false,
  run: (_block, work) => work(),
  whileWaiting: (wait) => wait(),
  opened: async () => {},
  withdraw() {},
}
