import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Mutex } from '@heddle/api/utilities'
import type { ClassicLevel, Snapshot } from 'classic-level'
import { addMark, countOf, recordCleanClose } from './batch-marks.ts'
import { type ErasureTargets, eraseTargets, rewriteRange } from './erase-ranges.ts'
import { LevelBatch } from './level-batch.ts'
import { LevelFailure, levelFailure } from './level-failure.ts'
import { LevelScan, type ScanOptions } from './level-scan.ts'
import { DAMAGE_FILE, type DatabaseOptions, openDatabase } from './open-database.ts'
import { SharedTables } from './shared-tables.ts'
import { prepareStore } from './store-format.ts'
import { checkTables, hideResults, usedTables } from './table-check.ts'
import { agree, borrowWitnessKey, disagreement, FILLER, FILLER_KEY, type LevelKey, witnessKey } from './witness.ts'

export interface LevelStoreOptions extends DatabaseOptions {
  /** A description of the contents, which is stored in the database. A folder with different contents is rejected. */
  readonly contents: string
  /** The version of the adapter's format. A folder with another version is rejected. */
  readonly format: string
}

/**
 * A store that may lag behind the chain writes a batch once it has this many blocks or records. Each write wakes a pool
 * thread, which for a single transaction costs more than the write itself.
 */
export const BLOCKS_PER_BATCH = 32
export const RECORDS_PER_BATCH = 256

/** LevelDB does not tell when it starts another write buffer, so the filler is written about this often for each. */
const FILLERS_PER_BUFFER = 4

/**
 * LevelDB as the adapters use it: a read returns what was written, or throws LevelFailure `corrupt` (see witness.ts). The store then fails
 * every call, and does not open again. Keys start with an ASCII character, and those that start with U+0000 are reserved.
 */
export class LevelStore {
  readonly path: string
  /** Set once the store is known to be damaged. */
  damage: LevelFailure | undefined
  private readonly database: ClassicLevel<string, Buffer>
  private readonly sharedTables: SharedTables
  private readonly fillerInterval: number
  private bytesSinceFiller = Number.POSITIVE_INFINITY
  /** The number of running tasks that may start another write buffer. */
  private flushes = 0
  private count = 0
  /** The marks of batches need their order. */
  private readonly writes = new Mutex()
  /** An empty batch that is ready for reuse. */
  private idle: LevelBatch | undefined

  private constructor(db: ClassicLevel<string, Buffer>, { writeBufferBytes }: LevelStoreOptions) {
    this.path = db.location
    this.database = db
    this.sharedTables = new SharedTables(db)
    this.fillerInterval = writeBufferBytes / FILLERS_PER_BUFFER
  }

  /** Opens or creates a store. Throws LevelFailure. */
  static async open(path: string, options: LevelStoreOptions): Promise<LevelStore> {
    const db = await openDatabase(path, options).catch((error: unknown) => Promise.reject(levelFailure(error)))
    const store = new LevelStore(db, options)
    try {
      store.sharedTables.check()
      store.count = countOf(db)
      await prepareStore(store, db, options)
      return store
    } catch (error) {
      const failure = store.fail(error)
      store.sharedTables.close()
      await db.close()
      throw failure
    }
  }

  /** Classifies an error. If it means damage, the store fails from now on. */
  fail(error: unknown): LevelFailure {
    const failure = levelFailure(error)
    if (failure.kind !== 'corrupt' || this.damage !== undefined) return failure
    this.damage = failure
    try {
      if (this.database.status === 'open') writeFileSync(join(this.path, DAMAGE_FILE), failure.message, { flush: true })
    } catch {
      // On a full disk, the error is all that can be done.
    }
    return failure
  }

  snapshot(): Snapshot {
    return this.db.snapshot()
  }

  get(key: LevelKey, snapshot?: Snapshot): Buffer | undefined {
    const { db } = this
    try {
      const at = borrowWitnessKey(key)
      const value = db.getSync<Buffer, Buffer>(at.subarray(1), { keyEncoding: 'buffer', valueEncoding: 'buffer', snapshot })
      const witness = db.getSync<Buffer, string>(at, { keyEncoding: 'buffer', valueEncoding: 'utf8', snapshot })
      this.sharedTables.check()
      if (agree(value, witness)) return value
      if (snapshot !== undefined) throw disagreement()
    } catch (error) {
      throw this.fail(error)
    }
    // A write may have come between the two reads. That is too rare to pay for a snapshot every time.
    const now = db.snapshot()
    try {
      return this.get(key, now)
    } finally {
      now.close().catch(() => {})
    }
  }

  getText(key: string): string | undefined {
    return this.get(key)?.toString()
  }

  /** Reads in the thread pool. */
  async getMany(keys: readonly string[], options: { snapshot?: Snapshot; fillCache?: boolean }): Promise<(Buffer | undefined)[]> {
    try {
      const witnesses = keys.map(witnessKey)
      const both = witnesses.map((key) => key.subarray(1)).concat(witnesses)
      const found = await this.db.getMany<Buffer, Buffer>(both, { ...options, keyEncoding: 'buffer' })
      const values = found.slice(0, keys.length)
      if (!values.every((value, i) => agree(value, found[keys.length + i]?.toString()))) throw disagreement()
      this.confirm()
      return values
    } catch (error) {
      throw this.fail(error)
    }
  }

