import { splitName } from '../../level/keys.ts'
import type { LevelStore } from '../../level/level-store.ts'
import { decodeUnchecked, encodeSavePoint, encodeValue, SAVE_POINT_KEY } from './value-codec.ts'

/** The format without checksums. */
export const UNCHECKED_FORMAT = '1'
export const FORMAT = '2'
/** While checksums are being added, this holds the last key that has one. */
const CURSOR_KEY = 'u'

/**
 * Converts a store of the format without checksums, or resumes that after a crash. LevelDB's own checksums vouch for the
 * values, so they are verified first.
 */
export async function addChecksums(store: LevelStore): Promise<void> {
  let cursor = store.getText(CURSOR_KEY)
  if (store.format === FORMAT && cursor === undefined) return
  await store.checkTables()
  if (cursor === undefined) {
    cursor = 's'
    const batch = store.batch().put(CURSOR_KEY, cursor)
    const savePoint = store.get(SAVE_POINT_KEY)
    // The old save point is the version of a value, without the byte that says that there is no metadata.
    if (savePoint !== undefined)
      batch.put(SAVE_POINT_KEY, encodeSavePoint(decodeUnchecked(Buffer.concat([savePoint, Buffer.of(0)])).version))
    await store.write(store.withFormat(batch, FORMAT))
  }
  const values = store.db.iterator({ gt: cursor, lt: 't', highWaterMarkBytes: 1 << 20 })
  try {
    for (let page = await values.nextv(4096); page.length > 0; page = await values.nextv(4096)) {
      const batch = store.batch().put(CURSOR_KEY, page.at(-1)![0])
      for (const [stored, bytes] of page) {
        const { name, rest } = splitName(stored.slice(1))
        const { value, metadata, version } = decodeUnchecked(bytes)
        batch.put(stored, encodeValue(name, rest, value, metadata, version))
      }
      await store.write(batch)
    }
  } finally {
    await values.close()
  }
  await store.write(store.batch().del(CURSOR_KEY))
}
