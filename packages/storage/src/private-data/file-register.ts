import { folderOf } from '@heddle/api/internal/files/path'
import type { Disk } from '@heddle/api/utilities'

const SALVAGED = '.salvaged'

/**
 * Records which files of private data exist, since most ranges of blocks have none and a lost one would not be missed. Each has an empty
 * file of the same name in a folder beside theirs, and a second one from a loss until the audit that makes up for it.
 */
export class FileRegister {
  private constructor(
    private readonly disk: Disk,
    private readonly folder: string,
    private readonly entries: Set<string>,
  ) {}

  /** @param files the folder of the private files */
  static async open(disk: Disk, files: string): Promise<FileRegister> {
    return new FileRegister(disk, `${files}-register`, new Set(await disk.list(`${files}-register`)))
  }

  /** The files that must exist. */
  get files(): string[] {
    return [...this.entries].filter((name) => !name.endsWith(SALVAGED))
  }

  /** The files that may lack values which the state takes for held. */
  get salvaged(): string[] {
    return [...this.entries].flatMap((name) => (name.endsWith(SALVAGED) ? name.slice(0, -SALVAGED.length) : []))
  }

  has(name: string): boolean {
    return this.entries.has(name)
  }

  async add(...names: readonly string[]): Promise<void> {
    const { disk, folder } = this
    const added = names.filter((name) => !this.entries.has(name))
    if (added.length === 0) return
    await disk.makeFolder(folder)
    for (const name of added) await (await disk.open(`${folder}/${name}`, { create: true })).close()
    await disk.syncFolder(folder)
    if (this.entries.size === 0) await disk.syncFolder(folderOf(folder))
    for (const name of added) this.entries.add(name)
  }

  markSalvaged(name: string): Promise<void> {
    return this.add(name + SALVAGED)
  }

  async markAudited(name: string): Promise<void> {
    await this.disk.remove(`${this.folder}/${name}${SALVAGED}`)
    this.entries.delete(name + SALVAGED)
  }
}
