import { mkdir, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { takeLock } from '@heddle/sdk/host'

/**
 * What a previous network left in each subfolder. Nothing else is touched, because the folder may be the user's own,
 * such as a clone of Fabric's samples.
 */
const LEFTOVERS: Readonly<Record<string, RegExp>> = {
  organizations: /^(?:peer|orderer)Organizations$/,
  nodes: /^(?:peer0\.org\d+|orderer|ca|ca\.org\d+)\.example\.com$/,
  channels: /\.block$/,
}

/**
 * Removes the identities and ledgers of the previous network in a folder.
 *
 * @throws DiskError DISK_LOCKED if that network is still running
 */
export async function removeLastNetwork(folder: string): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o700 })
  const lock = await takeLock(folder)
  try {
    await Promise.all(
      Object.entries(LEFTOVERS).map(async ([name, ours]) => {
        const found = await readdir(join(folder, name)).catch(() => [])
        const paths = found.filter((each) => ours.test(each)).map((each) => join(folder, name, each))
        await Promise.all(paths.map((path) => rm(path, { recursive: true, force: true })))
      }),
    )
  } finally {
    await lock.release()
  }
}
