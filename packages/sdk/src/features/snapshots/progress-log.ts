import type { Clock, Logger } from '@heddle/api/utilities'
import type { SnapshotProgress } from './ledger-snapshot.ts'
import { SNAPSHOT_LOG_INTERVAL_MS } from './limits.ts'

/** Returns a function that logs progress at a limited rate. */
export function progressLog(clock: Clock, logger: Logger): (progress: SnapshotProgress) => void {
  let logged = clock.monotonic()
  return (progress) => {
    if (clock.monotonic() - logged < SNAPSHOT_LOG_INTERVAL_MS) return
    logged = clock.monotonic()
    logger.info({ ...progress }, 'snapshot in progress')
  }
}
