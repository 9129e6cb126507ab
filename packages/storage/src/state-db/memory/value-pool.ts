/** Up to this size V8 stores a typed array's bytes on its own heap, which is fast. */
const MAX_INLINE_BYTES = 64
/** Larger values up to this size share a slab, because a separate buffer costs half a microsecond. */
const MAX_POOLED_BYTES = 512
/** Slabs are small, because a live value keeps its slab alive. */
const SLAB_BYTES = 4096

/**
 * Copies values into compact storage. An incoming value is a view of its block's buffer, so retaining it would keep the
 * entire block alive.
 */
export class ValuePool {
  private slab = new Uint8Array(SLAB_BYTES)
  private used = 0

  copy(bytes: Uint8Array): Uint8Array {
    const length = bytes.length
    if (length <= MAX_INLINE_BYTES || length > MAX_POOLED_BYTES) return new Uint8Array(bytes)
    if (this.used + length > SLAB_BYTES) {
      this.slab = new Uint8Array(SLAB_BYTES)
      this.used = 0
    }
    const copy = this.slab.subarray(this.used, this.used + length)
    copy.set(bytes)
    this.used += length
    return copy
  }
}
