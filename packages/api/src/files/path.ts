import { DiskError } from '../ports/disk-errors.ts'

/** Validates a Disk path and normalizes it by removing empty and `.` components. The data folder itself is ''. */
export function diskPath(path: string): string {
  if (path.startsWith('/') || path.includes('\\') || path.includes('\0') || /^[A-Za-z]:/.test(path)) throw badPath(path)
  const parts = path.split('/').filter((part) => part !== '' && part !== '.')
  if (parts.includes('..')) throw badPath(path)
  return parts.join('/')
}

export function folderOf(path: string): string {
  const slash = path.lastIndexOf('/')
  return slash < 0 ? '' : path.slice(0, slash)
}

/** The longest file name on the systems that Node supports. */
const MAX_NAME_LENGTH = 255

/**
 * Returns the temporary name for a file that is being written. The name is shortened if the suffix would not fit, as
 * with the longest channel name.
 */
export function temporaryPath(path: string): string {
  const name = path.slice(path.lastIndexOf('/') + 1)
  const excess = Math.max(0, name.length + '.new'.length - MAX_NAME_LENGTH)
  return `${path.slice(0, path.length - excess)}.new`
}

function badPath(path: string): DiskError {
  return new DiskError('DISK_BAD_PATH', `not a path inside the data folder: ${JSON.stringify(path)}`, { path })
}