  scan(options: ScanOptions<string>): LevelScan<string>
  scan(options: ScanOptions<Buffer>): LevelScan<Buffer>
  scan<K extends string | Buffer>(options: ScanOptions<K>): LevelScan<K> {
    return new LevelScan({ db: this.db, confirm: () => this.confirm(), fail: (error) => this.fail(error) }, options)
  }

  batch(): LevelBatch {
    const { db } = this
    const batch = this.idle ?? new LevelBatch(db)
    this.idle = undefined
    return batch
  }

  /** Writes a batch atomically; the batch must not be used afterwards. */
  write(batch: LevelBatch): Promise<void> {
    return this.writes.run(() => this.writeNow(batch))
  }

  private async writeNow(batch: LevelBatch): Promise<void> {
    try {
      this.assertUsable()
      // Writes cause compactions, and this releases the tables that those have deleted.
      this.sharedTables.check()
      addMark(batch, this.count + 1)
      this.bytesSinceFiller += batch.bytes
      if (this.bytesSinceFiller >= this.fillerInterval || this.flushes > 0) {
        batch.native._put(FILLER_KEY, FILLER)
        this.bytesSinceFiller = 0
      }
      await batch.native._write({})
      this.count++
    } catch (error) {
      throw this.fail(error)
    }
    if (batch.clear()) this.idle = batch
  }

  /**
   * Rewrites the tables around some keys and their witnesses, which drops their deleted and overwritten values.
   *
   * @param readersEnded resolves when all snapshots and scans that are open at the call have been closed
   */
  async erase(targets: readonly ErasureTargets[], readersEnded: () => Promise<void>): Promise<void> {
    // A compaction preserves whatever a snapshot can see.
    await readersEnded()
    const witnesses = targets.map(({ within, keys }) => ({ within: witnessKey(within), keys: keys?.map(witnessKey) }))
    await this.compacting((db) => eraseTargets(db, [...targets, ...witnesses]))
    // An iterator keeps replaced tables on disk until the first flush after it was closed.
    await readersEnded()
    await this.flush()
  }

  /** Frees the space of the deleted entries between two unused keys. */
  compact(start: Buffer, end: Buffer): Promise<void> {
    return this.compacting(async (db) => {
      await rewriteRange(db, start, end)
      await rewriteRange(db, witnessKey(start), witnessKey(end))
    })
  }

  /**
   * Verifies one table in each step, which finds damage in entries that nobody reads.
   *
   * @param convert returns the adapter's error for a failure
   */
  async *verify(convert: (error: unknown) => unknown): AsyncIterable<void> {
    try {
      for (const table of usedTables(this.db)) yield await checkTables(this.db, [table])
    } catch (error) {
      throw convert(this.fail(error))
    }
  }

  /** Moves the write buffer into a table, and deletes the files that are no longer needed. */
  flush(): Promise<void> {
    // Any compaction does that first. This range is below all keys, so no table is rewritten.
    return this.flushing((db) => db.compactRange('\0', '\0'))
  }

  /** Flushes the write buffer and closes the store, so that the next start has no log to replay. */
  async close(): Promise<void> {
    try {
      if (this.database.status !== 'open' || this.damage !== undefined) return
      const count = countOf(this.database)
      await this.flush()
      await recordCleanClose(this.path, count)
      await hideResults(this.path, false)
    } catch (error) {
      // The next start reports damage.
      if (this.fail(error).kind !== 'corrupt') throw error
    } finally {
      await this.database.close().finally(() => this.sharedTables.close())
    }
  }

  private get db(): ClassicLevel<string, Buffer> {
    this.assertUsable()
    return this.database
  }

  private assertUsable(): void {
    if (this.damage !== undefined) throw this.damage
    if (this.database.status !== 'open') throw new LevelFailure('closed', `${this.path} is not open`)
  }

  private confirm(): void {
    if (this.damage !== undefined) throw this.damage
    this.sharedTables.check()
  }

  /**
   * Runs a task that requests compactions, under a snapshot. A damaged key would escape an erasure, and the compaction would give it a valid
   * checksum. An open iterator keeps the replaced tables on disk, so exactly those are verified here.
   */
  private compacting(task: (db: ClassicLevel<string, Buffer>) => Promise<void>): Promise<void> {
    return this.flushing(async (db) => {
      await using _pin = db.keys()
      const before = usedTables(db)
      await task(db)
      const after = new Set(usedTables(db).map(({ number }) => number))
      await checkTables(
        db,
        before.filter(({ number }) => !after.has(number)),
      )
    })
  }

  private async flushing(task: (db: ClassicLevel<string, Buffer>) => Promise<void>): Promise<void> {
    this.flushes++
    try {
      await task(this.db)
      this.sharedTables.check(true)
    } catch (error) {
      throw this.fail(error)
    } finally {
      this.flushes--
      this.bytesSinceFiller = Number.POSITIVE_INFINITY
    }
  }
}
