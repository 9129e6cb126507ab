import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { takeLock } from '@heddle/storage'

/** The entries that a network creates in its data folder. Other entries are left alone. */
const DATA = ['channels', 'common', 'nodes', 'organizations', 'public']

/**
 * Removes the network that an earlier run left in a data folder.
 * @throws DiskError DISK_LOCKED if that run is still active
 */
export async function clearDataFolder(folder: string): Promise<void> {
  await mkdir(folder, { recursive: true })
  const lock = await takeLock(folder)
  try {
    await Promise.all(DATA.map((name) => rm(join(folder, name), { recursive: true, force: true })))
  } finally {
    await lock.release()
  }
}
