import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { ClassicLevel } from 'classic-level'
import { numberKey } from './keys.ts'
import type { LevelBatch } from './level-batch.ts'
import { LevelFailure } from './level-failure.ts'

/*
 * Batches are not synced, because everything in a store can be rebuilt from the block files. After a power failure or with a damaged log,
 * however, LevelDB can lose one batch and keep a later one, and it skips the hole silently. So every batch writes a mark and deletes that
 * of the batch before it. A hole leaves a second mark.
 *
 *   U+0000 c         the number of batches
 *   U+0000 n NUMBER  the mark of the last batch
 */

const COUNT_KEY = '\0c'
/** A file next to LevelDB's own that records how many batches were in tables, which LevelDB syncs, when the store was last closed. */
const CLEAN_CLOSE_FILE = 'SETTLED'
/** Releases 0.4 and 0.5 kept the numbers of this many recent batches, under U+0000 m. */
const RING_SIZE = 4096

export function addMark(batch: LevelBatch, number: number): void {
  const text = `${number}`
  batch.native._put(COUNT_KEY, text)
  batch.native._put(`\0n${numberKey(number)}`, text)
  batch.native._del(`\0n${numberKey(number - 1)}`)
}

/** Returns the number of batches written so far. */
export function countOf(db: ClassicLevel<string, Buffer>): number {
  return Number(db.getSync(COUNT_KEY)?.toString() ?? 0)
}

/** Throws if a store has lost a batch other than the last ones before a crash. */
export async function checkMarks(db: ClassicLevel<string, Buffer>, hasRing: boolean): Promise<void> {
  const count = countOf(db)
  const text = await readFile(join(db.location, CLEAN_CLOSE_FILE), 'utf8').catch(() => '')
  const settled = /^\d+\n$/.test(text) ? Number(text) : 0
  if (count === settled) return
  const range = hasRing ? { gte: '\0m', lt: '\0n' } : { gte: '\0n', lt: '\0o' }
  const marks = new Set(await db.values<string, string>({ ...range, valueEncoding: 'utf8' }).all())
  const expected = Array.from({ length: Math.min(count, hasRing ? RING_SIZE : 1) }, (_, i) => `${count - i}`)
  if (!(count > settled && marks.size === expected.length && expected.every((mark) => marks.has(mark))))
    throw new LevelFailure('corrupt', 'some of its batches are lost')
}

/** Lets the next start skip the marks. If this fails, it checks them. */
export async function recordCleanClose(path: string, count: number): Promise<void> {
  await writeFile(join(path, CLEAN_CLOSE_FILE), `${count}\n`).catch(() => {})
}
