import { rename, rm, stat } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { listFolder } from '@heddle/api/internal/files/list-folder'
import { diskPath } from '@heddle/api/internal/files/path'
import { diskError } from '@heddle/api/internal/ports/disk-errors'
import type { Disk, DiskFile, OpenOptions } from '@heddle/api/utilities'
import { makeDurableFolder, syncFolder } from './durable-folder.ts'
import { takeLock } from './folder-lock.ts'
import { RealFile } from './real-file.ts'

/** A Disk backed by a folder of the file system. */
class FileDisk implements Disk {
  private readonly root: string

  constructor(root: string) {
    this.root = resolve(root)
  }

  async open(path: string, { create = false, reserve = false, secret = false }: OpenOptions = {}): Promise<DiskFile> {
    const real = this.realPath(path)
    try {
      if (create) await makeDurableFolder(dirname(real))
      return await RealFile.open(real, create, reserve, secret)
    } catch (error) {
      throw diskError(error, 'open', real)
    }
  }

  async exists(path: string): Promise<boolean> {
    try {
      await stat(this.realPath(path))
      return true
    } catch (error) {
      if (isMissing(error)) return false
      throw diskError(error, 'stat', this.realPath(path))
    }
  }

  async list(folder: string): Promise<string[]> {
    try {
      return await listFolder(this.realPath(folder))
    } catch (error) {
      if (isMissing(error)) return []
      throw diskError(error, 'list', this.realPath(folder))
    }
  }

  async rename(from: string, to: string): Promise<void> {
    try {
      await makeDurableFolder(dirname(this.realPath(to)))
      await rename(this.realPath(from), this.realPath(to))
    } catch (error) {
      throw diskError(error, 'rename', this.realPath(from))
    }
  }

  async remove(path: string): Promise<void> {
    try {
      await rm(this.realPath(path), { recursive: true, force: true })
    } catch (error) {
      throw diskError(error, 'remove', this.realPath(path))
    }
  }

  async makeFolder(path: string): Promise<void> {
    try {
      await makeDurableFolder(this.realPath(path))
    } catch (error) {
      throw diskError(error, 'create folder', this.realPath(path))
    }
  }

  async syncFolder(path: string): Promise<void> {
    try {
      await syncFolder(this.realPath(path))
    } catch (error) {
      throw diskError(error, 'sync folder', this.realPath(path))
    }
  }

  async lock(folder: string): Promise<{ release(): Promise<void> }> {
    await this.makeFolder(folder)
    const real = this.realPath(folder)
    try {
      return await takeLock(real)
    } catch (error) {
      throw diskError(error, 'lock', real)
    }
  }

  realPath(path: string): string {
    return join(this.root, diskPath(path))
  }
}

class ReadingFileDisk extends FileDisk {
  override async open(path: string): Promise<DiskFile> {
    const real = this.realPath(path)
    return RealFile.openForReading(real).catch((error: unknown) => Promise.reject(diskError(error, 'open', real)))
  }
}

function isMissing(error: unknown): boolean {
  const code = (error as NodeJS.ErrnoException).code
  return code === 'ENOENT' || code === 'ENOTDIR'
}

/** Returns a disk that stores its data under `root`. The folder is created on demand. */
export function fileDisk(root: string): Disk {
  return new FileDisk(root)
}

/** Like `fileDisk`, but its files need no write access, so the folder may be on a read-only mount. */
export function readingFileDisk(root: string): Disk {
  return new ReadingFileDisk(root)
}
