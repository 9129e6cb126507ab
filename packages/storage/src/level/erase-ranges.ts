import type { ClassicLevel } from 'classic-level'
import { TABLE_BYTES } from './open-database.ts'

/** What one more compaction costs on a level, however small its range: a table, and the ten below it. */
const COMPACTION_BYTES = 11 * TABLE_BYTES
/** No key in use ends with this byte, which UTF-8 lacks. */
const UNUSED = Buffer.of(0xff)
const BINARY = { keyEncoding: 'buffer' } as const

/** Some keys whose deleted and overwritten values must go. */
export interface ErasureTargets {
  /** The prefix of all of them. No compaction reaches further. */
  readonly within: Buffer
  /** Default: all keys with that prefix. */
  readonly keys?: readonly Buffer[] | undefined
}

type Range = readonly [start: Buffer, end: Buffer]

/** Rewrites the tables around some keys. Call it within `LevelStore.compacting`. */
export async function eraseTargets(db: ClassicLevel<string, Buffer>, targets: readonly ErasureTargets[]): Promise<void> {
  for (const { within, keys } of targets) {
    const sorted = keys?.toSorted(Buffer.compare).filter((key, i, all) => i === 0 || !key.equals(all[i - 1]!))
    const ranges = sorted === undefined ? [around(within)] : cover(db, sorted, within.length)
    for await (const [start, end] of ranges) await rewriteRange(db, start, end)
  }
}

/** Rewrites every table between two unused keys. Call it within `LevelStore.compacting`. */
export async function rewriteRange(db: ClassicLevel<string, Buffer>, start: Buffer, end: Buffer): Promise<void> {
  await db.compactRange(start, end, BINARY)
  // That leaves out tables of the last level into which nothing was merged, and such a table can hold a value together
  // with its deletion. Deleting both bounds creates a table that spans the range and is merged into all of them. The
  // snapshot of `compacting` keeps the two deletions from being dropped on the way down.
  await db.batch<Buffer, Buffer>(
    [start, end].map((key) => ({ type: 'del', key })),
    BINARY,
  )
  await db.compactRange(start, end, BINARY)
}

/**
 * Yields ranges that contain some sorted keys with a common prefix. Keys share a range if that is cheaper than compacting each alone. The
 * bounds end up in LevelDB's files, so they have only as much of a key as it takes to find a small range.
 */
async function* cover(db: ClassicLevel<string, Buffer>, keys: readonly Buffer[], prefixBytes: number): AsyncGenerator<Range> {
  if (keys.length === 0) return
  // A key is followed by zeros here, so that its range can become smaller than that of all keys that begin with it.
  const range = around(Buffer.concat([keys[0]!], prefixBytes), keys.at(-1))
  const isExact = keys.every(({ length }) => length < prefixBytes)
  if (isExact || (await db.approximateSize(...range, BINARY)) <= TABLE_BYTES + (keys.length - 1) * COMPACTION_BYTES) yield range
  else for (const group of Map.groupBy(keys, (key) => key[prefixBytes] ?? 0).values()) yield* cover(db, group, prefixBytes + 1)
}

/** Returns unused keys on both sides of those with a prefix, up to at least `last`. */
function around(prefix: Buffer, last = prefix): Range {
  const at = prefix.findLastIndex((byte) => byte > 0)
  let end = Buffer.concat([prefix, UNUSED])
  while (end.compare(last) < 0) end = Buffer.concat([end, UNUSED])
  return [Buffer.concat([prefix.subarray(0, at), Buffer.of(prefix[at]! - 1), UNUSED]), end]
}
