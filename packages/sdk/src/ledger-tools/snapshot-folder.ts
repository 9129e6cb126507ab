import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import { CHUNK_BYTES } from '@heddle/core/internal/flow/snapshot/format'
import { SnapshotReader } from '@heddle/core/internal/flow/snapshot/snapshot-reader'
import { LedgerSnapshot } from '@heddle/core/internal/node/peer/snapshots/ledger-snapshot'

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
