import { folderOf, temporaryPath } from '@heddle/api/internal/files/path'
import { isUnreadable, unlessUnreadable, zeroingUnreadable } from '@heddle/api/internal/files/unreadable'
import type { BlockWriteSet, PrivateDataStore } from '@heddle/api/internal/ports/private-data'
import { bytes, decoded, embed, message, repeated, string, uint32 } from '@heddle/api/model'
import type { Disk, Random } from '@heddle/api/utilities'
import {
  asBuffer,
  createSegmentFile,
  displayPath,
  durableMarkPath,
  Mutex,
  messageOf,
  openSegmentFile,
  readFrame,
  repairTail,
  SEGMENT_HEADER_BYTES,
  type SegmentFile,
  type SegmentFormat,
  scanFrames,
} from '@heddle/api/utilities'
import { blockFrames, encodeFrameHeader } from '../block-store/frame.ts'
import { PrivateStoreError } from './errors.ts'
import { FileRegister } from './file-register.ts'
import { salvageFrames } from './salvage.ts'

/** The number of blocks that share a file. Erasure rewrites whole files. */
const BLOCKS_PER_FILE = 128
const MAX_OPEN_FILES = 4

export const PRIVATE_FILE_FORMAT: SegmentFormat = {
  magic: Buffer.from('HDLPRIVD'),
  version: 1,
  versionError: (text, data) => new PrivateStoreError('PRIVATE_STORE_FORMAT_UNKNOWN', text, data),
}
const WriteSet = message('heddle.WriteSet', { txNumber: uint32(1), namespace: string(2), collection: string(3), rwset: bytes(4) })
const WriteSets = message('heddle.WriteSets', { sets: repeated(embed(1, WriteSet)) })

interface Segment extends SegmentFile {
  /** The offset of each block's last frame. */
  readonly offsets: Map<number, number>
}

/**
 * Stores private write sets in one append-only file for each range of 128 blocks. A frame holds all sets of a block, and
 * the block's last frame counts. Frames are those of the block store, with the file offset as the `durable` position.
 *
 * A file is scanned when it is first used, so neither startup time nor memory grows with the chain. Erasure writes a new
 * file and renames it over the old one.
 */
export class PrivateFileStore implements PrivateDataStore {
  private readonly disk: Disk
  private readonly folder: string
  private readonly random: Random
  private readonly mutex = new Mutex()
  /** The open files by their first block, least recently used first. */
  private readonly segments = new Map<number, Segment>()
  /** The first block of a file that does not exist. Readers ask for block after block, and most have no private data. */
  private absent: number | undefined
  private failure: PrivateStoreError | undefined
  private register: FileRegister | undefined
  /** The first blocks of the files that await an audit. */
  private readonly salvaged = new Set<number>()

  constructor(disk: Disk, folder: string, random: Random) {
    this.disk = disk
    this.folder = folder
    this.random = random
  }

  put(blockNumber: number, sets: readonly BlockWriteSet[]): Promise<void> {
    return this.run(async () => {
      const base = baseOf(blockNumber)
      const existing = await this.open(base)
      try {
        const segment = existing ?? (await this.create(base))
        const offset = await append(segment, blockNumber, WriteSets.encode({ sets: [...sets] }))
        await segment.file.datasync()
        segment.offsets.set(blockNumber, offset)
      } catch (cause) {
        // After a failed write or sync the file's contents are unknown, so no write may follow.
        const text = `failed to store the private data of block ${blockNumber}: ${messageOf(cause)}`
        this.failure = new PrivateStoreError('PRIVATE_STORE_FAILED', text, { block: blockNumber }, { cause })
        throw this.failure
      }
    })
  }

  get(blockNumber: number): Promise<readonly BlockWriteSet[]> {
    return this.run(async () => {
      const segment = await this.open(baseOf(blockNumber))
      return segment?.offsets.has(blockNumber) ? WriteSets.decode(await this.read(segment, blockNumber)).sets : []
    })
  }

  async blockNumbers(): Promise<readonly number[]> {
    const numbers: number[] = []
    for (const name of await this.run(() => this.disk.list(this.folder))) {
      const base = Number.parseInt(name, 10)
      // The folder also has durable marks, and perhaps the temporary file of an interrupted erasure.
      if (name === privateFileName(base)) numbers.push(...((await this.run(() => this.open(base)))?.offsets.keys() ?? []))
    }
    return numbers.sort((a, b) => a - b)
  }

