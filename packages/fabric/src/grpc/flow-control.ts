// Node reads and parses all that an HTTP/2 connection has sent before it turns to anything else, and accepts only one new connection in each
// turn of the event loop. HTTP/2's own flow control therefore has to keep a flood from making those turns long.

import type { ServerHttp2Session } from 'node:http2'
import { requestScheduler } from '@heddle/api/transport'
import { type QueuedTurn } from '@heddle/api/utilities'
import { type Caller, isIdentified } from './call-limiter.ts'
import {
  ANONYMOUS_WINDOWS_BYTES,
  BYTES_PER_OPENING,
  CONNECTION_WINDOW_BYTES,
  INITIAL_STREAMS,
  MIN_WINDOW_BYTES,
  SENDER_INTERVAL_MS,
  STREAMS_PER_STEP,
} from './limits.ts'
import type { CallContext } from './server-call.ts'

/** Sizes the connection windows of a server. A member has a large one, while the anonymous connections that send data share a small one. */
export class ConnectionWindows {
  /** The anonymous connections that have sent data in this interval, and their number in the one before. */
  private readonly senders = new Set<Caller>()
  private earlierSenders = 0
  private intervalEnds = 0

  /** Returns the function to call whenever the connection has received data. */
  add(session: ServerHttp2Session, caller: Caller): () => void {
    let current = 0
    return () => {
      const wanted = isIdentified(caller) ? CONNECTION_WINDOW_BYTES : this.shareOf(caller)
      if (wanted !== current && !session.destroyed) session.setLocalWindowSize(wanted)
      current = wanted
    }
  }

  private shareOf(caller: Caller): number {
    if (performance.now() > this.intervalEnds) {
      this.intervalEnds = performance.now() + SENDER_INTERVAL_MS
      this.earlierSenders = this.senders.size
      this.senders.clear()
    }
    const count = Math.max(this.senders.add(caller).size, this.earlierSenders)
    return Math.max(MIN_WINDOW_BYTES, Math.floor(ANONYMOUS_WINDOWS_BYTES / count))
  }
}

/** Raises a connection's limit on streams as it needs them. A client queues the calls that are beyond the limit. */
export function grantStreams(session: ServerHttp2Session, { calls, caller, limits }: CallContext): void {
  let granted = INITIAL_STREAMS
  let isGranting = false
  let turn: QueuedTurn | undefined
  const check = (): void => {
    if (isGranting || granted >= limits.streamsPerConnection || calls.size < granted / 2) return
    isGranting = true
    granted = Math.min(granted + STREAMS_PER_STEP, limits.streamsPerConnection)
    turn = requestScheduler.run(caller.tenant, STREAMS_PER_STEP * BYTES_PER_OPENING, () => {
      if (!session.destroyed) session.settings({ maxConcurrentStreams: granted }, onAcknowledged)
    })
  }
  const onAcknowledged = (): void => {
    isGranting = false
    check()
  }
  session.on('stream', check).on('close', () => turn && requestScheduler.cancel(turn))
}
