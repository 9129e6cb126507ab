import type { Libp2p } from 'libp2p'

type Connection = ReturnType<Libp2p['getConnections']>[number]

/** The internals of a Uint8ArrayList. */
export type ByteList = {
  readonly byteLength: number
  readonly bufs: readonly Uint8Array[]
  subarray(): Uint8Array
  consume(bytes: number): void
}

/** The internals that a raw connection, an encrypted connection and a stream have in common. */
export type Layer = Connection['streams'][number] & { readonly writeBuffer: ByteList; onData(data: ByteList | Uint8Array): void }

/** The internals of a libp2p connection's stream multiplexer. */
interface Muxer {
  /** yamux reads these limits whenever a stream is opened. */
  maxInboundStreams: number
  maxOutboundStreams: number
  /** The encrypted connection, whose `stream` is the raw one. Each decoder holds an incomplete record or frame. */
  readonly maConn: Layer & { readonly stream: Layer; readonly decoder: Muxer['decoder']; decrypt(record: unknown): unknown }
  readonly decoder: { readonly buffer: ByteList }
  readonly streams: readonly Layer[]
  handleFrame(frame: unknown): unknown
  /** Despite its name, this is called with each new stream. */
  cleanUpStream(stream: Layer): void
}

export const muxerOf = (connection: Connection): Muxer | undefined => (connection as unknown as { readonly muxer?: Muxer }).muxer

/** A restarting topic's old stream may still be open. */
const STREAMS_PER_TOPIC = 2

/**
 * Allows the remote peer `base` streams, plus streams for each topic in which it is expected. libp2p has a single fixed
 * limit, which would be either too small for members of many channels or large enough for unauthenticated clients to
 * exhaust memory.
 */
export function limitStreams(connection: Connection, base: number, topics: () => number): void {
  const muxer = muxerOf(connection)
  if (muxer === undefined) return
  Object.defineProperty(muxer, 'maxInboundStreams', { get: () => base + STREAMS_PER_TOPIC * topics() })
  // The remote peer enforces this limit.
  muxer.maxOutboundStreams = Number.POSITIVE_INFINITY
}
