import type { ClassicLevel } from 'classic-level'

/**
 * Rewrites the tables that overlap some key ranges, which drops their deleted and overwritten values.
 *
 * @param ranges neither bound may be a key in use
 * @param readersEnded resolves when all snapshots and iterators that are open at the call have been closed
 */
export async function eraseRanges(
  db: ClassicLevel<string, Buffer>,
  ranges: readonly (readonly [start: string, end: string])[],
  readersEnded: () => Promise<void>,
): Promise<void> {
  // A compaction preserves whatever a snapshot can see.
  await readersEnded()
  for (const [start, end] of ranges) {
    await db.compactRange(start, end)
    // That leaves out tables of the last level into which nothing was merged, and such a table can hold a value together
    // with its deletion. Deleting both bounds creates a table that spans the range and is merged into all of them. The
    // snapshot keeps the two deletions from being dropped on the way down.
    const snapshot = db.snapshot()
    try {
      await db.batch([start, end].map((key) => ({ type: 'del', key })))
      await db.compactRange(start, end)
    } finally {
      await snapshot.close()
    }
  }
  // An iterator keeps replaced tables on disk until the first flush after it was closed.
  await readersEnded()
  await db.compactRange('\0c', '\0c')
}
