import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { systemClock } from '@heddle/api/utilities'
import { ClassicLevel } from 'classic-level'
import { LevelFailure } from './level-failure.ts'
import { checkFolder, checkTables, hideResults, usedTables } from './table-check.ts'

/** The size of a table. Erasing a key rewrites about eleven tables on each level, so they are small. */
export const TABLE_BYTES = 2 << 20
/**
 * A read of a table that is not open first loads its index and its filter, which makes it four times slower. These take about 2% of a
 * table's size in memory, so this limit means 10 GiB of tables and 200 MiB. LevelDB itself stays within a fifth of the file descriptors.
 */
const MAX_OPEN_TABLES = 5000

/** A file next to LevelDB's own that says what damage was found. The evidence itself may be gone after a compaction. */
export const DAMAGE_FILE = 'DAMAGED'

export interface DatabaseOptions {
  /** The size of LevelDB's cache of uncompressed blocks. */
  readonly cacheBytes: number
  /** The size of a write buffer. Up to two are in memory. */
  readonly writeBufferBytes: number
  /** Whether new tables are compressed. Default: true. */
  readonly compression?: boolean
  /** Whether table checksums are verified before the store is opened. Default: true. */
  readonly checkTables?: boolean
}

/** Opens or creates a LevelDB, unless its files are damaged. */
export async function openDatabase(path: string, options: DatabaseOptions): Promise<ClassicLevel<string, Buffer>> {
  const names = await readdir(path).catch((error): string[] | Promise<never> =>
    error.code === 'ENOENT' ? [] : Promise.reject(error),
  )
  if (names.includes(DAMAGE_FILE))
    throw new LevelFailure('corrupt', `it was found to be damaged: ${await readFile(join(path, DAMAGE_FILE), 'utf8')}`)
  // LevelDB would start afresh, delete the tables, and replay the log on top of nothing.
  if (!names.includes('CURRENT') && names.some((name) => /^\d+\.(ldb|sst|log)$/.test(name)))
    throw new LevelFailure('corrupt', 'its file CURRENT is missing')
  // LevelDB would skip a log that it cannot read, and then delete it. If the store is open elsewhere, a log may be gone by now.
  for (const name of names.filter((each) => /^\d+\.log$/.test(each)))
    await readFile(join(path, name)).catch((error) => error.code === 'ENOENT' || Promise.reject(error))
  // This comes first, because LevelDB may compact a damaged table as soon as it is open, and abort the process.
  const unfinished = options.checkTables === false ? [] : await checkFolder(path, systemClock.now())
  await hideResults(path, true)
  const db = new ClassicLevel<string, Buffer>(path, {
    keyEncoding: 'utf8',
    valueEncoding: 'buffer',
    cacheSize: options.cacheBytes,
    writeBufferSize: options.writeBufferBytes,
    compression: options.compression ?? true,
    maxOpenFiles: MAX_OPEN_TABLES,
    maxFileSize: TABLE_BYTES,
  })
  await db.open().catch((error: Error) => Promise.reject(error.cause ?? error))
  try {
    // LevelDB ignores an unfinished table but reuses its number when it replays the log, so check such tables again.
    if (unfinished.length > 0)
      await checkTables(
        db,
        usedTables(db).filter(({ number }) => unfinished.includes(number)),
      )
    return db
  } catch (error) {
    await db.close()
    throw error
  }
}
