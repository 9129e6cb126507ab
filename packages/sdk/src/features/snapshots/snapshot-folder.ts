import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import { CHUNK_BYTES } from './format.ts'
import { LedgerSnapshot } from './ledger-snapshot.ts'
import { SnapshotReader } from './snapshot-reader.ts'

/**
 * Opens a snapshot anywhere in the file system. Its files may be read-only.
 *
 * @throws SnapshotError
 */
export function openSnapshotFolder(folder: string): Promise<SnapshotReader> {
  return SnapshotReader.open({
    place: folder,
    read: (name) => createReadStream(join(folder, name), { highWaterMark: CHUNK_BYTES }),
  })
}

/**
 * Opens a snapshot that is given as an object or as the path of its folder.
 *
 * @throws SnapshotError
 */
export async function openSnapshot(snapshot: LedgerSnapshot | string): Promise<SnapshotReader> {
  return typeof snapshot === 'string' ? openSnapshotFolder(snapshot) : LedgerSnapshot.readerOf(snapshot)
}
