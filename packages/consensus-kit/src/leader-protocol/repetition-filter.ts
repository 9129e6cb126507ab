import { crc32 } from 'node:zlib'
import type { ChannelHost } from '@heddle/api/ordering-service'

/** The messages that are remembered for one member. A slower member may receive an older one twice. */
const MAX_REMEMBERED_MESSAGES = 256

interface Link {
  /** The bytes sent so far. */
  sent: number
  /** For each message, the value of `sent` after it, and when it was last known to be on its way. */
  readonly messages: Map<string, { readonly end: number; seenAt: number }>
}

/**
 * Drops the repetitions of a message that is still on its way. A protocol repeats its batches on a timer and knows nothing about links,
 * so on a slow one the copies would soon leave no room for anything else. It tolerates their loss like any other.
 */
export class RepetitionFilter {
  private readonly links = new Map<string, Link>()

  /** @param responseMs how long the response to a message that has arrived may take */
  constructor(
    private readonly host: Pick<ChannelHost, 'backlog' | 'environment'>,
    private readonly responseMs: number,
  ) {}

  /**
   * Returns whether to send a message that is not urgent, and if so counts it as sent.
   *
   * @param data the protocol's message, unless this is one of the host
   */
  admits(to: string, length: number, data: unknown): boolean {
    const link = this.links.get(to) ?? { sent: 0, messages: new Map() }
    this.links.set(to, link)
    const key = keyOf(data, length)
    const now = this.host.environment.clock.monotonic()
    const earlier = key === undefined ? undefined : link.messages.get(key)
    if (earlier !== undefined && earlier.end > link.sent - this.host.backlog(to)) earlier.seenAt = now
    if (earlier !== undefined && now - earlier.seenAt < this.responseMs) return false
    link.sent += length
    if (key !== undefined) link.messages.set(key, { end: link.sent, seenAt: now })
    if (link.messages.size > MAX_REMEMBERED_MESSAGES) link.messages.delete(link.messages.keys().next().value!)
    return true
  }
}

/** Identifies a message that consists mostly of batches. Numbers are left out, because a repetition may have a later commit index. */
function keyOf(data: unknown, length: number): string | undefined {
  let bytes = 0
  const key = JSON.stringify([data], function (this: Record<string, unknown>, name) {
    const value = this[name]
    if (!(value instanceof Uint8Array)) return typeof value === 'number' ? 0 : value
    bytes += value.length
    return `${value.length} ${crc32(value)}`
  })
  return 2 * bytes > length ? key : undefined
}
