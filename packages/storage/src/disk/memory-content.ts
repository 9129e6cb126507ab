import { partitionPoint } from '../partition-point.ts'

/** The unit of allocation. Allocating for each small append would cost more than the append. */
const SLAB_BYTES = 128 * 1024
/** From this length on, looking up a stored copy is cheaper than copying again. */
const MIN_SHARED_BYTES = 2048
const NO_SLAB: Buffer = Buffer.alloc(0)

/** The location of immutable stored bytes. */
interface SlabLocation {
  readonly slab: Buffer
  readonly from: number
}

/** A range of a file, which ends where the next extent starts. */
interface Extent extends SlabLocation {
  /** The extent's offset in the file. */
  readonly start: number
}

/** Maps appended buffers to their stored copies, so that the nodes of one process store a shared block only once. */
export type SharedBuffers = WeakMap<Uint8Array, SlabLocation & { readonly length: number }>

/** The contents of an in-memory file. Stored bytes are never overwritten, so files can safely share them. */
export class MemoryContent {
  private readonly stored: SharedBuffers | undefined
  private extents: Extent[] = []
  private byteLength = 0
  /** The slab that only this file appends to. */
  private slab = NO_SLAB
  private used = 0

  constructor(stored: SharedBuffers | undefined) {
    this.stored = stored
  }

  get size(): number {
    return this.byteLength
  }

  /** Appends bytes. The caller may modify them afterwards. */
  append(bytes: Uint8Array): void {
    if (bytes.length === 0) return
    const { slab, from } = this.store(bytes)
    const last = this.extents.at(-1)
    const isContiguous = last?.slab === slab && last.from + this.byteLength - last.start === from
    if (!isContiguous) this.extents.push({ slab, from, start: this.byteLength })
    this.byteLength += bytes.length
  }

  /** Returns a copy of a range, which must lie within the file. */
  read(offset: number, length: number): Uint8Array {
    const extents = this.extents
    const result = new Uint8Array(length)
    for (let i = this.extentsBefore(offset + 1) - 1, done = 0; done < length; i++) {
      const { slab, from, start } = extents[i]!
      const end = Math.min(extents[i + 1]?.start ?? this.byteLength, offset + length)
      done += slab.copy(result, done, from + offset + done - start, from + end - start)
    }
    return result
  }

  truncate(size: number): void {
    if (size >= this.byteLength) return
    this.extents.length = this.extentsBefore(size)
    this.byteLength = size
  }

  /** Returns an independent copy. */
  clone(): MemoryContent {
    const copy = new MemoryContent(this.stored)
    copy.extents = this.extents.slice()
    copy.byteLength = this.byteLength
    return copy
  }

  private store(bytes: Uint8Array): SlabLocation {
    const { length } = bytes
    if (this.stored === undefined || length < MIN_SHARED_BYTES) return this.copy(bytes)
    const known = this.stored.get(bytes)
    // The caller may have modified the buffer since it was stored.
    if (known?.length === length && known.slab.compare(bytes, 0, length, known.from, known.from + length) === 0) return known
    const { slab, from } = this.copy(bytes)
    const location = { slab, from, length }
    this.stored.set(bytes, location)
    return location
  }

  private copy(bytes: Uint8Array): SlabLocation {
    const { length } = bytes
    // `fill` is ten times faster than `set`, which copies into shared memory byte by byte.
    if (length > SLAB_BYTES / 4) return { slab: newSlab(length).fill(bytes), from: 0 }
    if (this.used + length > this.slab.length) {
      this.slab = newSlab(SLAB_BYTES)
      this.used = 0
    }
    const from = this.used
    this.used += length
    return { slab: this.slab.fill(bytes, from, this.used), from }
  }

  /** Returns the number of extents that start before an offset. */
  private extentsBefore(offset: number): number {
    return partitionPoint(this.extents, ({ start }) => start < offset)
  }
}

/**
 * Allocates shared memory, although no other thread uses it. Growth of ordinary buffers makes V8 run full garbage
 * collections repeatedly, which is pointless for disk contents that stay alive.
 */
function newSlab(length: number): Buffer {
  return Buffer.from(new SharedArrayBuffer(length))
}
