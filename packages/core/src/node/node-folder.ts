// A restore writes to a staging folder inside the node's folder, which may be a mount point and so cannot be renamed itself. Renaming
// the staging folder commits the restore. Moving its entries into place can then be repeated after a crash.

import { OWNER_FILE, RENEWED_FOLDER } from '@heddle/api/internal/files/data-folder'
import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import { type Disk, readFile } from '@heddle/api/utilities'
import { NodeError } from './errors.ts'

export const RESTORE_STAGING = 'restore.partial'
export const RESTORE_COMMITTED = 'restore.ready'
/** The only entries that a node's folder may have before a restore. */
export const KEY_FOLDERS: readonly string[] = ['msp', 'tls', RENEWED_FOLDER]

/** Moves the entries of a committed restore into place, if there is one. The caller holds the folder's lock. */
export async function finishRestore(disk: Disk): Promise<void> {
  if (!(await disk.exists(RESTORE_COMMITTED))) return
  for (const name of await disk.list(RESTORE_COMMITTED)) {
    if (!(await disk.exists(name))) await disk.rename(`${RESTORE_COMMITTED}/${name}`, name)
    else if (KEY_FOLDERS.includes(name)) await copyMissing(disk, name)
  }
  await disk.syncFolder('')
  await disk.remove(RESTORE_COMMITTED)
}

/** Fills an existing folder. It may be a mount point, which a rename can neither replace nor reach into. */
async function copyMissing(disk: Disk, path: string): Promise<void> {
  const source = `${RESTORE_COMMITTED}/${path}`
  const names = await disk.list(source)
  for (const name of names) await copyMissing(disk, `${path}/${name}`)
  // A backup has no empty folders, so a path without entries is a file.
  if (names.length === 0 && !(await disk.exists(path))) await writeAtomic(disk, path, await readFile(disk, source))
}

/**
 * Locks the folder of a node that is about to use its data.
 *
 * @throws DiskError DISK_LOCKED, NodeError NODE_RESTORE_INCOMPLETE, NODE_FOREIGN_FOLDER
 */
export async function lockNodeFolder(disk: Disk, node: string): Promise<{ release(): Promise<void> }> {
  const isFolder = disk.realPath('') !== undefined
  const lock = await disk.lock('')
  try {
    if (isFolder) await claimFolder(disk, node)
    if (await disk.exists(RESTORE_STAGING))
      throw new NodeError('NODE_RESTORE_INCOMPLETE', `a restore into ${disk.realPath('')} was interrupted`)
    await finishRestore(disk)
    return lock
  } catch (error) {
    await lock.release()
    throw error
  }
}

/** Where keys and data are mounted separately, the keys do not show whose data it is. An orderer would take another's votes for its own. */
async function claimFolder(disk: Disk, node: string): Promise<void> {
  if (!(await disk.exists(OWNER_FILE))) return writeAtomic(disk, OWNER_FILE, Buffer.from(`${node}\n`))
  const owner = (await readFile(disk, OWNER_FILE)).toString().trim()
  if (owner === node) return
  const message = `${disk.realPath('')} has the data of ${owner}, not of ${node}; give ${node} its own volume or, if the data was copied on purpose, remove the file '${OWNER_FILE}'`
  throw new NodeError('NODE_FOREIGN_FOLDER', message, { node, owner })
}