  async erase(replacements: ReadonlyMap<number, readonly BlockWriteSet[]>): Promise<void> {
    const files = Map.groupBy(replacements, ([blockNumber]) => baseOf(blockNumber))
    await Promise.all([...files].map(([base, blocks]) => this.run(() => this.rewrite(base, new Map(blocks)))))
  }

  async auditSalvaged(audit: (first: number, last: number) => Promise<boolean>): Promise<void> {
    const register = this.register ?? (await this.run(() => this.openRegister()))
    for (const base of [...this.salvaged]) {
      // The audit may salvage the file again.
      this.salvaged.delete(base)
      let isDone = false
      try {
        isDone = await audit(base, base + BLOCKS_PER_FILE - 1)
      } finally {
        if (!isDone) this.salvaged.add(base)
      }
      if (isDone) await this.run(async () => this.salvaged.has(base) || register.markAudited(privateFileName(base)))
    }
  }

  salvage(blockNumber: number, sift: Parameters<NonNullable<PrivateDataStore['salvage']>>[1]): Promise<void> {
    const base = baseOf(blockNumber)
    return this.run(async () => {
      await this.markSalvaged(base)
      await this.evict(base)
      const { intact, doubtful } = await salvageFrames(await this.readRemains(base))
      const setsIn = (body?: Uint8Array) => (body && decoded(() => WriteSets.decode(body).sets)) ?? []
      const offer = async (number: number, sets: readonly BlockWriteSet[]): Promise<boolean> => {
        const genuine = baseOf(number) === base ? await sift(number, sets) : []
        if (genuine.length === 0) return false
        // Sifting also merges the write sets of one transaction and collection.
        const all = intact.has(number) ? await sift(number, [...setsIn(intact.get(number)), ...genuine]) : genuine
        intact.set(number, WriteSets.encode({ sets: [...all] }))
        return true
      }
      const strays: BlockWriteSet[] = []
      for (const [number, bodies] of doubtful) {
        const sets = bodies.flatMap(setsIn)
        if (!(await offer(number, sets))) for (const set of sets) strays.push(set)
      }
      // A frame's block number may be the damage, so each block is tried. A block that cannot be read is skipped.
      for (let i = 0; strays.length > 0 && i < BLOCKS_PER_FILE; i++) await offer(base + i, strays).catch(() => {})
      await this.writeFile(base, async (number) => intact.get(number))
    })
  }

  close(): Promise<void> {
    return this.mutex.run(async () => {
      this.failure ??= new PrivateStoreError('PRIVATE_STORE_FAILED', 'the private data store is closed')
      for (const base of [...this.segments.keys()]) await this.evict(base)
    })
  }

  private run<T>(task: () => Promise<T>): Promise<T> {
    return this.mutex.run(() => (this.failure === undefined ? task() : Promise.reject(this.failure)))
  }

  /** Registers the files of release 0.5 or of a backup, and puts empty ones in the place of those that are lost. */
  private async openRegister(): Promise<FileRegister> {
    if (this.register !== undefined) return this.register
    const register = await FileRegister.open(this.disk, this.folder)
    const names = new Set(
      (await this.disk.list(this.folder)).filter((name) => name === privateFileName(Number.parseInt(name, 10))),
    )
    await register.add(...names)
    this.register = register
    for (const name of register.salvaged) this.salvaged.add(Number.parseInt(name, 10))
    for (const name of register.files) if (!names.has(name)) await this.replaceLost(Number.parseInt(name, 10))
    return register
  }

  private async markSalvaged(base: number): Promise<void> {
    await (await this.openRegister()).markSalvaged(privateFileName(base))
    this.salvaged.add(base)
  }

  private async replaceLost(base: number): Promise<Segment> {
    await this.markSalvaged(base)
    return this.create(base)
  }

  private async rewrite(base: number, replacements: ReadonlyMap<number, readonly BlockWriteSet[]>): Promise<void> {
    const old = (await this.open(base)) ?? (await this.create(base))
    await this.writeFile(base, async (blockNumber) => {
      const sets = replacements.get(blockNumber)
      if (sets !== undefined) return WriteSets.encode({ sets: [...sets] })
      return old.offsets.has(blockNumber) ? this.read(old, blockNumber) : undefined
    })
  }

