import { DataFolder } from '@heddle/api/internal/files/data-folder'
import type { Disk } from '@heddle/api/utilities'
import type { SharedBuffers } from '@heddle/storage/internal/disk/memory-content'
import { MemoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { type SeverableDisk, severableDisk } from '@heddle/storage/internal/disk/severable-disk'

/** The storage of a network's nodes: one folder each, or one in-memory disk each that survives the node's restarts. */
export class NodeDisks {
  /** Undefined for an in-memory network. */
  readonly folder: string | undefined
  private readonly memory = new Map<string, MemoryDisk>()
  /** All nodes append the same blocks, so in-memory disks share their buffers. */
  private readonly stored: SharedBuffers = new WeakMap()
  /** The disk that each node opened last. */
  private readonly opened = new Map<string, SeverableDisk>()
  private ignoring: Promise<void> | undefined

  constructor(folder: string | undefined) {
    this.folder = folder
  }

  async open(node: string): Promise<Disk> {
    const opened = severableDisk(await this.of(node))
    this.opened.set(node, opened)
    return opened.disk
  }

  /** Returns a node's disk for files that the network maintains, whether or not the node runs. */
  of(node: string): Promise<Disk> {
    return this.diskAt((data) => data.node(node))
  }

  /** Disconnects a running node from its disk, so that it cannot write any more. */
  sever(node: string): void {
    this.opened.get(node)?.sever()
  }

  /** Returns the disk that all nodes share. */
  common(): Promise<Disk> {
    return this.diskAt((data) => data.common)
  }

  private async diskAt(pathIn: (data: DataFolder) => string): Promise<Disk> {
    const path = pathIn(new DataFolder(this.folder ?? ''))
    if (this.folder !== undefined) {
      const { fileDisk } = await import('@heddle/storage/internal/disk/file-disk')
      const { closeToOthers } = await import('@heddle/storage/internal/disk/private-folder')
      const { ignoreDataFolder } = await import('@heddle/storage/internal/disk/git-ignore')
      this.ignoring ??= ignoreDataFolder(this.folder).catch((error: unknown) => {
        this.ignoring = undefined
        throw error
      })
      await this.ignoring
      // A folder that was copied, or written by an older release, may be world-readable.
      await closeToOthers(path)
      return fileDisk(path)
    }
    let disk = this.memory.get(path)
    if (disk === undefined) {
      disk = new MemoryDisk(this.stored)
      this.memory.set(path, disk)
    }
    return disk
  }

  /** Returns copies of all in-memory disks, for `restore`. */
  image(): ReadonlyMap<string, MemoryDisk> {
    return new Map([...this.memory].map(([node, disk]) => [node, disk.clone()]))
  }

  /** Discards everything written since the image was taken. All nodes must be stopped. */
  restore(image: ReadonlyMap<string, MemoryDisk>): void {
    this.memory.clear()
    for (const [node, disk] of image) this.memory.set(node, disk.clone())
  }
}
