/** A layer's capacity is one ID per this many bytes. With four probes, a full layer has a false positive rate of 1 in 400. */
const BYTES_PER_ID = 2
const PROBES = 4
const FIRST_LAYER_BYTES = 16 << 10
/** Layers double up to this size. The last layer then takes all further IDs, and its false positive rate grows. */
const MAX_LAYER_BYTES = 32 << 20

/** One Bloom filter. Its length is a power of two. */
export interface FilterLayer {
  readonly bits: Uint8Array
  ids: number
  /** Whether IDs were added since the layer was stored. */
  changed: boolean
}

/** Returns the size in bytes of the layer at a position. */
export function layerLength(position: number): number {
  return Math.min(FIRST_LAYER_BYTES * 2 ** position, MAX_LAYER_BYTES)
}

/**
 * A Bloom filter of transaction IDs, which rules out almost all absent IDs without a disk read. Each layer is twice as
 * large as the previous one, so the chain's length need not be known. It uses about 2 to 4 bytes per transaction and at
 * most about 64 MiB.
 */
export class TransactionFilter {
  readonly layers: FilterLayer[]
  private first = 0
  private step = 0

  constructor(layers: FilterLayer[] = []) {
    this.layers = layers
  }

  add(txId: string): void {
    this.hash(txId)
    const { bits } = this.layerForInsert()
    const mask = bits.length * 8 - 1
    for (let i = 0, at = this.first; i < PROBES; i++, at += this.step) bits[(at & mask) >>> 3]! |= 1 << (at & 7)
  }

  /** Returns false only if the ID was never added. */
  mayContain(txId: string): boolean {
    this.hash(txId)
    for (let i = this.layers.length - 1; i >= 0; i--) if (this.isIn(this.layers[i]!.bits)) return true
    return false
  }

  private isIn(bits: Uint8Array): boolean {
    const mask = bits.length * 8 - 1
    for (let i = 0, at = this.first; i < PROBES; i++, at += this.step) {
      if ((bits[(at & mask) >>> 3]! & (1 << (at & 7))) === 0) return false
    }
    return true
  }

  private layerForInsert(): FilterLayer {
    let layer = this.layers.at(-1)
    if (layer === undefined || (layer.ids * BYTES_PER_ID >= layer.bits.length && layer.bits.length < MAX_LAYER_BYTES)) {
      layer = { bits: new Uint8Array(layerLength(this.layers.length)), ids: 0, changed: true }
      this.layers.push(layer)
    }
    layer.ids++
    layer.changed = true
    return layer
  }

  /**
   * All probes derive from two hashes (Kirsch and Mitzenmacher, 2006). Each is FNV-1a with MurmurHash3's finalizer,
   * since IDs can be any string.
   */
  private hash(txId: string): void {
    let a = 0x811c9dc5
    let b = 0x9747b28c
    for (let i = 0; i < txId.length; i++) {
      const unit = txId.charCodeAt(i)
      a = Math.imul(a ^ unit, 0x01000193)
      b = Math.imul(b ^ unit, 0x01000193)
    }
    this.first = finalize(a)
    this.step = finalize(b) | 1
  }
}

function finalize(hash: number): number {
  let h = hash
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b)
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35)
  return h ^ (h >>> 16)
}
