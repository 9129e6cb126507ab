import { errorFamily } from '../model/errors.ts'

/** Errors of any Disk adapter. */
export class DiskError extends errorFamily('DiskError', {
  DISK_NOT_FOUND: { duty: 'fix-input', meaning: 'The file does not exist.' },
  DISK_BAD_PATH: { duty: 'fix-input', meaning: 'The path is absolute or leaves the data folder.' },
  DISK_SHORT_READ: { duty: 'tell-operator', meaning: 'The file ends before the requested range.' },
  DISK_FULL: {
    duty: 'tell-operator',
    meaning: 'The disk is full, and nothing was written. Free some space. A running node or CA service then resumes by itself.',
  },
  DISK_DENIED: {
    duty: 'tell-operator',
    meaning:
      'The operating system denied access to the data folder. Check its owner and permissions, and that the file system is not mounted read-only.',
  },
  DISK_FAILED: {
    duty: 'tell-operator',
    meaning:
      'A read, write or sync failed. Unsynced data may be lost, and the file accepts no more writes. A running node or CA service reopens its stores once the disk works again.',
  },
  DISK_LOCKED: {
    duty: 'tell-operator',
    meaning: 'Another process, or another thread of this one, uses this data folder. Stop it, or use another folder.',
  },
  DISK_CLOSED: { duty: 'tell-operator', meaning: 'A file was used after it was closed.' },
}) {}

/** LevelDB passes on the system's message but not its error code. */
function isFullMessage(message: string): boolean {
  return /No space left on device|Disk quota exceeded|File too large/.test(message)
}

/** Returns whether an error, or any of its causes, reports a lack of space. */
export function isDiskFull(error: unknown): boolean {
  if (!(error instanceof Error)) return false
  const { code = '', cause, message } = error as NodeJS.ErrnoException
  if (['DISK_FULL', 'ENOSPC', 'EDQUOT', 'EFBIG'].includes(code)) return true
  return cause instanceof Error ? isDiskFull(cause) : isFullMessage(message)
}

/** The codes with which a disk or the operating system says that it cannot do something now. Opening a missing file is not among them. */
const SYSTEM_FAILURE_CODES: ReadonlySet<unknown> = new Set(
  'DISK_FAILED DISK_DENIED EMFILE ENFILE ENOMEM ENOBUFS EAGAIN EINTR EBUSY EIO ESTALE EROFS'.split(' '),
)

/**
 * Returns whether an error, or any of its causes, is a failure of the operating system, which may pass. That includes a lack of space, but
 * not damaged data.
 */
export function isSystemFailure(error: unknown): boolean {
  for (let cause = error; cause instanceof Error; cause = cause.cause) {
    const { code, message } = cause as NodeJS.ErrnoException
    // The pattern is how LevelDB reports a failed system call.
    if (SYSTEM_FAILURE_CODES.has(code) || /^IO error: (?!.*No such file)/.test(message)) return true
  }
  return isDiskFull(error)
}

function isDeniedMessage(message: string): boolean {
  return /Permission denied|Operation not permitted|Read-only file system/.test(message)
}

/** Error codes that indicate a problem with the folder's contents rather than with the disk. */
const CONTENT_ERROR_CODES: ReadonlySet<string> = new Set(['ENOENT', 'ENOTDIR', 'EISDIR', 'ELOOP', 'ENAMETOOLONG'])

/**
 * Returns the disk failure that caused an error, if there is one. A file that was unreadable for that reason is not corrupt.
 *
 * @param folder is named unless one of the errors knows the file. Node's error for a failed read does not.
 */
export function underlyingDiskError(error: unknown, folder: string): DiskError | undefined {
  let found: DiskError | undefined
  let path = folder
  for (let cause = error; cause instanceof Error; cause = cause.cause) {
    if (cause instanceof DiskError) found ??= cause as DiskError
    const { syscall, code = '', data } = cause as NodeJS.ErrnoException & Partial<Pick<DiskError, 'data'>>
    if (typeof data?.path === 'string') path = data.path
    if (syscall !== undefined) return CONTENT_ERROR_CODES.has(code) ? undefined : (found ?? diskError(cause, 'read', path))
  }
  return undefined
}

/** Converts a system error into a DiskError. */
export function diskError(error: unknown, action: string, path: string): DiskError {
  if (error instanceof DiskError) return error as DiskError
  const system = (error as NodeJS.ErrnoException).code
  const code =
    system === 'ENOENT'
      ? 'DISK_NOT_FOUND'
      : isDiskFull(error)
        ? 'DISK_FULL'
        : system === 'EACCES' || system === 'EPERM' || system === 'EROFS' || isDeniedMessage((error as Error).message)
          ? 'DISK_DENIED'
          : 'DISK_FAILED'
  return new DiskError(code, `${action} ${path}: ${(error as Error).message}`, { path, action, system }, { cause: error })
}
