import { sha256 } from '@heddle/api/model'
import type { ChannelHost } from '@heddle/api/ordering-service'
import { mapBytes } from '../plain-data.ts'

/** Smaller batches are cheap to repeat. */
const MIN_ABRIDGED_BYTES = 1024
/** What both ends of a link remember of its batches, besides the last one. A slow link carries far less before a repetition is due. */
const MAX_REMEMBERED_BYTES = 8 << 20
/** A reference to a batch is this text and the batch's digest. */
const REFERENCE_PREFIX = Buffer.from('heddle batch reference')

const referenceTo = (batch: Uint8Array): Buffer => Buffer.concat([REFERENCE_PREFIX, sha256(batch)])

/** The latest batches of one direction of a link, by reference. */
class RecentBatches<T extends { readonly length: number }> extends Map<string, T> {
  /** The bytes of all messages that were sent on the link, other than urgent ones. */
  sent = 0
  private bytes = 0

  add(key: string, batch: T): void {
    if (this.delete(key)) this.bytes -= batch.length
    for (const [oldest, { length }] of this) {
      if (this.bytes <= MAX_REMEMBERED_BYTES) break
      this.delete(oldest)
      this.bytes -= length
    }
    this.set(key, batch)
    this.bytes += batch.length
  }
}

/**
 * Makes a batch cross a link once. A protocol knows nothing about links, and repeats its batches on a timer or in later messages. While a
 * batch is still on its way, the sender replaces it with a reference, and the receiver puts it back. If the batch was lost, so is the
 * message with the reference, and a later repetition is complete again.
 */
export class Abridger {
  /** For each batch, the value of `sent` after it, and when it was last known to be on its way. */
  private readonly outgoing = new Map<string, RecentBatches<{ readonly length: number; readonly end: number; seenAt: number }>>()
  private readonly incoming = new Map<string, RecentBatches<Uint8Array>>()

  /** @param responseMs how long the response to a batch that has arrived may take */
  constructor(
    private readonly host: Pick<ChannelHost, 'backlog' | 'environment'>,
    private readonly responseMs: number,
  ) {}

  /** Returns the message for a protocol's data. It must be sent, and if it is `abridged`, it must not overtake others. */
  abridge(to: string, original: unknown): { readonly kind: 'protocol' | 'abridged'; readonly data: unknown } {
    const link = linkOf(this.outgoing, to)
    const now = this.host.environment.clock.monotonic()
    let [end, isAbridged] = [link.sent, false]
    const data = mapBytes(original, (batch) => {
      if (batch.length < MIN_ABRIDGED_BYTES) return batch
      const reference = referenceTo(batch)
      const earlier = link.get(reference.toString('latin1'))
      if (earlier !== undefined && earlier.end > link.sent - this.host.backlog(to)) earlier.seenAt = now
      if (earlier !== undefined && now - earlier.seenAt < this.responseMs) {
        isAbridged = true
        return reference
      }
      end += batch.length
      link.add(reference.toString('latin1'), { length: batch.length, end, seenAt: now })
      return batch
    })
    return { kind: isAbridged ? 'abridged' : 'protocol', data }
  }

  /** Counts a message of any kind that was sent and is not urgent. */
  sent(to: string, length: number): void {
    linkOf(this.outgoing, to).sent += length
  }

  /** Returns the protocol's data, or undefined if a batch is missing. */
  restore(from: string, abridged: unknown): { readonly data: unknown } | undefined {
    const link = linkOf(this.incoming, from)
    let isComplete = true
    const data = mapBytes(abridged, (bytes) => {
      if (bytes.length >= MIN_ABRIDGED_BYTES) link.add(referenceTo(bytes).toString('latin1'), bytes)
      if (!REFERENCE_PREFIX.equals(bytes.subarray(0, REFERENCE_PREFIX.length))) return bytes
      const batch = link.get(Buffer.from(bytes).toString('latin1'))
      isComplete &&= batch !== undefined
      return batch ?? bytes
    })
    return isComplete ? { data } : undefined
  }
}

function linkOf<T extends { readonly length: number }>(links: Map<string, RecentBatches<T>>, member: string): RecentBatches<T> {
  return links.get(member) ?? links.set(member, new RecentBatches()).get(member)!
}
