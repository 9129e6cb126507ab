import { folderOf } from '@heddle/api/internal/files/path'
import type { Disk } from '@heddle/api/utilities'
import { durableMarkPath, removeMarkedFile } from '@heddle/api/utilities'
import { unpackFile } from './packer.ts'
import { type BlockLocation, segmentIndexes, segmentPath } from './segment.ts'

/**
 * Removes a block and all later ones from the files of a closed store. It works from the end, so that a crash leaves a shorter chain that
 * opens.
 */
export async function truncateFiles(disk: Disk, folder: string, { segment, offset }: BlockLocation): Promise<void> {
  // The next start rebuilds the index.
  await disk.remove(`${folder}-index`)
  await disk.syncFolder(folderOf(folder))
  for (const index of (await segmentIndexes(disk, folder)).filter((each) => each > segment).reverse()) {
    await removeMarkedFile(disk, segmentPath(folder, index))
    await disk.syncFolder(folder)
  }
  await unpackFile(disk, folder, segment)
  const path = segmentPath(folder, segment)
  await disk.remove(durableMarkPath(path))
  await disk.syncFolder(folder)
  const file = await disk.open(path)
  try {
    await file.truncate(offset)
    await file.datasync()
  } finally {
    await file.close()
  }
}
