import { membershipOf } from '../core/membership.ts'
import type { Entry, EntryKind, HardState, Membership, Snapshot } from '../core/types.ts'

/** The change of one `append` or `compact` call. It is written as one frame and is therefore atomic. */
export interface Change {
  readonly hardState?: HardState | undefined
  readonly snapshot?: Snapshot | undefined
  /** Whether the snapshot replaces the entire log rather than only the entries up to its index. */
  readonly resets: boolean
  readonly entries: readonly Entry[]
}

/** The immutable identity of a channel's log. */
export interface ChannelIdentity {
  readonly channel: string
  /** The genesis block's hash, which distinguishes channels with the same name in different networks. */
  readonly genesis: Uint8Array
  /** This node's ID in the channel; see `MemberId`. */
  readonly member: number
  /** See `RaftOptions.incarnation`. */
  readonly incarnation: number
}

/** The state of a channel's log, without its entries. */
export interface LogState {
  readonly hardState: HardState | undefined
  readonly snapshot: Snapshot | undefined
  /** The index of the last entry, or of the snapshot if no entry follows it; 0 in an empty log. */
  readonly lastIndex: number
  readonly lastTerm: number
}

export interface Checkpoint extends LogState {
  readonly identity: ChannelIdentity
}

/** One chunk of a channel's entries that were copied forward so that old segments can be deleted. */
export interface Carried {
  readonly isFirst: boolean
  readonly isLast: boolean
  readonly entries: readonly Entry[]
}

const KINDS: readonly EntryKind[] = ['normal', 'config', 'empty']
const HAS_MEMBERSHIP = 0x80
/** Payloads longer than this are referenced instead of copied. */
const MAX_COPY_BYTES = 1024
const TWO_32 = 2 ** 32
const EMPTY = new Uint8Array(0)

class Writer {
  readonly chunks: Uint8Array[] = []
  private buffer = Buffer.allocUnsafe(512)
  private start = 0
  private at = 0

  u8(value: number): void {
    this.reserve(1)
    this.buffer[this.at++] = value
  }

  u32(value: number): void {
    this.reserve(4)
    this.at = this.buffer.writeUInt32BE(value, this.at)
  }

  /** Writes a safe integer as eight bytes. */
  u64(value: number): void {
    this.reserve(8)
    this.at = this.buffer.writeUInt32BE(Math.floor(value / TWO_32), this.at)
    this.at = this.buffer.writeUInt32BE(value % TWO_32, this.at)
  }

  bytes(value: Uint8Array): void {
    this.u32(value.length)
    if (value.length > MAX_COPY_BYTES) {
      this.flush()
      this.chunks.push(value)
      return
    }
    this.reserve(value.length)
    this.buffer.set(value, this.at)
    this.at += value.length
  }

  done(): Uint8Array[] {
    this.flush()
    return this.chunks
  }

  private reserve(length: number): void {
    if (this.at + length <= this.buffer.length) return
    this.flush()
    this.buffer = Buffer.allocUnsafe(Math.max(4096, length))
    this.start = 0
    this.at = 0
  }

  private flush(): void {
    if (this.at > this.start) this.chunks.push(this.buffer.subarray(this.start, this.at))
    this.start = this.at
  }
}

class Reader {
  private readonly buffer: Buffer
  private at = 0

  constructor(bytes: Uint8Array) {
    this.buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  }

  u8(): number {
    return this.buffer.readUInt8(this.advance(1))
  }

  u32(): number {
    return this.buffer.readUInt32BE(this.advance(4))
  }

  u64(): number {
    const value = this.u32() * TWO_32 + this.u32()
    if (!Number.isSafeInteger(value)) throw new RangeError('a number exceeds the safe integer range')
    return value
  }

  /** Returns a view, not a copy. */
  bytes(): Uint8Array {
    const length = this.u32()
    const start = this.advance(length)
    return length === 0 ? EMPTY : new Uint8Array(this.buffer.buffer, this.buffer.byteOffset + start, length)
  }

  /** Reads the length of a list whose items have at least `size` bytes each. */
  count(size: number): number {
    const count = this.u32()
    if (count * size > this.buffer.length - this.at) throw new RangeError('a list is longer than the remaining data')
    return count
  }

  end(): void {
    if (this.at !== this.buffer.length) throw new RangeError('unexpected trailing bytes')
  }

  private advance(length: number): number {
    const at = this.at
    if (length > this.buffer.length - at) throw new RangeError('unexpected end of data')
    this.at = at + length
    return at
  }
}

function writeHardState(writer: Writer, { term, vote, commit }: HardState): void {
  writer.u64(term)
  writer.u64(vote)
  writer.u64(commit)
}

const readHardState = (reader: Reader): HardState => ({ term: reader.u64(), vote: reader.u64(), commit: reader.u64() })

function writeMembership(writer: Writer, { voters, outgoing, learners, incarnations = [] }: Membership): void {
  for (const list of [voters, outgoing, learners]) {
    writer.u32(list.length)
    for (const id of list) writer.u64(id)
  }
  writer.u32(incarnations.length)
  for (const [id, incarnation] of incarnations) {
    writer.u64(id)
    writer.u64(incarnation)
  }
}

