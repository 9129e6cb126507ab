import { crc32 } from 'node:zlib'
import type { EnvelopeView } from '@heddle/api/internal/model/envelope-view'
import { decoded } from '@heddle/api/internal/model/protobuf/errors'
import { Reader, WIRE_BYTES } from '@heddle/api/internal/model/protobuf/reader'

/** A key is hot from this many writes in a row. Two happen by chance. */
const HOT_WRITES = 3
/** A larger transaction is not examined. It gains little from a longer block. */
const MAX_ENVELOPE_BYTES = 16 * 1024
const MAX_WRITES = 32
/** More than a lengthened batch can write, so that a member cannot push another's hot key out. */
const MAX_KEYS = 16_384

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
    const hashes = decoded(() => collectKeys(new Reader(bytes), ENVELOPE, [])) ?? []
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

/** By field number, the embedded messages that lead to written keys. */
type Route = { readonly [field: number]: Route | 'key' }

const WRITE: Route = { 1: 'key' }
/** An NsReadWriteSet has public writes in its KVRWSet, and hashed ones in the HashedRWSet of each collection. */
const NAMESPACE: Route = { 2: { 3: WRITE }, 3: { 2: { 2: WRITE } } }
/** The fields `extension`, `results` and `ns_rwset`. */
const RESPONSE_PAYLOAD: Route = { 2: { 1: { 2: NAMESPACE } } }
/** The fields `payload`, `data`, `actions`, `payload`, `action` and `proposal_response_payload`. */
const ENVELOPE: Route = { 1: { 2: { 1: { 2: { 2: { 1: RESPONSE_PAYLOAD } } } } } }

/** Adds the hashes of the written keys to a list. Decoding the transaction instead would allocate 6 kB. */
function collectKeys(reader: Reader, route: Route, hashes: number[]): number[] {
  while (reader.pos < reader.end) {
    const tag = reader.tag()
    const next = tag % 8 === WIRE_BYTES ? route[tag >>> 3] : undefined
    if (next === undefined) reader.skip(tag)
    else if (next === 'key') hashes.push(crc32(reader.byteString()))
    else {
      const outer = reader.enter()
      collectKeys(reader, next, hashes)
      reader.leave(outer)
    }
  }
  return hashes
}
