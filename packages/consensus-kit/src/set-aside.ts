import { SET_ASIDE_FOLDER } from '@heddle/api/internal/files/data-folder'
import { folderOf } from '@heddle/api/internal/files/path'
import { displayPath, type Environment } from '@heddle/api/utilities'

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
  await disk.syncFolder(folderOf(target))
  await disk.syncFolder(folderOf(folder))
  logger.error({ err: cause, folder: displayPath(disk, target) }, 'the consensus log is damaged, and was set aside')
}
