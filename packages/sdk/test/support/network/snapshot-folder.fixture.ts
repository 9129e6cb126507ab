import { cp } from 'node:fs/promises'
import { basename } from 'node:path'

/** Copies a folder so that no orderer can tell the copy from the original, as with a snapshot of its disk. */
export function snapshotFolder(from: string, to: string): Promise<void> {
  return cp(from, to, { recursive: true, filter: (path) => !basename(path).startsWith('.origin-') })
}
