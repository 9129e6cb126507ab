import { type Disk, DiskError, type DiskFile, type OpenOptions, type Random } from '@heddle/api/utilities'
import { FolderTree } from './folder-tree.ts'
import { ReservedSpace } from './reserved-space.ts'

/** The unit in which a disk writes or loses data. */
const SECTOR_BYTES = 512

/** The options of {@link faultyDisk}. */
export interface FaultyDiskOptions {
  /** Determines what a crash loses. */
  readonly random: Random
  /** Makes syncs succeed without effect. A crash test must detect this mutation. */
  readonly ignoreSync?: boolean
  /** The capacity in bytes. Appends beyond it fail with DISK_FULL. */
  readonly capacity?: number
}

/** A disk operation into which a failure can be injected. */
export type FaultyOperation = 'append' | 'datasync' | 'read' | 'truncate' | 'open' | 'syncFolder'

/** The content of a file: what is durable, and what a process sees. */
interface Inode {
  durable: Uint8Array
  current: Uint8Array
  size: number
  readonly reserved: ReservedSpace
}

/**
 * An in-memory disk that tracks what was synced. `crash` loses or tears arbitrary unsynced sectors, and undoes a suffix
 * of the creations, renames and removals whose folder was not synced. Failures and corruption can be injected.
 */
export class FaultyDisk implements Disk {
  private readonly options: FaultyDiskOptions
  private readonly tree = new FolderTree<Inode>()
  private readonly locks = new Set<string>()
  private readonly failures: { operation: FaultyOperation; path: string | undefined; code: 'DISK_FULL' | 'DISK_FAILED' }[] = []
  /** Incremented by each crash, which invalidates the open files. */
  private generation = 0
  /** The number of file syncs requested, including ignored ones. */
  syncs = 0
  /** While set, syncs wait for this promise. Use it to crash with syncs in flight. */
  syncGate: Promise<void> | undefined

  constructor(options: FaultyDiskOptions) {
    this.options = options
  }

  async open(path: string, options: OpenOptions = {}): Promise<DiskFile> {
    this.fail('open', path)
    let inode = this.tree.files.get(path)
    if (inode === undefined) {
      if (options.create !== true) throw new DiskError('DISK_NOT_FOUND', `no file ${path}`, { path })
      inode = newInode(new Uint8Array(0))
      this.tree.create(path, inode)
    }
    inode.reserved.reserves = options.reserve === true
    return new FaultyFile(this, path, inode, this.generation)
  }

  async exists(path: string): Promise<boolean> {
    return this.tree.exists(path)
  }

  async list(folder: string): Promise<string[]> {
    return this.tree.list(folder)
  }

  async rename(from: string, to: string): Promise<void> {
    this.tree.rename(from, to)
  }

  async remove(path: string): Promise<void> {
    this.tree.remove(path)
  }

  async makeFolder(path: string): Promise<void> {
    this.tree.makeFolder(path)
  }

  async syncFolder(path: string): Promise<void> {
    this.fail('syncFolder', path)
    if (this.options.ignoreSync === true) return
    this.tree.sync(path)
  }

  async lock(folder: string): Promise<{ release(): Promise<void> }> {
    if (this.locks.has(folder)) throw new DiskError('DISK_LOCKED', `${folder} is in use`, { folder })
    this.locks.add(folder)
    const generation = this.generation
    return { release: async () => void (generation === this.generation && this.locks.delete(folder)) }
  }

  realPath(): undefined {
    return undefined
  }

  /** Makes the next such operation fail, optionally only on the given path. */
  failNext(operation: FaultyOperation, code: 'DISK_FULL' | 'DISK_FAILED' = 'DISK_FAILED', path?: string): void {
    this.failures.push({ operation, path, code })
  }

  /** Flips one bit of a stored byte. */
  flipBit(path: string, offset: number, bit = 0): void {
    const inode = this.tree.files.get(path)
    if (inode === undefined || offset >= inode.size) throw new RangeError(`${path} has no byte ${offset}`)
    inode.current[offset]! ^= 1 << bit
    if (offset < inode.durable.length) inode.durable[offset]! ^= 1 << bit
  }

  /** Returns a file's content as a process sees it. */
  bytes(path: string): Uint8Array {
    const inode = this.tree.files.get(path)
    if (inode === undefined) throw new RangeError(`no file ${path}`)
    return inode.current.slice(0, inode.size)
  }

  /** Replaces a file's content durably, so that a test can truncate or corrupt it. */
  replace(path: string, bytes: Uint8Array): void {
    const inode = newInode(bytes)
    this.tree.createDurably(path, inode)
  }

  /**
   * Simulates a power failure: some or all unsynced data is lost, along with all open files and locks. The disk remains
   * usable.
   */
  crash(): void {
    const { random } = this.options
    this.generation++
    this.locks.clear()
    this.failures.length = 0
    // A journal preserves the order of folder changes, so a prefix of them survives.
    const kept = Math.floor(random.float() * (this.tree.unsynced + 1))
    this.tree.crash((index) => index < kept)
    for (const inode of new Set(this.tree.files.values())) {
      inode.current = inode.reserved.crash(contentAfterCrash(inode, random))
      inode.size = inode.current.length
      inode.durable = inode.current.slice()
    }
  }

