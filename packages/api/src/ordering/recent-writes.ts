import { crc32 } from 'node:zlib'
import { EnvelopeView } from '../model/envelope-view.ts'
import { decoded } from '../model/protobuf/errors.ts'

/** A key is hot from this many writes in a row. Two happen by chance. */
const HOT_WRITES = 3
/** A larger transaction is not examined. It gains little from a longer block. */
const MAX_ENVELOPE_BYTES = 16 * 1024
const MAX_WRITES = 32
/** More than a lengthened batch can write, so that a member cannot push another's hot key out. */
const MAX_KEYS = 8_192

/** Notices keys that are written again and again. It is only a hint: a false claim or a collision of hashes merely shortens a block. */
export class RecentWrites {
  private readonly windowMs: number
  /** The writes in a row by the key's hash, in this window and in the one before. */
  private current = new Map<number, number>()
  private previous = new Map<number, number>()
  private windowStart = 0

  /** @param windowMs the time for which a write is remembered, at least */
  constructor(windowMs: number) {
    this.windowMs = windowMs
  }

  /** Records an envelope's writes, and returns whether others may be waiting for its block. */
  add({ bytes }: EnvelopeView, now: number): boolean {
    if (bytes.length > MAX_ENVELOPE_BYTES) return true
    const hashes = decoded(() => writtenKeys(bytes)) ?? []
    if (hashes.length > MAX_WRITES) return true
    const age = now - this.windowStart
    if (age >= this.windowMs || this.current.size >= MAX_KEYS) {
      this.previous = age < 2 * this.windowMs ? this.current : new Map()
      this.current = new Map()
      this.windowStart = now
    }
    let isHot = false
    for (const hash of hashes) {
      const writes = 1 + (this.current.get(hash) ?? this.previous.get(hash) ?? 0)
      this.current.set(hash, writes)
      isHot ||= writes >= HOT_WRITES
    }
    return isHot
  }
}

function writtenKeys(envelope: Uint8Array): number[] {
  const hashes: number[] = []
  // The batch's own view would keep what is decoded here.
  for (const { kv, collections } of new EnvelopeView(envelope).transaction.actions[0]?.rwset().namespaces ?? []) {
    for (const { key } of kv.writes) hashes.push(crc32(key))
    for (const { hashed } of collections) for (const { keyHash } of hashed.hashedWrites) hashes.push(crc32(keyHash))
  }
  return hashes
}
