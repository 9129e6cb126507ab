/** The maximum number of zeros that a crash leaves. */
const MAX_ZERO_BYTES = 2048

/**
 * Models the preallocated space of a file opened with `reserve` on a simulated disk. Syncing an append puts zeros after
 * the end of the file, and truncating removes them.
 */
export class ReservedSpace {
  /** Whether the file was last opened with `reserve`. */
  reserves = false
  private hasAppended = false
  /** Whether the zeros exist in the page cache, and whether they are durable. */
  private zeros = false
  private durable = false

  appended(): void {
    this.hasAppended = true
  }

  cut(): void {
    this.hasAppended = false
    this.zeros = false
  }

  /** Starts a sync and returns the function to call when it succeeds. The sync covers the state at its start. */
  sync(): () => void {
    if (this.reserves && this.hasAppended) this.zeros = true
    this.hasAppended = false
    const covered = this.zeros
    return () => {
      this.durable = covered
    }
  }

  /** Appends the zeros that a crash leaves. Their count uses no random number, so that reserving does not shift other faults. */
  crash(content: Uint8Array): Uint8Array {
    const isLeft = this.zeros || this.durable
    this.hasAppended = false
    this.zeros = false
    this.durable = false
    if (!isLeft) return content
    const padded = new Uint8Array(content.length + 1 + ((content.length * 31) % MAX_ZERO_BYTES))
    padded.set(content)
    return padded
  }
}
