import type { ClassicLevel } from 'classic-level'
import { borrowWitnessKey, type LevelKey, witnessOf } from './witness.ts'

/** The layer of a classic-level batch below its checks and encodings. Strings are written as UTF-8, and bytes unchanged. */
interface NativeBatch {
  _put(key: string | Uint8Array, value: string | Uint8Array): void
  _del(key: string | Uint8Array): void
  _clear(): void
  _write(options: object): Promise<void>
}

/** The value of an entry whose key says everything. Readers must also accept an empty one, which release 0.4 wrote. */
export const NO_VALUE = Buffer.from('-')

/** A native batch never shrinks, so one that exceeded this size is not reused. */
const MAX_REUSED_BYTES = 1 << 20
/** About what an entry and its witness take in the write buffer, besides their keys and the value. */
const OVERHEAD_BYTES = 64

/**
 * A reusable LevelDB write batch, which changes each entry together with its witness.
 *
 * classic-level frees a batch's native memory only when its JavaScript wrapper is garbage collected. The wrapper is
 * tiny and collected late, so with a new batch per block, hundreds of megabytes of written batches would accumulate.
 */
export class LevelBatch {
  /** For the store's own entries, which have no witness. It does not check that the database is open. */
  readonly native: NativeBatch
  bytes = 0

  constructor(db: ClassicLevel<string, Buffer>) {
    const batch = db.batch()
    // The database would keep every batch until it closes, because the native layer does not tell it that one has been written.
    db.detachResource(batch)
    this.native = batch as unknown as NativeBatch
  }

  /** @param value must not be empty, because classic-level 3 never frees its copy of an empty one: 32 bytes for each write */
  put(key: LevelKey, value: string | Uint8Array): this {
    if (value.length === 0) throw new RangeError('an empty value would leak native memory')
    const bytes = typeof value === 'string' ? Buffer.from(value) : value
    this.native._put(key, bytes)
    this.bytes += key.length + bytes.length
    return this.witness(key, bytes)
  }

  /** Writes only the witness of an entry. */
  witness(key: LevelKey, value: Uint8Array): this {
    this.native._put(borrowWitnessKey(key), witnessOf(value))
    this.bytes += key.length + OVERHEAD_BYTES
    return this
  }

  del(key: LevelKey): this {
    this.native._del(key)
    this.native._del(borrowWitnessKey(key))
    this.bytes += 2 * key.length + OVERHEAD_BYTES
    return this
  }

  /** Empties the batch. Returns false if it is too large to reuse. */
  clear(): boolean {
    this.native._clear()
    const isSmall = this.bytes <= MAX_REUSED_BYTES
    this.bytes = 0
    return isSmall
  }
}
