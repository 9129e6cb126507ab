import { readdir, readFile, rename, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32c } from './crc32c.ts'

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

/**
 * Returns the numbers of the corrupt tables in a folder. LevelDB verifies checksums only on request, and the binding
 * cannot request it, so a value with a flipped bit would be returned as is and later rewritten with a valid checksum.
 *
 * The result includes tables that a crash left unfinished, which LevelDB removes or overwrites when it opens. Tables
 * that were intact within the last day are checked only if they were modified.
 *
 * @param now the system time in milliseconds since the epoch
 * @param recheckedBytes the total size of tables that are checked regardless of earlier results
 */
export async function corruptTables(folder: string, now: number, recheckedBytes = 0): Promise<number[]> {
  const { since, tables } = await earlierResults(folder, now)
  const corrupt: number[] = []
  const intact: string[] = []
  let budget = recheckedBytes
  for (const name of await readdir(folder).catch(() => [])) {
    const digits = /^(\d+)\.(?:ldb|sst)$/.exec(name)?.[1]
    if (digits === undefined) continue
    try {
      const path = join(folder, name)
      const { size, mtimeMs } = await stat(path)
      const line = `${name} ${size} ${mtimeMs}`
      budget -= size
      if ((budget < 0 && tables.has(line)) || isIntact(await readFile(path))) intact.push(line)
      else corrupt.push(Number(digits))
    } catch (error) {
      // If another process has the store open, tables may disappear. Opening the store reports that.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
  // If this fails, the next start checks the tables again.
  if (intact.some((line) => !tables.has(line)))
    await writeFile(join(folder, CHECK_RESULTS_FILE), [since, ...intact].join('\n')).catch(() => {})
  return corrupt
}

/** Hides the earlier results while a store is open. LevelDB may abort the process at a damaged table, and the next start must then find that. */
export async function hideResults(folder: string, isHidden: boolean): Promise<void> {
  const [shown, hidden] = [join(folder, CHECK_RESULTS_FILE), join(folder, `${CHECK_RESULTS_FILE}.open`)]
  await (isHidden ? rename(shown, hidden) : rename(hidden, shown)).catch(() => {})
}

/** Returns the first of some tables that does not match its checksums. One that a compaction has deleted is skipped. */
export async function firstCorruptTable(folder: string, tables: readonly number[]): Promise<number | undefined> {
  for (const table of tables) {
    const bytes = await readFile(join(folder, `${String(table).padStart(6, '0')}.ldb`)).catch((error: NodeJS.ErrnoException) =>
      error.code === 'ENOENT' ? undefined : Promise.reject(error),
    )
    if (bytes !== undefined && !isIntact(bytes)) return table
  }
  return undefined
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
  const footer = table.length - FOOTER_BYTES
  if (footer < 0 || MAGIC.compare(table, table.length - MAGIC.length) !== 0) return false
  try {
    const cursor = new Cursor(table, footer)
    const filters = blockAt(table, cursor.handle())
    const index = blockAt(table, cursor.handle())
    for (const handle of [...handlesIn(filters), ...handlesIn(index)]) check(table, handle)
    return true
  } catch (error) {
    if (error instanceof RangeError) return false
    throw error
  }
}

function check(table: Buffer, { offset, length }: Handle): void {
  const end = offset + length + 1
  if (end + 4 > table.length) throw new RangeError('block extends past the end of the table')
  const crc = crc32c(table, offset, end)
  const masked = (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0
  if (table.readUInt32LE(end) !== masked) throw new RangeError('checksum mismatch')
}

function blockAt(table: Buffer, handle: Handle): Buffer {
  check(table, handle)
  const end = handle.offset + handle.length
  const content = table.subarray(handle.offset, end)
  return table[end] === 0 ? content : decompress(content)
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
