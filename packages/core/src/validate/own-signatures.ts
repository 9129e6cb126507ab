import { latin1Slice } from '@heddle/api/internal/model/protobuf/reader'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { InFlightMap } from '@heddle/api/utilities'

/** Compares ranges of byte strings without allocating views. */
const compare = Buffer.prototype.compare as (
  this: Uint8Array,
  target: Uint8Array,
  targetStart: number,
  targetEnd: number,
  start: number,
  end: number,
) => number

/**
 * The total size of the remembered messages, enough for about 10,000 transactions in flight. Older endorsements are
 * verified normally.
 */
const CAPACITY_BYTES = 16 * 1024 * 1024

/**
 * The signatures that one node created, so that it need not verify them when they return in a block. Its content is
 * trusted, so it must never be shared between nodes.
 */
export class OwnSignatures {
  /** The signed messages by signature, oldest first. */
  private readonly messages = new InFlightMap<string, Uint8Array>()
  private bytes = 0

  /** Records a signature of this node. The message must be exactly what was signed. */
  remember(message: Uint8Array, signature: Uint8Array): void {
    const key = latin1(signature)
    this.forget(key)
    // A view would keep the whole of a pooled buffer alive.
    this.messages.set(key, new Uint8Array(message))
    this.bytes += message.length
    while (this.bytes > CAPACITY_BYTES) this.forget(this.messages.keys().next().value!)
  }

  /** Whether this node created the signature over `message` followed by `rest`. A recognized signature is removed. */
  recognize(message: Uint8Array, rest: Uint8Array, signature: Uint8Array): boolean {
    const key = latin1(signature)
    const known = this.messages.get(key)
    if (known?.length !== message.length + rest.length || !startsWith(known, message, 0)) return false
    if (!startsWith(known, rest, message.length)) return false
    this.forget(key)
    return true
  }

  private forget(key: string): void {
    const message = this.messages.get(key)
    if (message === undefined) return
    this.messages.delete(key)
    this.bytes -= message.length
  }
}

function startsWith(bytes: Uint8Array, part: Uint8Array, at: number): boolean {
  return compare.call(bytes, part, 0, part.length, at, at + part.length) === 0
}

function latin1(bytes: Uint8Array): string {
  return latin1Slice.call(bytes, 0, bytes.length)
}

export const OwnSignaturesToken = coreToken<OwnSignatures>('OwnSignatures')
