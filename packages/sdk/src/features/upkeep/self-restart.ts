// A node rebuilds its stores from its blocks whenever it opens a channel. So after damage to a store, or when a database server has lost
// data in a failover or a restore, the node only has to restart.

import { backoffDelay, type Environment, HeddleError, messageOf, sleep } from '@heddle/api/utilities'

const INITIAL_BACKOFF_MS = 500
const MAX_BACKOFF_MS = 30_000
/** More frequent logins with a refused password would lock the user out of CouchDB. */
const DENIED_BACKOFF_MS = 150_000

function findCause(error: unknown, code: string): HeddleError | undefined {
  if (!(error instanceof Error)) return undefined
  return error instanceof HeddleError && error.code === code ? error : findCause(error.cause, code)
}

/** Returns whether a channel has halted because its state database has fallen behind. A restart cannot help if another process writes to it. */
export function isStateBehind(error: unknown): boolean {
  const diverged = findCause(error, 'STATE_DB_DIVERGED')
  return diverged !== undefined && diverged.data.isAhead !== true
}

/** Restarts a node until that succeeds. It outlives those restarts, so that it can space them out. */
export class SelfRestart {
  /** Why the last attempt has failed, until one succeeds. */
  failure: string | undefined
  private readonly environment: Pick<Environment, 'clock' | 'logger'>
  private readonly restart: () => Promise<void>
  private stopped = new AbortController()
  private isRunning = false
  private isRestartDue = false
  private restarts = 0
  /** The monotonic time of the last restart. */
  private restartedAt = 0

  constructor(environment: Pick<Environment, 'clock' | 'logger'>, restart: () => Promise<void>) {
    this.environment = environment
    this.restart = restart
  }

  /** @param why is logged before each attempt */
  request(why: string): void {
    this.isRestartDue = true
    if (!this.isRunning) void this.run(why, this.stopped.signal)
  }

  /** Prevents further restarts, because the node is being stopped on purpose. */
  cancel(): void {
    this.stopped.abort()
    this.stopped = new AbortController()
    this.isRunning = this.isRestartDue = false
    this.failure = undefined
  }

  private async run(why: string, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.environment
    this.isRunning = true
    if (clock.monotonic() - this.restartedAt > 2 * MAX_BACKOFF_MS) this.restarts = 0
    let isDenied = false
    while (this.isRestartDue) {
      const pauseMs = isDenied ? DENIED_BACKOFF_MS : backoffDelay(this.restarts++, INITIAL_BACKOFF_MS, MAX_BACKOFF_MS)
      await sleep(clock, pauseMs, signal, true)
      if (signal.aborted) return
      logger.warn({}, `${why}; restarting the node`)
      this.isRestartDue = isDenied = false
      await this.restart().catch((err: unknown) => {
        if (signal.aborted) return
        logger.error({ err }, 'failed to restart the node; trying again')
        this.failure = messageOf(err)
        this.isRestartDue = true
        isDenied = findCause(err, 'STATE_DB_ACCESS_DENIED') !== undefined
      })
      if (signal.aborted) return
      this.restartedAt = clock.monotonic()
    }
    this.isRunning = false
    this.failure = undefined
  }
}