  private async writeFile(base: number, bodyOf: (blockNumber: number) => Promise<Uint8Array | undefined>): Promise<void> {
    const { disk } = this
    const path = this.pathOf(base)
    const next = await createSegmentFile(disk, temporaryPath(path), PRIVATE_FILE_FORMAT, base, this.random)
    try {
      for (let blockNumber = base; blockNumber < base + BLOCKS_PER_FILE; blockNumber++) {
        const body = await bodyOf(blockNumber)
        if (body !== undefined && body.length > 0) await append(next, blockNumber, body)
      }
      await next.file.datasync()
    } finally {
      await next.file.close()
    }
    await this.evict(base)
    await disk.rename(temporaryPath(path), path)
    if (next.file.durableSize > 0) await disk.rename(durableMarkPath(temporaryPath(path)), durableMarkPath(path))
    await disk.syncFolder(this.folder)
  }

  private async read(segment: Segment, blockNumber: number): Promise<Uint8Array> {
    const offset = segment.offsets.get(blockNumber)!
    const frame = await unlessUnreadable(readFrame(segment.file, blockFrames(segment.salt), offset))
    if (frame === undefined) throw this.corrupt(segment.base, offset)
    return frame.body
  }

  private async readRemains(base: number): Promise<Buffer> {
    const file = await unlessUnreadable(this.disk.open(this.pathOf(base)))
    if (file === undefined) return Buffer.alloc(0)
    return asBuffer(
      await zeroingUnreadable(file)
        .read(0, file.size)
        .finally(() => file.close()),
    )
  }

  /** Opens a file, and truncates a write that a crash interrupted. Returns undefined if there is no file. */
  private async open(base: number): Promise<Segment | undefined> {
    const isRegistered = (await this.openRegister()).has(privateFileName(base))
    const known = this.segments.get(base)
    if (known !== undefined) return this.remember(known)
    const path = this.pathOf(base)
    if (base === this.absent || !(await this.disk.exists(path))) {
      if (isRegistered) return this.replaceLost(base)
      this.absent = base
      return undefined
    }
    const opened = await unlessUnreadable(openSegmentFile(this.disk, path, PRIVATE_FILE_FORMAT, displayPath(this.disk, path)))
    if (opened === 'torn') return undefined
    if (opened === 'corrupt' || opened === undefined) throw this.corrupt(base, 0)
    const { file, salt } = opened
    const offsets = new Map<number, number>()
    let isScanned = false
    try {
      let end = SEGMENT_HEADER_BYTES
      for await (const frame of scanFrames(file, blockFrames(salt), end)) {
        offsets.set(frame.number, frame.offset)
        end = frame.end
      }
      isScanned = true
      if ((await repairTail(file, blockFrames(salt), end, end)) === 'corrupt') throw this.corrupt(base, end)
    } catch (error) {
      await file.close()
      // A failed write to the tail is no damage.
      throw !isScanned && isUnreadable(error) ? this.corrupt(base, 0) : error
    }
    return this.remember({ ...opened, offsets })
  }

  private async create(base: number): Promise<Segment> {
    this.absent = undefined
    await this.disk.makeFolder(this.folder)
    await this.disk.syncFolder(folderOf(this.folder))
    const created = await createSegmentFile(this.disk, this.pathOf(base), PRIVATE_FILE_FORMAT, base, this.random)
    const segment = await this.remember({ ...created, offsets: new Map() })
    await this.register!.add(privateFileName(base))
    return segment
  }

  private async remember(segment: Segment): Promise<Segment> {
    this.segments.delete(segment.base)
    this.segments.set(segment.base, segment)
    if (this.segments.size > MAX_OPEN_FILES) await this.evict(this.segments.keys().next().value!)
    return segment
  }

  private async evict(base: number): Promise<void> {
    const segment = this.segments.get(base)
    this.segments.delete(base)
    await segment?.file.close()
  }

  private pathOf(base: number): string {
    return `${this.folder}/${privateFileName(base)}`
  }

  private corrupt(base: number, offset: number): PrivateStoreError {
    const path = displayPath(this.disk, this.pathOf(base))
    const text = `${path} is corrupt at byte ${offset}`
    return new PrivateStoreError('PRIVATE_STORE_CORRUPT', text, { path, offset, block: base })
  }
}

/** Returns the name of the file that holds a block's write sets. */
export function privateFileName(blockNumber: number): string {
  return `${String(baseOf(blockNumber)).padStart(12, '0')}.private`
}

function baseOf(blockNumber: number): number {
  return blockNumber - (blockNumber % BLOCKS_PER_FILE)
}

async function append({ file, salt }: SegmentFile, blockNumber: number, body: Uint8Array): Promise<number> {
  return file.append([encodeFrameHeader([body], blockNumber, file.size, salt), body])
}