  /** @internal */
  fail(operation: FaultyOperation, path: string): void {
    const index = this.failures.findIndex((failure) => failure.operation === operation && (failure.path ?? path) === path)
    if (index < 0) return
    const [failure] = this.failures.splice(index, 1)
    throw new DiskError(failure!.code, `injected: ${operation} ${path}`, { path, operation })
  }

  /** @internal */
  reserve(bytes: number, path: string): void {
    if (this.options.capacity === undefined) return
    let used = 0
    for (const inode of this.tree.files.values()) used += inode.size
    if (used + bytes > this.options.capacity) throw new DiskError('DISK_FULL', `no space left for ${path}`, { path })
  }

  /** @internal */
  isStale(generation: number): boolean {
    return generation !== this.generation
  }

  /** @internal */
  get ignoresSync(): boolean {
    return this.options.ignoreSync === true
  }
}

class FaultyFile implements DiskFile {
  private readonly disk: FaultyDisk
  private readonly path: string
  private readonly inode: Inode
  private readonly generation: number
  private open = true
  private broken: unknown

  constructor(disk: FaultyDisk, path: string, inode: Inode, generation: number) {
    this.disk = disk
    this.path = path
    this.inode = inode
    this.generation = generation
  }

  get size(): number {
    return this.inode.size
  }

  append(chunks: readonly Uint8Array[]): number {
    this.check()
    this.disk.fail('append', this.path)
    const inode = this.inode
    const offset = inode.size
    const length = chunks.reduce((sum, chunk) => sum + chunk.length, 0)
    this.disk.reserve(length, this.path)
    if (offset + length > inode.current.length) {
      const larger = new Uint8Array(Math.max(1024, 2 * (offset + length)))
      larger.set(inode.current.subarray(0, offset))
      inode.current = larger
    }
    for (const chunk of chunks) {
      inode.current.set(chunk, inode.size)
      inode.size += chunk.length
    }
    inode.reserved.appended()
    return offset
  }

  async read(offset: number, length: number): Promise<Uint8Array> {
    this.check()
    this.disk.fail('read', this.path)
    const { size } = this.inode
    if (offset < 0 || length < 0 || offset + length > size) {
      throw new DiskError('DISK_SHORT_READ', `${this.path} has ${size} bytes, wanted ${length} at ${offset}`, {
        path: this.path,
      })
    }
    return this.inode.current.slice(offset, offset + length)
  }

  async truncate(size: number): Promise<void> {
    this.check()
    this.disk.fail('truncate', this.path)
    if (size > this.inode.size) return
    this.inode.current.fill(0, size, this.inode.size)
    this.inode.size = size
    this.inode.reserved.cut()
  }

  async datasync(): Promise<void> {
    this.check()
    if (this.broken !== undefined) throw this.broken
    const { size, reserved } = this.inode
    const reservedIsDurable = reserved.sync()
    this.disk.syncs++
    if (this.disk.syncGate !== undefined) await this.disk.syncGate
    this.check()
    try {
      this.disk.fail('datasync', this.path)
    } catch (error) {
      this.broken = error
      throw error
    }
    if (this.disk.ignoresSync) return
    this.inode.durable = this.inode.current.slice(0, Math.min(size, this.inode.size))
    reservedIsDurable()
  }

  async close(): Promise<void> {
    this.open = false
  }

  private check(): void {
    if (this.disk.isStale(this.generation)) throw new DiskError('DISK_FAILED', 'the machine crashed', { path: this.path })
    if (!this.open) throw new DiskError('DISK_CLOSED', `${this.path} is closed`, { path: this.path })
  }
}

function newInode(bytes: Uint8Array): Inode {
  return { durable: bytes.slice(), current: bytes.slice(), size: bytes.length, reserved: new ReservedSpace() }
}

/** Returns what a crash leaves of a file: the synced prefix, and each later sector intact, torn, zeroed or missing. */
function contentAfterCrash({ durable, current, size }: Inode, random: Random): Uint8Array {
  if (size <= durable.length) {
    // An unsynced truncation may or may not have happened.
    return random.float() < 0.5 ? durable.slice() : current.slice(0, size)
  }
  const length = durable.length + Math.floor(random.float() * (size - durable.length + 1))
  const left = new Uint8Array(length)
  left.set(durable)
  for (let at = durable.length; at < length; ) {
    const end = Math.min(length, at - (at % SECTOR_BYTES) + SECTOR_BYTES)
    const fate = random.float()
    if (fate < 0.6) left.set(current.subarray(at, end), at)
    else if (fate < 0.8) left.set(current.subarray(at, at + Math.floor(random.float() * (end - at))), at)
    at = end
  }
  return left
}

/** Creates an in-memory disk that loses unsynced data when `crash` is called. */
export function faultyDisk(options: FaultyDiskOptions): FaultyDisk {
  return new FaultyDisk(options)
}
