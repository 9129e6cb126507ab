import { link, open, rename, unlink } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import process from 'node:process'
import { diskError } from '@heddle/api/internal/ports/disk-errors'
import { makeDurableFolder, syncFolder } from './durable-folder.ts'

let temporaryFiles = 0

/**
 * Atomically replaces a file on the real file system; the new content is durable when this resolves. If several
 * processes write concurrently, the last one wins. The temporary file is in the same folder and starts with a dot,
 * which readers of the folder skip.
 *
 * @throws DiskError
 */
export async function writeFileAtomic(path: string, content: string | Uint8Array, mode = 0o644): Promise<void> {
  await viaTemporaryFile(path, content, mode, (temporary) => rename(temporary, path))
}

/**
 * Atomically creates a file unless it exists. If several processes create it concurrently, the first one wins.
 *
 * @returns whether this call created the file; if not, a complete file already exists
 * @throws DiskError
 */
export async function createFileAtomic(path: string, content: string | Uint8Array, mode = 0o644): Promise<boolean> {
  let created = true
  await viaTemporaryFile(path, content, mode, async (temporary) => {
    try {
      await link(temporary, path)
    } catch (error) {
      const { code = '' } = error as NodeJS.ErrnoException
      // File systems without hard links, such as FAT, have no atomic operation that never overwrites.
      if (NO_HARD_LINK_CODES.includes(code)) return rename(temporary, path)
      if (code !== 'EEXIST') throw error
      created = false
    }
    await unlink(temporary)
  })
  return created
}

const NO_HARD_LINK_CODES: readonly string[] = ['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EMLINK']

async function viaTemporaryFile(
  path: string,
  content: string | Uint8Array,
  mode: number,
  publish: (temporary: string) => Promise<void>,
): Promise<void> {
  const folder = dirname(path)
  // Shortened to fit the limit on file names.
  const temporary = join(folder, `.${basename(path).slice(0, 220)}.${process.pid}-${++temporaryFiles}.new`)
  try {
    await makeDurableFolder(folder)
    const file = await open(temporary, 'w', mode)
    try {
      await file.writeFile(content)
      await file.datasync()
    } finally {
      await file.close()
    }
    await publish(temporary)
    await syncFolder(folder)
  } catch (error) {
    await unlink(temporary).catch(() => {})
    throw diskError(error, 'write', path)
  }
}
