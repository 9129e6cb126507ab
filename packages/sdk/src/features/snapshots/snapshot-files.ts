import { folderOf, temporaryPath } from '@heddle/api/internal/files/path'
import type { Disk } from '@heddle/api/utilities'
import { displayPath } from '@heddle/api/utilities'
import { CHUNK_BYTES } from './format.ts'
import { SnapshotReader, type SnapshotSource } from './snapshot-reader.ts'

/**
 * Opens a snapshot on a node's disk.
 *
 * @throws SnapshotError
 */
export function openStoredSnapshot(disk: Disk, folder: string, knownCommitHash?: string): Promise<SnapshotReader> {
  const source: SnapshotSource = {
    place: displayPath(disk, folder),
    async *read(name) {
      const file = await disk.open(`${folder}/${name}`)
      try {
        for (let at = 0; at < file.size; at += CHUNK_BYTES) yield await file.read(at, Math.min(CHUNK_BYTES, file.size - at))
      } finally {
        await file.close()
      }
    },
  }
  return SnapshotReader.open(source, knownCommitHash)
}

/** Creates a file and syncs its content. */
export async function writeFile(
  disk: Disk,
  path: string,
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): Promise<void> {
  const file = await disk.open(path, { create: true })
  try {
    for await (const chunk of chunks) await file.append([chunk])
    await file.datasync()
  } finally {
    await file.close()
  }
}

/** Lets `fill` write synced files into a temporary folder and then renames it, so that `folder` is complete or absent after a crash. */
export async function writeFolder<T>(
  disk: Disk,
  folder: string,
  fill: (temporary: string) => Promise<T>,
  temporary = temporaryPath(folder),
): Promise<T> {
  await disk.remove(temporary)
  try {
    const result = await fill(temporary)
    await disk.syncFolder(temporary)
    await disk.rename(temporary, folder)
    await disk.syncFolder(folderOf(folder))
    return result
  } catch (error) {
    await disk.remove(temporary).catch(() => {})
    throw error
  }
}