function readMembership(reader: Reader): Membership {
  const list = (): number[] => Array.from({ length: reader.count(8) }, () => reader.u64())
  const pairs = (): [number, number][] => Array.from({ length: reader.count(16) }, () => [reader.u64(), reader.u64()])
  return membershipOf(list(), list(), list(), pairs())
}

function writeSnapshot(writer: Writer, { index, term, membership, data }: Snapshot): void {
  writer.u64(index)
  writer.u64(term)
  writeMembership(writer, membership)
  writer.bytes(data)
}

const readSnapshot = (reader: Reader): Snapshot => ({
  index: reader.u64(),
  term: reader.u64(),
  membership: readMembership(reader),
  // Copied, because the snapshot outlives the read buffer.
  data: reader.bytes().slice(),
})

function writeEntries(writer: Writer, entries: readonly Entry[]): void {
  writer.u32(entries.length)
  if (entries.length === 0) return
  writer.u64(entries[0]!.index)
  for (const { term, kind, payload, membership } of entries) {
    writer.u64(term)
    writer.u8(KINDS.indexOf(kind) | (membership === undefined ? 0 : HAS_MEMBERSHIP))
    if (membership !== undefined) writeMembership(writer, membership)
    writer.bytes(payload)
  }
}

function readEntries(reader: Reader): Entry[] {
  const count = reader.count(13)
  if (count === 0) return []
  const first = reader.u64()
  return Array.from({ length: count }, (_, i) => {
    const term = reader.u64()
    const tag = reader.u8()
    const kind = KINDS[tag & ~HAS_MEMBERSHIP]
    if (kind === undefined) throw new RangeError(`unknown entry kind ${tag}`)
    const membership = (tag & HAS_MEMBERSHIP) === 0 ? undefined : readMembership(reader)
    return { index: first + i, term, kind, payload: reader.bytes(), membership }
  })
}

export function encodeChange({ hardState, snapshot, resets, entries }: Change): Uint8Array[] {
  const writer = new Writer()
  writer.u8((hardState === undefined ? 0 : 1) | (snapshot === undefined ? 0 : 2) | (resets ? 4 : 0))
  if (snapshot !== undefined) writeSnapshot(writer, snapshot)
  if (hardState !== undefined) writeHardState(writer, hardState)
  writeEntries(writer, entries)
  return writer.done()
}

/** Throws RangeError if the bytes are malformed. Payloads are views of `bytes`. */
export function decodeChange(bytes: Uint8Array): Change {
  const reader = new Reader(bytes)
  const flags = reader.u8()
  const snapshot = (flags & 2) === 0 ? undefined : readSnapshot(reader)
  const hardState = (flags & 1) === 0 ? undefined : readHardState(reader)
  const entries = readEntries(reader)
  reader.end()
  return { hardState, snapshot, resets: (flags & 4) !== 0, entries }
}

export function encodeCheckpoint({ identity, hardState, snapshot, lastIndex, lastTerm }: Checkpoint): Uint8Array[] {
  const writer = new Writer()
  writer.bytes(Buffer.from(identity.channel))
  writer.bytes(identity.genesis)
  writer.u64(identity.member)
  writer.u64(identity.incarnation)
  writer.u8((hardState === undefined ? 0 : 1) | (snapshot === undefined ? 0 : 2))
  if (snapshot !== undefined) writeSnapshot(writer, snapshot)
  if (hardState !== undefined) writeHardState(writer, hardState)
  writer.u64(lastIndex)
  writer.u64(lastTerm)
  return writer.done()
}

/** Throws RangeError if the bytes are malformed. */
export function decodeCheckpoint(bytes: Uint8Array): Checkpoint {
  const reader = new Reader(bytes)
  const identity = {
    channel: Buffer.from(reader.bytes()).toString(),
    genesis: reader.bytes().slice(),
    member: reader.u64(),
    incarnation: reader.u64(),
  }
  const flags = reader.u8()
  const snapshot = (flags & 2) === 0 ? undefined : readSnapshot(reader)
  const hardState = (flags & 1) === 0 ? undefined : readHardState(reader)
  const lastIndex = reader.u64()
  const lastTerm = reader.u64()
  reader.end()
  return { identity, hardState, snapshot, lastIndex, lastTerm }
}

export function encodeCarried({ isFirst, isLast, entries }: Carried): Uint8Array[] {
  const writer = new Writer()
  writer.u8((isFirst ? 1 : 0) | (isLast ? 2 : 0))
  writeEntries(writer, entries)
  return writer.done()
}

/** Throws RangeError if the bytes are malformed. */
export function decodeCarried(bytes: Uint8Array): Carried {
  const reader = new Reader(bytes)
  const flags = reader.u8()
  const entries = readEntries(reader)
  reader.end()
  return { isFirst: (flags & 1) !== 0, isLast: (flags & 2) !== 0, entries }
}
