import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { systemClock } from '@heddle/api/utilities'
import type { ClassicLevel } from 'classic-level'
import { Database } from './database.ts'
import { LevelBatch } from './level-batch.ts'
import { corruptTables, firstCorruptTable, hideResults } from './table-check.ts'

/** The reason why a store could not be opened or used. Adapters convert it into their own errors. */
export type LevelFailureKind = 'locked' | 'corrupt' | 'format' | 'foreign' | 'closed' | 'failed'

export class LevelFailure extends Error {
  readonly kind: LevelFailureKind

  constructor(kind: LevelFailureKind, message: string, cause?: unknown) {
    super(message, { cause })
    this.name = 'LevelFailure'
    this.kind = kind
  }
}

export interface LevelStoreOptions {
  /** A description of the contents, which is stored in the database. A folder with different contents is rejected. */
  readonly contents: string
  /** The version of the adapter's format. A folder with another version is rejected. */
  readonly format: string
  /** The size of LevelDB's cache of uncompressed blocks. */
  readonly cacheBytes: number
  /** The size of a write buffer. Up to two are in memory. */
  readonly writeBufferBytes: number
  /** Whether new tables are compressed. Default: true. */
  readonly compression?: boolean
  /** Whether table checksums are verified before the store is opened. Default: true. */
  readonly checkTables?: boolean
  /** How many bytes of tables are verified even if they were intact within the last day. Default: none. */
  readonly recheckedBytes?: number
}

/**
 * A store that may lag behind the chain writes a batch once it has this many blocks or records. Each write wakes a pool
 * thread, which for a single transaction costs more than the write itself.
 */
export const BLOCKS_PER_BATCH = 32
export const RECORDS_PER_BATCH = 256

/** The size of a table. Erasing a key rewrites about eleven tables on each level, so they are small. */
export const TABLE_BYTES = 2 << 20
/**
 * A read of a table that is not open first loads its index and its filter, which makes it four times slower. These take about 2% of a
 * table's size in memory, so this limit means 10 GiB of tables and 200 MiB. LevelDB itself stays within a fifth of the file descriptors.
 */
const MAX_OPEN_TABLES = 5000

/** A file next to LevelDB's own that says what damage was found. The evidence itself may be gone after a compaction. */
const DAMAGE_FILE = 'DAMAGED'
/** A file next to LevelDB's own that records how many batches were in tables when the store was closed. */
const CLEAN_CLOSE_FILE = 'SETTLED'
/** The number of recent batches whose marks are retained. */
const MARK_RING_SIZE = 4096
const UTF8 = { valueEncoding: 'utf8' } as const

/**
 * LevelDB with string keys, as the adapters use it. Keys that start with U+0000 are reserved.
 *
 * Batches are not synced, because everything here can be rebuilt from the block files. In a power failure, however,
 * LevelDB's log can lose one batch and keep a later one, and LevelDB skips the hole silently. Every batch therefore
 * writes a mark with its number into a ring of 4,096, and the store does not open if a mark is missing. A clean close
 * flushes the log into tables, which LevelDB syncs, and records that in a file, so that the next start can skip the
 * check.
 */
export class LevelStore {
  private readonly database: ClassicLevel<string, Buffer>
  private readonly path: string
  /** Set once the store is known to be damaged. */
  damage: LevelFailure | undefined
  private count: number
  /** An empty batch that is ready for reuse. */
  private idle: LevelBatch | undefined

  private constructor(path: string, db: ClassicLevel<string, Buffer>, count: number) {
    this.path = path
    this.database = db
    this.count = count
  }

