import type { ClassicLevel } from 'classic-level'

/** The layer of a classic-level batch below its checks and encodings. Strings are written as UTF-8, and bytes unchanged. */
interface NativeBatch {
  _put(key: string | Uint8Array, value: string | Uint8Array): void
  _del(key: string | Uint8Array): void
  _clear(): void
  _write(options: object): Promise<void>
}

/** The value of an entry whose key says everything. Readers must also accept an empty one, which release 0.4 wrote. */
export const NO_VALUE = '-'

/** A native batch never shrinks, so one that exceeded this size is not reused. */
const MAX_REUSED_BYTES = 1 << 20

/**
 * A reusable LevelDB write batch.
 *
 * classic-level frees a batch's native memory only when its JavaScript wrapper is garbage collected. The wrapper is
 * tiny and collected late, so with a new batch per block, hundreds of megabytes of written batches would accumulate.
 */
export class LevelBatch {
  private readonly native: NativeBatch
  private bytes = 0

  constructor(db: ClassicLevel<string, Buffer>) {
    const batch = db.batch()
    // The database would keep every batch until it closes, because the native layer does not tell it that one has been written.
    db.detachResource(batch)
    this.native = batch as unknown as NativeBatch
  }

  /** @param value must not be empty, because classic-level 3 never frees its copy of an empty one: 32 bytes for each write */
  put(key: string | Uint8Array, value: string | Uint8Array): this {
    if (value.length === 0) throw new RangeError('an empty value would leak native memory')
    this.native._put(key, value)
    this.bytes += key.length + value.length
    return this
  }

  del(key: string | Uint8Array): this {
    this.native._del(key)
    this.bytes += key.length
    return this
  }

  /** Writes the batch. The database must be open; the native layer does not check that. */
  write(): Promise<void> {
    return this.native._write({})
  }

  /** Empties the batch. Returns false if it is too large to reuse. */
  clear(): boolean {
    this.native._clear()
    const isSmall = this.bytes <= MAX_REUSED_BYTES
    this.bytes = 0
    return isSmall
  }
}
