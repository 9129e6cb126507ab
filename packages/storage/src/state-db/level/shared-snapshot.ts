import type { Height } from '@heddle/api/state-db'
import { StateError } from '@heddle/api/state-db'
import { systemClock } from '@heddle/api/utilities'
import type { Snapshot } from 'classic-level'

/** The maximum number of open snapshots and iterators. */
const MAX_READERS = 10_000
/** How long erasure waits for readers. It is longer than the default timeout of a chaincode invocation. */
const READERS_TIMEOUT_MS = 35_000

/** A reference-counted LevelDB snapshot that all readers at the same height share. */
export class SharedSnapshot {
  readonly level: Snapshot
  readonly batch: number
  readonly height: Height | undefined
  private holders = 0
  /** Called when the last holder is removed. */
  onClose: (() => void) | undefined

  constructor(level: Snapshot, batch: number, height: Height | undefined) {
    this.level = level
    this.batch = batch
    this.height = height
  }

  hold(): void {
    this.holders++
  }

  /** Removes a holder. Returns true if it was the last one, in which case the snapshot is closed. */
  drop(): boolean {
    if (--this.holders > 0) return false
    // classic-level closes a snapshot synchronously, so the promise need not be awaited.
    this.level.close().catch(() => {})
    this.onClose?.()
    return true
  }
}

/** The open snapshots of one database. While a commit is being written, new readers get the state before it. */
export class SharedSnapshots {
  private readonly create: () => SharedSnapshot
  private readonly open = new Set<SharedSnapshot>()
  /** The snapshot that new readers get, while it has holders. */
  private latest: SharedSnapshot | undefined
  private readers = 0
  /** The state before the commit in progress, if there is one. */
  beforeCommit: SharedSnapshot | undefined

  constructor(create: () => SharedSnapshot) {
    this.create = create
  }

  /** Returns the current snapshot for a reader, which must `release` it. */
  acquire(): SharedSnapshot {
    if (this.readers >= MAX_READERS) {
      throw new StateError('STATE_TOO_MANY_SNAPSHOTS', `${MAX_READERS} snapshots and ranges are open`, { limit: MAX_READERS })
    }
    const shared = this.share()
    this.readers++
    return shared
  }

  release(shared: SharedSnapshot): void {
    this.readers--
    this.drop(shared)
  }

  /** Undoes `SharedSnapshot.hold`. */
  drop(shared: SharedSnapshot): void {
    if (!shared.drop()) return
    this.open.delete(shared)
    if (this.latest === shared) this.latest = undefined
  }

  beginCommit(): void {
    this.beforeCommit = this.share()
  }

  endCommit(): void {
    this.drop(this.beforeCommit!)
    this.beforeCommit = this.latest = undefined
  }

  /** Gives later readers a new snapshot. A commit in progress does that when it ends. */
  renew(): void {
    if (this.beforeCommit === undefined) this.latest = undefined
  }

  /** Resolves when all snapshots that are open now have been closed. */
  readersEnded(): Promise<void> {
    this.renew()
    const closed = [...this.open].map((shared) => new Promise<void>((resolve) => Object.assign(shared, { onClose: resolve })))
    return new Promise((resolve, reject) => {
      const timer = systemClock.setTimer(READERS_TIMEOUT_MS, () => reject(new Error('a reader holds an old snapshot')), true)
      void Promise.all(closed).then(() => resolve(timer.cancel()))
    })
  }

  private share(): SharedSnapshot {
    if (this.latest === undefined) {
      this.latest = this.create()
      this.open.add(this.latest)
    }
    this.latest.hold()
    return this.latest
  }
}