  /** Opens or creates a store. Throws LevelFailure. */
  static async open(path: string, options: LevelStoreOptions): Promise<LevelStore> {
    const found = await readFile(join(path, DAMAGE_FILE), 'utf8').catch(() => undefined)
    if (found !== undefined) throw new LevelFailure('corrupt', `${path} was found to be damaged: ${found}`)
    // Check before LevelDB opens the tables: a compaction would give a corrupt value a valid checksum, and a table that
    // is being written looks corrupt.
    const checked =
      options.checkTables === false ? Promise.resolve([]) : corruptTables(path, systemClock.now(), options.recheckedBytes)
    const corrupt = await checked.catch((error: unknown) => Promise.reject(levelFailure(error)))
    // The constructor starts opening the database.
    const db = new Database(path, {
      keyEncoding: 'utf8',
      valueEncoding: 'buffer',
      cacheSize: options.cacheBytes,
      writeBufferSize: options.writeBufferBytes,
      compression: options.compression ?? true,
      maxOpenFiles: MAX_OPEN_TABLES,
      maxFileSize: TABLE_BYTES,
    })
    try {
      await db.open()
    } catch (error) {
      const failure = levelFailure((error as Error).cause ?? error)
      throw failure.kind === 'failed' && corrupt.length > 0 ? corruptTable(path, corrupt[0]!, failure) : failure
    }
    try {
      // LevelDB ignores an unfinished table but reuses its number when it replays the log, so check such tables again.
      const used = corrupt.length === 0 ? [] : corrupt.filter((table) => usedTables(db).includes(table))
      await checkTables(path, used)
      const format = db.getSync('\0f')?.toString()
      // Stores of older releases do not record their contents.
      const contents = db.getSync('\0k')?.toString() ?? (await foreignContent(db, format))
      if (contents !== undefined && contents !== options.contents) {
        const message = `${path} holds ${contents}, not ${options.contents}: move it aside, and the right contents are rebuilt from the blocks`
        throw new LevelFailure('foreign', message)
      }
      if (format === undefined)
        await db.batch().put('\0f', Buffer.from(options.format)).put('\0k', Buffer.from(options.contents)).write()
      else if (format !== options.format) {
        throw new LevelFailure('format', `${path} has format ${format}; this version reads format ${options.format}`)
      }
      const count = countOf(db)
      if ((await countAtCleanClose(path)) !== count) await checkMarks(db, path, count)
      await hideResults(path, true)
      return new LevelStore(path, db, count)
    } catch (error) {
      await db.close()
      throw levelFailure(error)
    }
  }

  /** @throws LevelFailure if the store is known to be damaged */
  get db(): ClassicLevel<string, Buffer> {
    if (this.damage !== undefined) throw this.damage
    return this.database
  }

  get(key: string): Buffer | undefined {
    return this.db.getSync(key)
  }

  getText(key: string): string | undefined {
    return this.db.getSync<string, string>(key, UTF8)
  }

  batch(): LevelBatch {
    if (this.db.status !== 'open') throw new LevelFailure('closed', `${this.path} is not open`)
    const batch = this.idle ?? new LevelBatch(this.db)
    this.idle = undefined
    return batch
  }

  /** Writes a batch atomically; the batch must not be used afterwards. Callers write one batch at a time. */
  async write(batch: LevelBatch): Promise<void> {
    if (this.db.status !== 'open') throw new LevelFailure('closed', `${this.path} is not open`)
    const number = ++this.count
    batch.put(`\0m${number % MARK_RING_SIZE}`, `${number}`)
    batch.put('\0c', `${number}`)
    await batch.write()
    if (batch.clear()) this.idle = batch
  }

  /**
   * Runs a task that requests compactions, under a snapshot. LevelDB does not verify what it compacts, and gives damage a valid checksum.
   * An open iterator keeps the replaced tables on disk, so exactly those are verified here.
   *
   * @throws LevelFailure if one is damaged. The store then fails, and does not open again.
   */
  async compacting(task: () => Promise<void>): Promise<void> {
    const { db } = this
    await using _pin = db.keys()
    const before = usedTables(db)
    await task()
    const after = new Set(usedTables(db))
    await this.check(before.filter((table) => !after.has(table)))
  }

  /**
   * Verifies one table in each step.
   *
   * @param convert returns the adapter's error for a failure
   */
  async *verify(convert: (error: unknown) => unknown): AsyncIterable<void> {
    try {
      for (const table of usedTables(this.db)) yield await this.check([table])
    } catch (error) {
      throw convert(error)
    }
  }

