import { diskPath, folderOf } from '@heddle/api/internal/files/path'
import type { Disk, DiskFile, OpenOptions } from '@heddle/api/utilities'
import { DiskError } from '@heddle/api/utilities'
import { MemoryContent, type SharedBuffers } from './memory-content.ts'

/** An in-memory disk that lives as long as the object. It never loses data, so syncs do nothing. */
export class MemoryDisk implements Disk {
  private readonly files = new Map<string, MemoryContent>()
  private readonly folders = new Set<string>([''])
  private readonly locks = new Set<string>()
  private readonly stored: SharedBuffers | undefined

  /** @param stored pass the same map to several disks to store buffers that are appended to all of them only once */
  constructor(stored?: SharedBuffers) {
    this.stored = stored
  }

  async open(path: string, options: OpenOptions = {}): Promise<DiskFile> {
    const name = diskPath(path)
    let content = this.files.get(name)
    if (content === undefined) {
      if (options.create !== true) throw new DiskError('DISK_NOT_FOUND', `the file ${name} does not exist`, { path: name })
      this.addFolder(folderOf(name))
      content = new MemoryContent(this.stored)
      this.files.set(name, content)
    }
    return new MemoryFile(name, content)
  }

  async exists(path: string): Promise<boolean> {
    const name = diskPath(path)
    return this.files.has(name) || this.folders.has(name)
  }

  async list(folder: string): Promise<string[]> {
    const name = diskPath(folder)
    const prefix = name === '' ? '' : `${name}/`
    const names = new Set<string>()
    for (const path of [...this.files.keys(), ...this.folders]) {
      if (path === '' || !path.startsWith(prefix) || path === name) continue
      names.add(path.slice(prefix.length).split('/', 1)[0]!)
    }
    return [...names].sort()
  }

  async rename(from: string, to: string): Promise<void> {
    const source = diskPath(from)
    const target = diskPath(to)
    if (this.folders.has(source)) {
      for (const name of await this.list(source)) await this.rename(`${source}/${name}`, `${target}/${name}`)
      this.addFolder(target)
      return this.remove(source)
    }
    const content = this.files.get(source)
    if (content === undefined) throw new DiskError('DISK_NOT_FOUND', `the file ${source} does not exist`, { path: source })
    this.files.delete(source)
    this.addFolder(folderOf(target))
    this.files.set(target, content)
  }

  async remove(path: string): Promise<void> {
    const name = diskPath(path)
    this.files.delete(name)
    for (const file of this.files.keys()) if (file.startsWith(`${name}/`)) this.files.delete(file)
    for (const folder of this.folders) if (folder === name || folder.startsWith(`${name}/`)) this.folders.delete(folder)
    this.folders.add('')
  }

  async makeFolder(path: string): Promise<void> {
    this.addFolder(diskPath(path))
  }

  async syncFolder(path: string): Promise<void> {
    diskPath(path)
  }

  async lock(folder: string): Promise<{ release(): Promise<void> }> {
    const name = diskPath(folder)
    if (this.locks.has(name)) throw new DiskError('DISK_LOCKED', `the folder "${name}" is in use`, { folder: name })
    this.locks.add(name)
    return { release: async () => void this.locks.delete(name) }
  }

  realPath(path: string): undefined {
    diskPath(path)
    return undefined
  }

  /** Returns an independent copy of the disk, without its locks. */
  clone(): MemoryDisk {
    const copy = new MemoryDisk(this.stored)
    for (const [path, content] of this.files) copy.files.set(path, content.clone())
    for (const folder of this.folders) copy.folders.add(folder)
    return copy
  }

  private addFolder(name: string): void {
    for (let folder = name; !this.folders.has(folder); folder = folderOf(folder)) this.folders.add(folder)
  }
}

class MemoryFile implements DiskFile {
  private readonly name: string
  private readonly content: MemoryContent
  private open = true

  constructor(name: string, content: MemoryContent) {
    this.name = name
    this.content = content
  }

  get size(): number {
    return this.content.size
  }

  append(chunks: readonly Uint8Array[]): number {
    this.check()
    const offset = this.size
    for (const chunk of chunks) this.content.append(chunk)
    return offset
  }

  async read(offset: number, length: number): Promise<Uint8Array> {
    this.check()
    const { size } = this.content
    if (offset < 0 || length < 0 || offset + length > size) {
      throw new DiskError(
        'DISK_SHORT_READ',
        `cannot read ${length} bytes at offset ${offset} of ${this.name}, which has ${size} bytes`,
        {
          path: this.name,
          offset,
          length,
          size,
        },
      )
    }
    return this.content.read(offset, length)
  }

  async truncate(size: number): Promise<void> {
    this.check()
    this.content.truncate(size)
  }

  async datasync(): Promise<void> {
    this.check()
  }

  async close(): Promise<void> {
    this.open = false
  }

  private check(): void {
    if (!this.open) throw new DiskError('DISK_CLOSED', `${this.name} is closed`, { path: this.name })
  }
}

/** Returns a new, empty in-memory disk. */
export function memoryDisk(): MemoryDisk {
  return new MemoryDisk()
}
