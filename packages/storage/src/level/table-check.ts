import { readdir, readFile, rename, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { ClassicLevel } from 'classic-level'
import { crc32c } from './crc32c.ts'
import { LevelFailure } from './level-failure.ts'

/*
 * A LevelDB table (doc/table_format.md in its repository):  block  block  ...  footer (48 bytes)
 *
 * block:   content  kind (0 plain, 1 Snappy)  masked CRC-32C of both u32
 * footer:  handle of the metaindex block, handle of the index block, zeros, magic (8)
 * handle:  offset varint, content length varint
 *
 * Index and metaindex blocks contain entries: shared key length, unshared key length, value length (varints), unshared
 * key bytes, value. The value starts with a block handle. The block ends with its restart offsets (u32 each) and their
 * count (u32).
 */

const FOOTER_BYTES = 48
const MAGIC = Buffer.from('57fb808b247547db', 'hex')

/**
 * A file next to LevelDB's own. Its first line is the time of the last full check in milliseconds since the epoch. Each
 * further line has the name, size and modification time of an intact table.
 */
const CHECK_RESULTS_FILE = 'CHECKED'
/** How long an unmodified table is trusted after a check, so that startup time does not grow with the database. */
const CHECK_VALIDITY_MS = 24 * 60 * 60 * 1000

interface Handle {
  readonly offset: number
  readonly length: number
}

/** Returns some bytes of a table, or fewer at its end. */
type ReadTable = (offset: number, length: number) => Buffer

export interface UsedTable {
  readonly number: number
  readonly size: number
  readonly level: number
  readonly hasOnlyWitnesses: boolean
}

/** Returns the tables that belong to a store, by level and then by key. A crash may leave an unfinished one that does not. */
export function usedTables(db: ClassicLevel<string, Buffer>): UsedTable[] {
  // The property has a heading for each level, and then a line for each table: number, size, and the escaped first and last keys.
  const levels = db
    .getProperty('leveldb.sstables')
    .split(/^--- level \d+ ---$/m)
    .slice(1)
  return levels.flatMap((text, level) =>
    Array.from(text.matchAll(/^ (\d+):(\d+)\['(\\xff)?/gm), ([, number, size, prefix]) => ({
      number: Number(number),
      size: Number(size),
      level,
      hasOnlyWitnesses: prefix !== undefined,
    })),
  )
}

export function tablePath(folder: string, table: number): string {
  return join(folder, `${String(table).padStart(6, '0')}.ldb`)
}

export function corruptTable(table: number): LevelFailure {
  return new LevelFailure('corrupt', `table ${table} does not match its checksums`)
}

/**
 * Verifies the tables in the folder of a closed store, and throws if one is damaged. Tables that were intact within the last day are
 * checked only if they were modified.
 *
 * @param now the system time in milliseconds since the epoch
 * @returns the numbers of the tables without a footer. They are truncated, or a crash left them unfinished.
 */
export async function checkFolder(folder: string, now: number): Promise<number[]> {
  const { since, tables } = await earlierResults(folder, now)
  const unfinished: number[] = []
  const intact: string[] = []
  for (const name of await readdir(folder).catch(() => [])) {
    const digits = /^(\d+)\.(?:ldb|sst)$/.exec(name)?.[1]
    if (digits === undefined) continue
    try {
      const path = join(folder, name)
      const { size, mtimeMs } = await stat(path)
      const line = `${name} ${size} ${mtimeMs}`
      const bytes = tables.has(line) ? undefined : await readFile(path)
      if (bytes === undefined || isIntact(bytes)) intact.push(line)
      else if (bytes.subarray(-MAGIC.length).equals(MAGIC)) throw corruptTable(Number(digits))
      else unfinished.push(Number(digits))
    } catch (error) {
      // If another process has the store open, tables may disappear. Opening the store reports that.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
  // If this fails, the next start checks the tables again.
  if (intact.some((line) => !tables.has(line)))
    await writeFile(join(folder, CHECK_RESULTS_FILE), [since, ...intact].join('\n')).catch(() => {})
  return unfinished
}

/** Hides the earlier results while a store is open. LevelDB may abort the process at a damaged table, and the next start must then find that. */
export async function hideResults(folder: string, isHidden: boolean): Promise<void> {
  const [shown, hidden] = [join(folder, CHECK_RESULTS_FILE), join(folder, `${CHECK_RESULTS_FILE}.open`)]
  await (isHidden ? rename(shown, hidden) : rename(hidden, shown)).catch(() => {})
}

/** Throws if one of some tables is damaged or missing. One that a compaction has deleted is skipped. */
export async function checkTables(db: ClassicLevel<string, Buffer>, tables: readonly UsedTable[]): Promise<void> {
  for (const { number } of tables) {
    const bytes = await readFile(tablePath(db.location, number)).catch((error: NodeJS.ErrnoException) =>
      error.code === 'ENOENT' ? undefined : Promise.reject(error),
    )
    if (bytes === undefined ? usedTables(db).some((used) => used.number === number) : !isIntact(bytes)) throw corruptTable(number)
  }
}

/** Returns the tables that earlier starts found intact, unless that result has expired. */
async function earlierResults(folder: string, now: number): Promise<{ since: number; tables: ReadonlySet<string> }> {
  const [first, ...lines] = (await readFile(join(folder, CHECK_RESULTS_FILE), 'utf8').catch(() => '')).split('\n')
  const since = Number(first)
  const isRecent = since <= now && now - since < CHECK_VALIDITY_MS
  return isRecent ? { since, tables: new Set(lines) } : { since: now, tables: new Set() }
}

/** Returns whether every block of a table matches its checksum. */
function isIntact(table: Buffer): boolean {
  return verifiedTail(table.length, (offset, length) => table.subarray(offset, offset + length), true) !== undefined
}

/** Verifies what follows the data blocks of a table, and returns its offset. Returns undefined if the table is damaged. */
export function verifiedTail(size: number, read: ReadTable, withData = false): number | undefined {
  const checked = ({ offset, length }: Handle): Buffer => {
    if (offset + length + 5 > size) throw new RangeError('block extends past the end of the table')
    const block = read(offset, length + 5)
    const crc = crc32c(block, 0, length + 1)
    const masked = (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0
    if (block.readUInt32LE(length + 1) !== masked) throw new RangeError('checksum mismatch')
    return block
  }
  const handlesAt = (handle: Handle): Handle[] => {
    const block = checked(handle)
    const content = block.subarray(0, handle.length)
    return handlesIn(block[handle.length] === 0 ? content : decompress(content))
  }
  const footer = size < FOOTER_BYTES ? undefined : read(size - FOOTER_BYTES, FOOTER_BYTES)
  if (footer === undefined || !footer.subarray(-MAGIC.length).equals(MAGIC)) return undefined
  try {
    const cursor = new Cursor(footer, 0)
    const [metaindex, index] = [cursor.handle(), cursor.handle()]
    const filters = handlesAt(metaindex)
    for (const handle of [...filters, ...(withData ? handlesAt(index) : [index])]) checked(handle)
    return (filters[0] ?? metaindex).offset
  } catch (error) {
    if (error instanceof RangeError) return undefined
    throw error
  }
}

function handlesIn(block: Buffer): Handle[] {
  const end = block.length - 4 - 4 * block.readUInt32LE(block.length - 4)
  const handles: Handle[] = []
  for (const cursor = new Cursor(block, 0); cursor.at < end; ) {
    cursor.varint()
    const rest = cursor.varint()
    const length = cursor.varint()
    cursor.at += rest
    const next = cursor.at + length
    handles.push(cursor.handle())
    cursor.at = next
  }
  return handles
}

/** Decompresses Snappy data (format_description.txt in its repository). */
function decompress(compressed: Buffer): Buffer {
  const cursor = new Cursor(compressed, 0)
  const content = Buffer.alloc(cursor.varint())
  let to = 0
  while (cursor.at < compressed.length) {
    const tag = cursor.number(1)
    const kind = tag & 3
    if (kind === 0) {
      const extra = (tag >>> 2) - 59
      const length = (extra > 0 ? cursor.number(extra) : tag >>> 2) + 1
      to += compressed.copy(content, to, cursor.at, cursor.at + length)
      cursor.at += length
      continue
    }
    const length = kind === 1 ? ((tag >>> 2) & 7) + 4 : (tag >>> 2) + 1
    const back = kind === 1 ? ((tag >>> 5) << 8) | cursor.number(1) : cursor.number(kind === 2 ? 2 : 4)
    // Copied byte by byte, because source and destination may overlap.
    for (const end = to + length; to < end; to++) content[to] = content[to - back]!
  }
  return content
}

class Cursor {
  readonly bytes: Buffer
  at: number

  constructor(bytes: Buffer, at: number) {
    this.bytes = bytes
    this.at = at
  }

  number(length: number): number {
    const value = this.bytes.readUIntLE(this.at, length)
    this.at += length
    return value
  }

  varint(): number {
    let value = 0
    for (let scale = 1; ; scale *= 0x80) {
      const byte = this.number(1)
      value += (byte & 0x7f) * scale
      if (byte < 0x80) return value
      if (scale > 2 ** 42) throw new RangeError('varint is too long')
    }
  }

  handle(): Handle {
    return { offset: this.varint(), length: this.varint() }
  }
}
