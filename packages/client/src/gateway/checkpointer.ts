import { Mutex } from '@heddle/api/internal/concurrency/mutex'
import { parsePosition } from './position.ts'

/** Stores one position, so that a listener can resume there. An application with a database of its own uses `after` and `onPosition` instead. */
export interface Checkpointer {
  /** The position is undefined until one has been saved. */
  read(): { readonly position?: string | undefined }
  /** Saves the position of an event, or of anything else that has one. Call it after handling that, to get each at least once. */
  checkpointChaincodeEvent(event: { readonly position: string }): Promise<void>
}

/** Returns a checkpointer whose position is lost when the process exits. */
export function inMemoryCheckpointer(): Checkpointer {
  return new PersistentCheckpointer(undefined, async () => {})
}

export class PersistentCheckpointer implements Checkpointer {
  private position: string | undefined
  private readonly save: (position: string) => Promise<void>
  /** Serializes saves, so that an older position never overwrites a newer one. */
  private readonly saveMutex = new Mutex()
  /** The queued save, which writes whatever position is current when it starts. */
  private next: Promise<void> | undefined

  constructor(position: string | undefined, save: (position: string) => Promise<void>) {
    this.position = position
    this.save = save
  }

  read(): { readonly position: string | undefined } {
    return { position: this.position }
  }

  checkpointChaincodeEvent({ position }: { readonly position: string }): Promise<void> {
    parsePosition(position)
    this.position = position
    if (this.next !== undefined) return this.next
    const saved = this.saveMutex.run(() => {
      this.next = undefined
      return this.save(this.position!)
    })
    this.next = saved
    return saved
  }
}
