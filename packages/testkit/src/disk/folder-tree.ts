import { DiskError } from '@heddle/api/utilities'

/** The creation or removal of a folder entry that has not been synced. */
interface EntryChange<Inode> {
  readonly path: string
  readonly inode: Inode | undefined
}

/**
 * The names on an in-memory disk. Creating, renaming or removing a file is durable only once its folder is synced.
 * Folders themselves are durable immediately, as on core's disk.
 */
export class FolderTree<Inode> {
  /** The files that a process sees, by path. */
  readonly files = new Map<string, Inode>()
  /** The files as of the last sync of their folders. */
  readonly durableFiles = new Map<string, Inode>()
  private readonly folders = new Set([''])
  private readonly changes: EntryChange<Inode>[] = []

  /** The number of changes that a crash could undo. */
  get unsynced(): number {
    return this.changes.length
  }

  isDirty(folder: string): boolean {
    return this.changes.some(({ path }) => folderOf(path) === folder)
  }

  exists(path: string): boolean {
    return this.files.has(path) || this.folders.has(path)
  }

  list(folder: string): string[] {
    const prefix = folder === '' ? '' : `${folder}/`
    const names = new Set<string>()
    for (const path of [...this.files.keys(), ...this.folders])
      if (path !== '' && path.startsWith(prefix)) names.add(path.slice(prefix.length).split('/', 1)[0]!)
    return [...names].sort()
  }

  makeFolder(path: string): void {
    for (let folder = path; folder !== ''; folder = folderOf(folder)) this.folders.add(folder)
  }

  create(path: string, inode: Inode): void {
    this.makeFolder(folderOf(path))
    this.change({ path, inode })
  }

  createDurably(path: string, inode: Inode): void {
    this.makeFolder(folderOf(path))
    for (const files of [this.files, this.durableFiles]) files.set(path, inode)
  }

  rename(from: string, to: string): void {
    const inode = this.files.get(from)
    if (inode === undefined) throw new DiskError('DISK_NOT_FOUND', `no file ${from}`, { path: from })
    this.create(to, inode)
    this.change({ path: from, inode: undefined })
  }

  remove(root: string): void {
    const isRemoved = (path: string): boolean => path !== '' && (path === root || path.startsWith(`${root}/`))
    for (const path of [...this.files.keys()].filter(isRemoved)) this.change({ path, inode: undefined })
    for (const folder of [...this.folders].filter(isRemoved)) this.folders.delete(folder)
  }

  sync(folder: string): void {
    for (const change of this.changes.splice(0)) {
      if (folderOf(change.path) === folder) apply(this.durableFiles, change)
      else this.changes.push(change)
    }
  }

  /** Undoes the unsynced changes, except those at whose position `survives` returns true. Returns how many were undone. */
  crash(survives: (index: number) => boolean): number {
    const changes = this.changes.splice(0)
    const kept = changes.filter((_, index) => survives(index))
    for (const change of kept) apply(this.durableFiles, change)
    this.files.clear()
    for (const [path, inode] of this.durableFiles) this.files.set(path, inode)
    return changes.length - kept.length
  }

  private change(change: EntryChange<Inode>): void {
    apply(this.files, change)
    this.changes.push(change)
  }
}

function apply<Inode>(files: Map<string, Inode>, { path, inode }: EntryChange<Inode>): void {
  if (inode === undefined) files.delete(path)
  else files.set(path, inode)
}

const folderOf = (path: string): string => path.slice(0, Math.max(path.lastIndexOf('/'), 0))
