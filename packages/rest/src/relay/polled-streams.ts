import { randomUUID } from 'node:crypto'
import type { Readable } from 'node:stream'
import type { PollRequest, PollResponse } from '@heddle/client/protocol'
import { MAX_POLL_BYTES, STALL_TIMEOUT_MS } from '../limits.ts'

/**
 * Event streams that wait at the relay until their client polls them, because its browser has no connection to spare. The relay stays
 * subscribed in between: a Fabric peer reports no position from which a new subscription could resume.
 */
export class PolledStreams {
  private readonly streams = new Map<string, { readonly body: Readable; readonly expiry: NodeJS.Timeout }>()

  /** Returns the stream's ticket, which is secret: whoever has it can read the stream. */
  add(body: Readable): string {
    const ticket = randomUUID()
    const expiry = setTimeout(() => body.destroy(), STALL_TIMEOUT_MS).unref()
    this.streams.set(ticket, { body, expiry })
    body.once('close', () => {
      clearTimeout(expiry)
      this.streams.delete(ticket)
    })
    return ticket
  }

  poll({ read, close }: PollRequest): PollResponse {
    for (const ticket of close) this.streams.get(ticket)?.body.destroy()
    let room = MAX_POLL_BYTES
    const chunks = read.flatMap((ticket) => {
      const stream = this.streams.get(ticket)
      if (stream === undefined) return []
      stream.expiry.refresh()
      const data: Uint8Array = stream.body.read(Math.min(room, stream.body.readableLength)) ?? new Uint8Array(0)
      room -= data.length
      return { ticket, data }
    })
    return { chunks }
  }
}
