import { mkdir, open } from 'node:fs/promises'
import { dirname } from 'node:path'

/**
 * Creates a folder and any missing parents, and syncs their directory entries. Only the owner can enter them, which also protects the
 * files that libraries such as LevelDB create with the process's umask. Rejects with the system error.
 */
export async function makeDurableFolder(folder: string): Promise<void> {
  const first = await mkdir(folder, { recursive: true, mode: 0o700 })
  if (first === undefined) return
  const top = dirname(first)
  for (let created = folder; created.length > top.length; created = dirname(created)) await syncFolder(dirname(created))
}

/** Makes creations, renames and removals in a folder durable. Rejects with the system error. */
export async function syncFolder(folder: string): Promise<void> {
  // Windows cannot sync a directory handle; NTFS journals directory entries.
  if (process.platform === 'win32') return
  const handle = await open(folder, 'r')
  try {
    await handle.sync()
  } finally {
    await handle.close()
  }
}
