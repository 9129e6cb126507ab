import type { Disk } from '../ports/disk.ts'
import { folderOf, temporaryPath } from './path.ts'

/** Writes a file atomically. Resolves when the file and its folder are durable. */
export async function writeAtomic(disk: Disk, path: string, content: Uint8Array): Promise<void> {
  const temporary = temporaryPath(path)
  // A crash may have left the temporary file behind.
  await disk.remove(temporary)
  const file = await disk.open(temporary, { create: true })
  try {
    await file.append([content])
    await file.datasync()
  } finally {
    await file.close()
  }
  await disk.rename(temporary, path)
  await disk.syncFolder(folderOf(path))
  // The folder itself may be new.
  await disk.syncFolder('')
}
