// libp2p acknowledges data as soon as it arrives, handles all of it at once, and queues replies without limit. It has no options
// against that, so this file works on its internals.
import { setImmediate } from 'node:timers'
import { FairQueue, RequestBudget, type Tenant } from '@heddle/api/utilities'
import { COPY_BELOW_BYTES, FRAME_WORK_BYTES, MAX_NEGOTIATION_WRITES, PIECE_BYTES, TURN_WORK_BYTES } from '../limits/limits.ts'
import type { Link } from '../network.ts'
import { type ByteList, type Layer, muxerOf } from './muxer.ts'

type CountedLink = Required<Link> & { readonly connection: Parameters<typeof muxerOf>[0]; received: number }

/** What a stream has received and its reader has not yet taken as a whole message. */
interface Unread {
  bytes: number
  pieces: number
  readonly turn: () => Promise<void> | undefined
}

const unreadOf = new WeakMap<object, Unread>()

/** Returns about how many bytes a stream's reader has not taken, including an incomplete record or frame that may be for it. */
export function unreadBytes(connection: CountedLink['connection'], stream: object): number {
  const { maConn, decoder } = muxerOf(connection)!
  return maConn.decoder.buffer.byteLength + decoder.buffer.byteLength + (unreadOf.get(stream)?.bytes ?? 0)
}

/** Stops counting a message that a reader has taken from a stream. If this returns a promise, the reader must wait for it. */
export function takeMessage(stream: object, bytes: number): Promise<void> | undefined {
  const unread = unreadOf.get(stream)
  if (unread === undefined) return undefined
  const left = Math.max(0, unread.bytes - bytes)
  unread.pieces *= left / (unread.bytes || 1)
  unread.bytes = left
  return unread.turn()
}

/** Ends a connection or stream that keeps proposing protocols. libp2p would answer millions of proposals without a pause. */
export function limitNegotiation(layer: Pick<Layer, 'send' | 'abort'>, isNegotiating: () => boolean): void {
  const send = layer.send.bind(layer)
  let writes = 0
  layer.send = (data) => {
    if (isNegotiating() && ++writes > MAX_NEGOTIATION_WRITES) layer.abort(new Error('too many protocol proposals'))
    return send(data)
  }
}

/**
 * Shares memory and the event loop between the connections of a node. It measures the buffers of each connection, and when they
 * overflow, the organization that holds the most loses its largest connection. When more has arrived than one turn of the event loop
 * should handle, the sockets are paused and organizations take turns.
 */
export class ConnectionBudget {
  private readonly memory: RequestBudget
  private readonly waiting = new FairQueue<() => void>()
  /** The functions that measure the connections that were active in this turn. */
  private readonly active = new Set<() => void>()
  /** The work of this turn, and what earlier turns did beyond their limit. */
  private workBytes = 0

  constructor(limitBytes: number) {
    this.memory = new RequestBudget(limitBytes)
  }

  add(link: CountedLink): void {
    const muxer = muxerOf(link.connection)!
    const encrypted = muxer.maConn
    const raw = encrypted.stream
    const caller = { tenant: link.owner }
    const reservation = this.memory.reserve(caller, () => link.close())
    const measure = (): void => {
      caller.tenant = link.owner
      const buffered = [raw, encrypted, ...muxer.streams].reduce((sum, layer) => sum + heldBy(layer), 0)
      const incomplete = sizeOf(encrypted.decoder.buffer) + sizeOf(muxer.decoder.buffer)
      if (link.isOpen) reservation.resize(buffered + incomplete)
    }
    link.onClose(() => reservation.release())

    const onData = raw.onData.bind(raw)
    raw.onData = (data) => {
      // The in-process transport cannot be paused.
      if (this.isBusy && 'socket' in raw && raw.readStatus === 'readable') {
        raw.pause()
        this.waiting.push(link.owner, () => raw.readStatus === 'paused' && raw.resume())
      }
      onData(data)
    }
    raw.addEventListener('message', ({ data }) => {
      link.received += data.byteLength
      this.active.add(measure)
      this.charge(data.byteLength)
    })
    // Empty records of noise and tiny frames of yamux take as long to handle as a few kilobytes.
    encrypted.decrypt = this.charged(encrypted.decrypt.bind(encrypted))
    muxer.handleFrame = this.charged(muxer.handleFrame.bind(muxer))
    for (const stream of muxer.streams) this.addStream(stream, link)
    const cleanUpStream = muxer.cleanUpStream.bind(muxer)
    muxer.cleanUpStream = (stream) => cleanUpStream(this.addStream(stream, link))
  }

  private get isBusy(): boolean {
    return this.workBytes > TURN_WORK_BYTES
  }

  private addStream(stream: Layer, link: CountedLink): Layer {
    const unread: Unread = { bytes: 0, pieces: 0, turn: () => this.turnOf(link.owner) }
    unreadOf.set(stream, unread)
    this.charge(MAX_NEGOTIATION_WRITES * FRAME_WORK_BYTES)
    limitNegotiation(stream, () => stream.direction === 'inbound' && stream.protocol === '')
    const onData = stream.onData.bind(stream)
    stream.onData = (data) => {
      unread.bytes += data.byteLength
      unread.pieces++
      const isSparse = data.byteLength < COPY_BELOW_BYTES * (data as ByteList).bufs.length
      onData(isSparse ? new Uint8Array(data.subarray()) : data)
    }
    return stream
  }

  private turnOf(owner: Tenant): Promise<void> | undefined {
    this.charge(FRAME_WORK_BYTES)
    return this.isBusy ? new Promise((resolve) => this.waiting.push(owner, resolve)) : undefined
  }

  private charged(work: (input: unknown) => unknown): typeof work {
    return (input) => {
      this.charge(FRAME_WORK_BYTES)
      return work(input)
    }
  }

  private charge(bytes: number): void {
    if (this.workBytes === 0 && bytes > 0) setImmediate(() => this.nextTurn())
    this.workBytes += bytes
  }

  private nextTurn(): void {
    for (const measure of this.active) measure()
    this.active.clear()
    const excess = Math.max(0, this.workBytes - TURN_WORK_BYTES)
    this.workBytes = 0
    this.charge(excess)
    while (this.waiting.size > 0 && !this.isBusy) this.waiting.shift(() => true)!()
  }
}

const sizeOf = ({ byteLength, bufs }: ByteList): number => byteLength + PIECE_BYTES * bufs.length

function heldBy(layer: Layer): number {
  const { bytes = 0, pieces = 0 } = unreadOf.get(layer) ?? {}
  return sizeOf(layer.writeBuffer) + bytes + PIECE_BYTES * Math.ceil(pieces)
}
