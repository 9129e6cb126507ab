import { SET_ASIDE_FOLDER } from '@heddle/api/internal/files/data-folder'
import { folderOf } from '@heddle/api/internal/files/path'
import { DiskError, displayPath, type Environment } from '@heddle/api/utilities'

/** Returns whether a disk could not deliver a file's bytes. A full disk or a missing permission leaves the file intact, and does not count. */
export function isUnreadable(error: unknown): boolean {
  return error instanceof DiskError && (error.code === 'DISK_SHORT_READ' || error.data.system === 'EIO')
}

/**
 * Moves the folder of a damaged log to the node's `set-aside` folder, where it replaces the one that was moved from there before. The
 * plugin must then make up for the votes in it; see `Recovery.reportLoss`.
 */
export async function setAside(
  { disk, logger }: Pick<Environment, 'disk' | 'logger'>,
  folder: string,
  cause: unknown,
): Promise<void> {
  // No channel has an underscore in its name.
  const target = `${SET_ASIDE_FOLDER}/_${folder}`
  await disk.remove(target)
  await disk.makeFolder(folderOf(target))
  await disk.rename(folder, target)
  await disk.syncFolder(folderOf(folder))
  logger.error({ err: cause, folder: displayPath(disk, target) }, 'the consensus log is damaged, and was set aside')
}
