/** Bytes that a file gets at once: an allocation for each small append would cost more than the append. */
const SLAB = 128 * 1024
/** From this length on, to find bytes again costs less than to copy them. */
const WORTH_SHARING = 2048
const NO_SLAB: Buffer = Buffer.alloc(0)

/** Where bytes lie that were written once, and never change. */
interface Place {
  readonly slab: Buffer
  readonly from: number
}

/** A part of a file, up to where the next one begins. */
interface Extent extends Place {
  /** Its offset in the file. */
  readonly start: number
}

/** Where the bytes were stored that somebody appended and still holds, as the nodes of one process hold the same block. */
export type StoredPieces = WeakMap<Uint8Array, Place & { readonly length: number }>

/** The bytes of a file in memory. Nothing is ever overwritten, so files can have parts in common without knowing of each other. */
export class MemoryContent {
  readonly #stored: StoredPieces | undefined
  #extents: Extent[] = []
  #size = 0
  /** Where this file, and no other, writes on. */
  #slab = NO_SLAB
  #used = 0

  constructor(stored: StoredPieces | undefined) {
    this.#stored = stored
  }

  get size(): number {
    return this.#size
  }

  /** The caller may change the bytes afterwards. */
  append(bytes: Uint8Array): void {
    if (bytes.length === 0) return
    const { slab, from } = this.#place(bytes)
    const last = this.#extents.at(-1)
    const goesOn = last?.slab === slab && last.from + this.#size - last.start === from
    if (!goesOn) this.#extents.push({ slab, from, start: this.#size })
    this.#size += bytes.length
  }

  /** A copy of a range, which lies within the file. */
  read(offset: number, length: number): Uint8Array {
    const extents = this.#extents
    const result = new Uint8Array(length)
    for (let i = this.#extentsBefore(offset + 1) - 1, done = 0; done < length; i++) {
      const { slab, from, start } = extents[i]!
      const end = Math.min(extents[i + 1]?.start ?? this.#size, offset + length)
      done += slab.copy(result, done, from + offset + done - start, from + end - start)
    }
    return result
  }

  truncate(size: number): void {
    if (size >= this.#size) return
    this.#extents.length = this.#extentsBefore(size)
    this.#size = size
  }

  /** The same bytes; what is done to either from now on, the other does not see. */
  clone(): MemoryContent {
    const copy = new MemoryContent(this.#stored)
    copy.#extents = this.#extents.slice()
    copy.#size = this.#size
    return copy
  }

  #place(bytes: Uint8Array): Place {
    const { length } = bytes
    if (this.#stored === undefined || length < WORTH_SHARING) return this.#copy(bytes)
    const known = this.#stored.get(bytes)
    // The same object may hold other bytes by now.
    if (known?.length === length && known.slab.compare(bytes, 0, length, known.from, known.from + length) === 0) return known
    const { slab, from } = this.#copy(bytes)
    const place = { slab, from, length }
    this.#stored.set(bytes, place)
    return place
  }

  #copy(bytes: Uint8Array): Place {
    const { length } = bytes
    // `fill`, since `set` goes byte by byte into shared memory, at a tenth of the speed.
    if (length > SLAB / 4) return { slab: newSlab(length).fill(bytes), from: 0 }
    if (this.#used + length > this.#slab.length) {
      this.#slab = newSlab(SLAB)
      this.#used = 0
    }
    const from = this.#used
    this.#used += length
    return { slab: this.#slab.fill(bytes, from, this.#used), from }
  }

  /** How many extents begin below an offset. */
  #extentsBefore(offset: number): number {
    let low = 0
    let high = this.#extents.length
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#extents[middle]!.start < offset) low = middle + 1
      else high = middle
    }
    return low
  }
}

/**
 * Shared memory, though no other thread sees it: the collector takes the growth of other memory for garbage, and looks through the whole heap
 * for it again and again, while what is on a disk stays.
 */
function newSlab(length: number): Buffer {
  return Buffer.from(new SharedArrayBuffer(length))
}
