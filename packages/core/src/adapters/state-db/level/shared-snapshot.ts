import type { AbstractSnapshot } from 'abstract-level'
import type { Height } from '../../../ports/state-db.ts'

/** A reference-counted LevelDB snapshot that all readers at the same height share. */
export class SharedSnapshot {
  readonly level: AbstractSnapshot
  readonly batch: number
  readonly height: Height | undefined
  #holders = 0
  /** Called when the last holder is removed. */
  onClose: (() => void) | undefined

  constructor(level: AbstractSnapshot, batch: number, height: Height | undefined) {
    this.level = level
    this.batch = batch
    this.height = height
  }

  hold(): void {
    this.#holders++
  }

  /** Removes a holder. Returns true if it was the last one, in which case the snapshot is closed. */
  drop(): boolean {
    if (--this.#holders > 0) return false
    // classic-level closes a snapshot synchronously, so the promise need not be awaited.
    this.level.close().catch(() => {})
    this.onClose?.()
    return true
  }
}
