import type { Disk } from '../ports/disk.ts'
import { asBuffer } from './frame-scanner.ts'

/**
 * Returns the contents of a file that fits in memory.
 *
 * @throws DiskError
 */
export async function readFile(disk: Disk, path: string): Promise<Buffer> {
  const file = await disk.open(path)
  try {
    return asBuffer(await file.read(0, file.size))
  } finally {
    await file.close()
  }
}
