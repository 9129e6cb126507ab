import type { HeightMessage } from '../format/messages.ts'
import { INBOX_BYTES, INBOX_MESSAGES } from '../limits.ts'

/** A decoded message whose signatures are not verified yet. */
export interface Received {
  /** The SerializedIdentity with which the sender authenticated. */
  readonly identity: Uint8Array
  readonly sequence: number
  readonly message: HeightMessage
  readonly size: number
}

/** The messages of one consenter that are being verified or are early. One sender cannot displace the messages of another. */
export class Inbox {
  private early: Received[] = []
  private heldCount = 0
  private heldBytes = 0

  get count(): number {
    return this.heldCount
  }

  get bytes(): number {
    return this.heldBytes
  }

  /** Returns whether a message fits. The limit always leaves room for one message of `maxMessageBytes`. */
  hasRoom({ size }: Received, maxMessageBytes: number): boolean {
    return this.heldCount < INBOX_MESSAGES && this.heldBytes + size <= INBOX_BYTES + maxMessageBytes
  }

  /** Discards the oldest early message, and returns whether there was one. A node that lags needs the newest. */
  evict(): boolean {
    const oldest = this.early.shift()
    if (oldest !== undefined) this.release(oldest)
    return oldest !== undefined
  }

  /** Counts a message until `release`. */
  acquire({ size }: Received): void {
    this.heldCount++
    this.heldBytes += size
  }

  release({ size }: Received): void {
    this.heldCount--
    this.heldBytes -= size
  }

  /** Holds a message until its height opens. */
  defer(received: Received): void {
    this.acquire(received)
    this.early.push(received)
  }

  /** Removes and returns the messages that are no longer early. */
  takeDue(isEarly: (message: HeightMessage) => boolean): Received[] {
    if (this.early.length === 0) return []
    const due = this.early.filter(({ message }) => !isEarly(message))
    this.early = this.early.filter(({ message }) => isEarly(message))
    for (const each of due) this.release(each)
    return due
  }
}
