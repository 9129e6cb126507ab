import { NodeBuffer } from './bytes.ts'

/** The largest copy that goes into a slab. A separate buffer costs about 0.5 µs to allocate and as much to collect. */
const MAX_SHARED_BYTES = 8192
/** The size of a slab. It is small because one retained value keeps its entire slab alive. */
const SLAB_BYTES = 64 * 1024

// Not zeroed, because every byte is overwritten before it is returned.
const newSlab = (): Uint8Array =>
  new Uint8Array(NodeBuffer?.allocUnsafeSlow(SLAB_BYTES).buffer ?? new ArrayBuffer(SLAB_BYTES), 0, SLAB_BYTES)

let slab = newSlab()
let used = 0

/**
 * Copies bytes into a plain Uint8Array. Small copies share slabs, so copy the result again before retaining it for long
 * or sending it to another thread.
 */
export function copyBytes(bytes: Uint8Array): Uint8Array {
  const { length } = bytes
  if (length > MAX_SHARED_BYTES) return new Uint8Array(bytes)
  if (used + length > SLAB_BYTES) {
    slab = newSlab()
    used = 0
  }
  const start = used
  used += length
  slab.set(bytes, start)
  return slab.subarray(start, used)
}

/** Concatenates two byte strings, allocating like {@link copyBytes}. */
export function joinBytes(a: Uint8Array, b: Uint8Array): Uint8Array {
  const length = a.length + b.length
  if (length > MAX_SHARED_BYTES) {
    const own = new Uint8Array(length)
    own.set(a)
    own.set(b, a.length)
    return own
  }
  if (used + length > SLAB_BYTES) {
    slab = newSlab()
    used = 0
  }
  const start = used
  used += length
  slab.set(a, start)
  slab.set(b, start + a.length)
  return slab.subarray(start, used)
}
