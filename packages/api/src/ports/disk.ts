import type { Awaitable } from './lifecycle.ts'

/** Options for `Disk.open`. */
export interface OpenOptions {
  /** Creates the file and its parent folders if they do not exist. */
  readonly create?: boolean
  /**
   * Allows the disk to preallocate zeros past the end of the file, so that a sync need not also update the file size.
   * Use it when small records are appended and synced one at a time. `close`, or `truncate` to the current `size`,
   * removes the zeros; a crash may leave them.
   */
  readonly reserve?: boolean
  /** Makes an existing file readable only by its owner, as new files are, if the disk has permissions. Use it for private keys. */
  readonly secret?: boolean
}

/**
 * The file system interface used by block stores and write-ahead logs. Paths are relative to the node's data folder and
 * separated by `/`.
 *
 * Writes are durable only after `datasync`; a new or renamed file also needs `syncFolder` on its folder. A failed
 * `datasync` is fatal: the caller must stop and must not retry.
 */
export interface Disk {
  /**
   * Opens a file for reading and appending.
   *
   * @throws DiskError
   */
  open(path: string, options?: OpenOptions): Promise<DiskFile>
  exists(path: string): Promise<boolean>
  /**
   * Returns the sorted names (not paths) of a folder's entries, or an empty list if the folder does not exist. A disk on the file system omits
   * what other programs leave there: hidden entries other than durable marks, `lost+found`, and backups such as `NAME~` and `NAME.bak`. Do not give your files such names.
   */
  list(folder: string): Promise<string[]>
  /** Renames a file, replacing any file of the new name, or a folder whose new name is not in use. */
  rename(from: string, to: string): Promise<void>
  /** Removes a file, or a folder and its contents. It succeeds if the path does not exist. */
  remove(path: string): Promise<void>
  makeFolder(path: string): Promise<void>
  /** Makes creations, renames and removals in a folder durable. */
  syncFolder(path: string): Promise<void>
  /**
   * Takes an exclusive lock on the folder for this process.
   *
   * @throws DiskError DISK_LOCKED if the folder is already locked
   */
  lock(folder: string): Promise<{ release(): Promise<void> }>
  /** Returns the absolute path, for stores that do their own file I/O (such as LevelDB), or undefined for an in-memory disk. */
  realPath(path: string): string | undefined
}

/** An open file. */
export interface DiskFile {
  /** The size of the file in bytes, including bytes that are not yet durable. */
  readonly size: number
  /**
   * Appends the chunks as one write and returns the offset of the first byte. Appends apply in call order and are
   * durable only after `datasync`.
   */
  append(chunks: readonly Uint8Array[]): Awaitable<number>
  /**
   * Reads exactly `length` bytes.
   *
   * @param scratch at least `length` bytes that the disk may use for the result, to spare a long scan the garbage
   * @throws DiskError DISK_SHORT_READ if the range extends past the end of the file
   */
  read(offset: number, length: number, scratch?: Uint8Array): Promise<Uint8Array>
  truncate(size: number): Promise<void>
  /** Resolves when everything appended before the call is on stable storage. Calls may overlap, and resolve in call order. */
  datasync(): Promise<void>
  close(): Promise<void>
}
