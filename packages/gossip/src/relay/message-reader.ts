import { type Block } from '@heddle/api/ledger'
import { sha256 } from '@heddle/api/model'
import { TopicMessage } from '../wire/messages.ts'
import { decodeBlock } from '../wire/received-block.ts'

/** A decoded message, with the full block that it carries or the header that it announces. */
export interface ReadMessage {
  readonly message: TopicMessage
  readonly block: Block | undefined
}

/** Decodes each message once, for both its ID and its validation. */
export class MessageReader {
  private readonly maxBlockBytes: number
  /** Decoded messages that await validation. Duplicates are never validated. */
  private readonly unvalidated = new WeakMap<Uint8Array, ReadMessage>()

  /** @param maxBlockBytes the size above which a block is not decoded */
  constructor(maxBlockBytes: number) {
    this.maxBlockBytes = maxBlockBytes
  }

  /** @throws DecodeError, and Error when the block is too large */
  read(data: Uint8Array): ReadMessage {
    const known = this.unvalidated.get(data)
    this.unvalidated.delete(data)
    return known ?? this.decode(data)
  }

  /**
   * Returns a hash of the entire content, so that a forged block cannot shadow the real one. The transactions are most
   * of a block, and the header contains their hash. If that hash is correct, which must be checked anyway, hashing the
   * rest of the message covers them too.
   */
  id(data: Uint8Array): Uint8Array {
    try {
      const read = this.decode(data)
      this.unvalidated.set(data, read)
      const rest = read.block?.hasDataHash() === true ? withoutEntries(data, read.block.data) : undefined
      if (rest !== undefined) return sha256(rest)
    } catch {
      // Validation reports the error.
    }
    // The extra byte prevents collisions with IDs of the other kind.
    return Buffer.concat([sha256(data), Uint8Array.of(0)])
  }

  private decode(data: Uint8Array): ReadMessage {
    const message = TopicMessage.decode(data)
    const bytes = message.block.length > 0 ? message.block : message.announced
    if (bytes.length > this.maxBlockBytes) throw new Error(`a block of ${bytes.length} bytes is too large to gossip`)
    return { message, block: bytes.length > 0 ? decodeBlock(bytes) : undefined }
  }
}

/**
 * Returns the bytes around a block's entries, followed by the entries' positions. Together with the entries they
 * determine the message.
 */
function withoutEntries(data: Uint8Array, entries: readonly Uint8Array[]): Uint8Array | undefined {
  const pieces: Uint8Array[] = []
  const positions = new Uint32Array(2 * entries.length)
  let at = 0
  for (const [i, entry] of entries.entries()) {
    const start = entry.byteOffset - data.byteOffset
    if (entry.buffer !== data.buffer || start < at) return undefined
    pieces.push(data.subarray(at, start))
    positions.set([start, entry.length], 2 * i)
    at = start + entry.length
  }
  if (entries.length === 0 || at > data.length) return undefined
  pieces.push(data.subarray(at), new Uint8Array(positions.buffer))
  return Buffer.concat(pieces)
}
