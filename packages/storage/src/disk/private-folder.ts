import { access, chmod, constants, lstat, readdir } from 'node:fs/promises'
import { join } from 'node:path'

/**
 * Removes the permissions of other users from the entries of a folder, which hides everything below them. The group keeps its
 * permissions. A folder that others can only pass through was opened on purpose, for chaincode that runs as a separate user.
 * Entries that this user cannot change, such as read-only mounts, are skipped.
 */
export async function closeToOthers(folder: string): Promise<void> {
  const close = async (path: string): Promise<void> => {
    const status = await lstat(path)
    if ((status.mode & 0o007) > 0o001 && !status.isSymbolicLink()) await chmod(path, status.mode & 0o7770)
  }
  const names = await readdir(folder).catch(() => [])
  await Promise.allSettled(names.map((name) => close(join(folder, name))))
}

/** Returns whether a folder exists, and this process cannot write to it. */
export function isReadOnly(folder: string): Promise<boolean> {
  return access(folder, constants.W_OK).then(
    () => false,
    (error: NodeJS.ErrnoException) => error.code !== 'ENOENT',
  )
}
