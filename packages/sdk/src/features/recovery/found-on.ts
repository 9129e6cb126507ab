import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { fileDisk } from '@heddle/storage/internal/disk/file-disk'
import { markFounded } from './recovery-file.ts'

/** Lets the orderers of a data folder begin a new channel, once, even if no other node answers them. They may be running. */
export async function foundOn(folder: string, orderers: readonly string[], channel: string): Promise<void> {
  for (const name of orderers) await markFounded(fileDisk(new DataFolder(folder).node(name)), channel)
}
