// A failed write halts its channel, even if the cause is a passing one such as a lack of space or of file descriptors. Every store recovers
// from that when it is opened again, as it does after a crash. So no writer retries: the node restarts itself once its disk works again.

import { join } from 'node:path'
import { LEDGERS_FOLDER, SPACE_PROBE_FILE } from '@heddle/api/internal/files/data-folder'
import { isDiskFull, isSystemFailure } from '@heddle/api/internal/ports/disk-errors'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Disk, Environment } from '@heddle/api/utilities'
import { backoffDelay, sleep } from '@heddle/api/utilities'
import { type DiskSpace, spaceAt } from './disk-usage.ts'
import { DISK_CHECK_MS, DISK_RESTART_MAX_BACKOFF_MS, MIN_FREE_BYTES, REPEATED_HALT_MAX_BACKOFF_MS } from './limits.ts'

export const DiskWatchToken = coreToken<DiskWatch>('DiskWatch')

/** Tells whether a node has room on its disk, and resumes the node after a failure of the system. It outlives restarts of the node. */
export class DiskWatch {
  private stopped = new AbortController()
  /** Whether the node is waiting for its restart because its disk is full. */
  private lacksRoom = false
  private resuming: Promise<void> | undefined
  private isRestartDue = false
  private restarts = 0
  /** The monotonic time of the last restart. */
  private restartedAt = 0

  /** @param folder the node's; undefined in memory */
  constructor(
    readonly folder: string | undefined,
    private readonly environment: Pick<Environment, 'clock' | 'logger'>,
  ) {}

  /** The space for the node's ledgers now; undefined if that is not known. */
  private get space(): DiskSpace | undefined {
    const { folder } = this
    return folder === undefined ? undefined : (spaceAt(join(folder, LEDGERS_FOLDER)) ?? spaceAt(folder))
  }

  /** Whether a write has failed for lack of space and the node has not resumed yet, or the next write is about to fail. */
  get isFull(): boolean {
    return this.status.isDiskFull === true
  }

  /** The space for the node's ledgers and `isFull`, from one measurement. */
  get status(): Partial<DiskSpace> & { readonly isDiskFull?: true } {
    const { space } = this
    return { ...space, ...((this.lacksRoom || isLow(space)) && { isDiskFull: true }) }
  }

  /** Resolves when there is room for a start, or `cancel` is called. */
  async waitForRoom(): Promise<void> {
    const { clock, logger } = this.environment
    const { signal } = this.stopped
    if (isLow(this.space)) logger.error({ ...this.space }, 'the disk is full; the node starts when there is room')
    while (isLow(this.space) && !signal.aborted) await sleep(clock, DISK_CHECK_MS, signal, true)
  }

  /**
   * Takes note of the error that halted a channel. If that is a failure of the system, it calls `restart` once the disk can be written,
   * and again until that succeeds.
   */
  resumeAfter(error: unknown, disk: Disk, restart: () => Promise<void>): void {
    if (!isSystemFailure(error)) return
    this.lacksRoom ||= isDiskFull(error)
    this.isRestartDue = true
    this.resuming ??= this.resume(disk, restart)
  }

  /** Ends all waiting, because the node is being stopped on purpose. Resolves when a probe or a restart in flight has ended. */
  async cancel(): Promise<void> {
    const { resuming } = this
    this.stopped.abort()
    this.stopped = new AbortController()
    this.lacksRoom = false
    this.resuming = undefined
    await resuming
  }

  private async resume(disk: Disk, restart: () => Promise<void>): Promise<void> {
    const { clock, logger } = this.environment
    const { signal } = this.stopped
    const [problem, recovery] = this.lacksRoom
      ? ['the disk is full; the node restarts by itself when there is room', 'the disk has room again']
      : ['the operating system failed an operation; the node restarts by itself when its disk works', 'the disk works again']
    logger.error({ ...this.space }, problem)
    let isDown = false
    while (this.isRestartDue && !signal.aborted) {
      // The probe may succeed although the operation that failed would fail again.
      const maxPauseMs = this.lacksRoom || isDown ? DISK_RESTART_MAX_BACKOFF_MS : REPEATED_HALT_MAX_BACKOFF_MS
      if (clock.monotonic() - this.restartedAt > 2 * maxPauseMs) this.restarts = 0
      await sleep(clock, backoffDelay(this.restarts, DISK_CHECK_MS, maxPauseMs), signal, true)
      if (signal.aborted || isLow(this.space) || !(await canWrite(disk)) || signal.aborted) continue
      logger.warn({ ...this.space }, `${recovery}; restarting the node`)
      this.isRestartDue = isDown = false
      await restart().catch((err: unknown) => {
        if (signal.aborted) return
        logger.error({ err }, 'failed to restart the node; trying again')
        this.isRestartDue = isDown = true
        this.lacksRoom = isDiskFull(err)
      })
      this.restarts++
      this.restartedAt = clock.monotonic()
    }
    if (signal.aborted) return
    this.lacksRoom = false
    this.resuming = undefined
  }
}

function isLow(space: DiskSpace | undefined): boolean {
  return space !== undefined && space.freeBytes < MIN_FREE_BYTES
}

/** Only a write reveals a quota, or the state of a disk that is not a folder of this machine. */
async function canWrite(disk: Disk): Promise<boolean> {
  try {
    const file = await disk.open(SPACE_PROBE_FILE, { create: true })
    try {
      await file.append([new Uint8Array(MIN_FREE_BYTES)])
      await file.datasync()
    } finally {
      await file.close()
    }
    return true
  } catch (error) {
    // The restart reports any other error.
    return !isSystemFailure(error)
  } finally {
    await disk.remove(SPACE_PROBE_FILE).catch(() => {})
  }
}
