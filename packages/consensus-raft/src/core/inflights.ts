/**
 * The append messages in flight to one follower, as a ring buffer of (last index, bytes). The count limit is hard. The
 * byte limit is soft: the message that crosses it is admitted, so an oversized message can still be sent.
 */
export class Inflights {
  private readonly limit: number
  private readonly byteLimit: number
  private indexes: number[] = []
  private sizes: number[] = []
  private start = 0
  private sentCount = 0
  private sentBytes = 0

  constructor(limit: number, byteLimit: number) {
    this.limit = limit
    this.byteLimit = byteLimit
  }

  get count(): number {
    return this.sentCount
  }

  get bytes(): number {
    return this.sentBytes
  }

  get full(): boolean {
    return this.sentCount >= this.limit || this.sentBytes >= this.byteLimit
  }

  /** Records a sent message that ends at `lastIndex`. Indexes must ascend and the window must not be full. */
  add(lastIndex: number, bytes: number): void {
    if (this.sentCount === this.indexes.length) this.grow()
    const at = (this.start + this.sentCount) % this.indexes.length
    this.indexes[at] = lastIndex
    this.sizes[at] = bytes
    this.sentCount++
    this.sentBytes += bytes
  }

  /** Frees the messages acknowledged up to `index`. */
  freeUpTo(index: number): void {
    while (this.sentCount > 0 && this.indexes[this.start]! <= index) {
      this.sentBytes -= this.sizes[this.start]!
      this.start = (this.start + 1) % this.indexes.length
      this.sentCount--
    }
  }

  clear(): void {
    this.start = 0
    this.sentCount = 0
    this.sentBytes = 0
  }

  /** Grows the buffer on demand, because most windows never fill and a process may host many channels. */
  private grow(): void {
    const indexes: number[] = []
    const sizes: number[] = []
    for (let i = 0; i < this.sentCount; i++) {
      const at = (this.start + i) % this.indexes.length
      indexes.push(this.indexes[at]!)
      sizes.push(this.sizes[at]!)
    }
    const size = Math.min(this.limit, Math.max(8, this.sentCount * 2))
    while (indexes.length < size) {
      indexes.push(0)
      sizes.push(0)
    }
    this.indexes = indexes
    this.sizes = sizes
    this.start = 0
  }
}
