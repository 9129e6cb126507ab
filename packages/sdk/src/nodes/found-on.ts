import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { markFounded } from '@heddle/core/internal/node/orderer/recovery-file'
import { fileDisk } from '@heddle/storage/internal/disk/file-disk'

/** Lets the orderers of a data folder begin a new channel, once, even if no other node answers them. They may be running. */
export async function foundOn(folder: string, orderers: readonly string[], channel: string): Promise<void> {
  for (const name of orderers) await markFounded(fileDisk(new DataFolder(folder).node(name)), channel)
}