  private async check(tables: readonly number[]): Promise<void> {
    await checkTables(this.path, tables).catch((error: unknown) => {
      const failure = levelFailure(error)
      if (failure.kind === 'corrupt') this.damage = failure
      throw failure
    })
  }

  /** Moves the write buffer into a table, and deletes the files that are no longer needed. */
  flush(): Promise<void> {
    // Any compaction does that first. This range is below all keys, so no table is rewritten.
    return this.db.compactRange('\0', '\0')
  }

  /** Flushes the write buffer and closes the store, so that the next start has no log to replay. */
  async close(): Promise<void> {
    if (this.database.status === 'open' && this.damage === undefined) {
      const count = countOf(this.db)
      await this.flush()
      // If this fails, the next start checks the marks.
      await writeFile(join(this.path, CLEAN_CLOSE_FILE), `${count}\n`).catch(() => {})
      await hideResults(this.path, false)
    }
    await this.database.close()
  }
}

/** Throws if one of some tables is damaged, and records that. */
async function checkTables(path: string, tables: readonly number[]): Promise<void> {
  const table = await firstCorruptTable(path, tables)
  if (table === undefined) return
  // On a full disk, the error is all that can be done.
  await writeFile(join(path, DAMAGE_FILE), `table ${table} did not match its checksums`, { flush: true }).catch(() => {})
  throw corruptTable(path, table)
}

/** Returns the tables that belong to the store. A crash may leave an unfinished one that does not. */
function usedTables(db: ClassicLevel<string, Buffer>): number[] {
  // The property has one line per table: number, ':', size, key range.
  return [...db.getProperty('leveldb.sstables').matchAll(/^ (\d+):/gm)].map((match) => Number(match[1]))
}

function corruptTable(path: string, table: number, cause?: unknown): LevelFailure {
  return new LevelFailure('corrupt', `table ${table} in ${path} does not match its checksums`, cause)
}

/**
 * Describes a database that has keys but no format. A Heddle database may have lost its format key with its log, but it
 * has a batch count.
 */
async function foreignContent(db: ClassicLevel<string, Buffer>, format: string | undefined): Promise<string | undefined> {
  if (format !== undefined || db.getSync('\0c') !== undefined) return undefined
  return (await db.keys({ limit: 1 }).all()).length === 0 ? undefined : 'a database that Heddle did not create'
}

/** Returns the number of batches written so far. */
function countOf(db: ClassicLevel<string, Buffer>): number {
  return Number(db.getSync('\0c')?.toString() ?? 0)
}

async function countAtCleanClose(path: string): Promise<number | undefined> {
  const text = await readFile(join(path, CLEAN_CLOSE_FILE), 'utf8').catch(() => '')
  return /^\d+\n$/.test(text) ? Number(text) : undefined
}

/** Throws if the mark of a recent batch is missing. */
async function checkMarks(db: ClassicLevel<string, Buffer>, path: string, count: number): Promise<void> {
  // One bulk read as text, because this delays startup.
  const marks = new Set(await db.values<string, string>({ gte: '\0m', lt: '\0n', ...UTF8 }).all())
  for (let number = Math.max(1, count - MARK_RING_SIZE + 1); number <= count; number++) {
    if (!marks.has(`${number}`)) throw new LevelFailure('corrupt', `${path} has lost batch ${number} of ${count}`)
  }
}

/** Classifies an error of classic-level. */
export function levelFailure(error: unknown): LevelFailure {
  if (error instanceof LevelFailure) return error
  const { code, message } = error as { code?: string; message: string }
  const kind: LevelFailureKind =
    code === 'LEVEL_LOCKED'
      ? 'locked'
      : code === 'LEVEL_CORRUPTION' || /does not exist|missing files|No such file|Corruption/i.test(message)
        ? 'corrupt'
        : code === 'LEVEL_DATABASE_NOT_OPEN'
          ? 'closed'
          : 'failed'
  return new LevelFailure(kind, message, error)
}
