// A peer rolls its state forward from its blocks whenever it opens a channel. So if a database server loses blocks of a running peer, as
// in a failover or a restore, the peer only has to restart.

import { backoffDelay, type Environment, HeddleError, sleep } from '@heddle/api/utilities'

const INITIAL_BACKOFF_MS = 500
const MAX_BACKOFF_MS = 30_000
/** More frequent logins with a refused password would lock the user out of CouchDB. */
const DENIED_BACKOFF_MS = 150_000

function findCause(error: unknown, code: string): HeddleError | undefined {
  if (!(error instanceof Error)) return undefined
  return error instanceof HeddleError && error.code === code ? error : findCause(error.cause, code)
}

/** Restarts a peer whose state database has fallen behind. It outlives those restarts, so that it can space them out. */
export class StateCatchUp {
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

  /** Takes note of the error that halted a channel. A restart cannot help if another process writes to the database. */
  onHalt(error: unknown): void {
    const diverged = findCause(error, 'STATE_DB_DIVERGED')
    if (diverged === undefined || diverged.data.isAhead === true) return
    this.isRestartDue = true
    if (!this.isRunning) void this.run(this.stopped.signal)
  }

  /** Prevents further restarts, because the peer is being stopped on purpose. */
  cancel(): void {
    this.stopped.abort()
    this.stopped = new AbortController()
    this.isRunning = this.isRestartDue = false
  }

  private async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.environment
    this.isRunning = true
    if (clock.monotonic() - this.restartedAt > 2 * MAX_BACKOFF_MS) this.restarts = 0
    let isDenied = false
    while (this.isRestartDue) {
      const pauseMs = isDenied ? DENIED_BACKOFF_MS : backoffDelay(this.restarts++, INITIAL_BACKOFF_MS, MAX_BACKOFF_MS)
      await sleep(clock, pauseMs, signal, true)
      if (signal.aborted) return
      logger.warn({}, 'the state database has lost data; restarting the peer to rebuild it from the blocks')
      this.isRestartDue = isDenied = false
      await this.restart().catch((err: unknown) => {
        if (signal.aborted) return
        logger.error({ err }, 'failed to restart the peer; trying again')
        this.isRestartDue = true
        isDenied = findCause(err, 'STATE_DB_ACCESS_DENIED') !== undefined
      })
      if (signal.aborted) return
      this.restartedAt = clock.monotonic()
    }
    this.isRunning = false
  }
}
