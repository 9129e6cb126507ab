// A restore writes to a staging folder inside the node's folder, which may be a mount point and so cannot be renamed itself. Renaming
// the staging folder commits the restore. Moving its entries into place can then be repeated after a crash.

import type { Disk } from '../ports/disk.ts'
import { NodeError } from './errors.ts'

export const RESTORE_STAGING = 'restore.partial'
export const RESTORE_COMMITTED = 'restore.ready'

/** Moves the entries of a committed restore into place, if there is one. The caller holds the folder's lock. */
export async function finishRestore(disk: Disk): Promise<void> {
  if (!(await disk.exists(RESTORE_COMMITTED))) return
  for (const name of await disk.list(RESTORE_COMMITTED))
    if (!(await disk.exists(name))) await disk.rename(`${RESTORE_COMMITTED}/${name}`, name)
  await disk.syncFolder('')
  await disk.remove(RESTORE_COMMITTED)
}

/** Locks the folder of a node that is about to use its data. @throws DiskError DISK_LOCKED, NodeError NODE_RESTORE_INCOMPLETE */
export async function lockNodeFolder(disk: Disk): Promise<{ release(): Promise<void> }> {
  const lock = await disk.lock('')
  try {
    if (await disk.exists(RESTORE_STAGING))
      throw new NodeError('NODE_RESTORE_INCOMPLETE', `a restore into ${disk.realPath('')} was interrupted`)
    await finishRestore(disk)
    return lock
  } catch (error) {
    await lock.release()
    throw error
  }
}
