import type { Block } from '@heddle/api/ledger'
import { type Clock, FairPool, type Tenant } from '@heddle/api/utilities'
import { GossipError } from '../errors.ts'
import { MIN_PULL_BYTES } from '../limits/limits.ts'
import type { FrameStream } from '../network.ts'
import { PullAnswer, PullRequest } from '../wire/messages.ts'
import { decodeBlock, withoutPadding } from '../wire/received-block.ts'
import type { Pull } from './pull-plan.ts'

export const PULL_PROTOCOL = '/heddle/gossip/1/pull'

/** The reason for refusing a block that the peer does not store, because it is too new or was pruned. */
const NOT_STORED = 'not here'

/** The allowance in a response for everything other than blocks. */
const RESPONSE_OVERHEAD_BYTES = 64 * 1024
const MAX_REQUEST_BYTES = 1024
/**
 * Blocks are sent in batches of this size. Each write is encrypted and framed separately, and noise encrypts up to 64
 * KiB at a time.
 */
const SEND_BATCH_BYTES = 60 * 1024
/** The maximum framing overhead per block. */
const FRAME_OVERHEAD_BYTES = 16
/** Clears the metadata slots that peers write at commit, since another peer's validation results are not trusted. */
const CLEARED_PEER_METADATA = { 2: new Uint8Array(0), 4: new Uint8Array(0) }

/** The response to a pull request. */
export type PulledBlocks =
  | {
      readonly kind: 'blocks'
      readonly blocks: readonly Block[]
      /** The response was interrupted or timed out. */
      readonly broken?: boolean
    }
  | { readonly kind: 'part'; readonly bytes: Uint8Array; readonly total: number }

/**
 * Sends a request and reads the response: either consecutive blocks starting at `from`, or a chunk of that block.
 *
 * @throws GossipError GOSSIP_BAD_MESSAGE if the response violates the protocol, otherwise GOSSIP_REFUSED or
 * GOSSIP_STREAM_BROKEN
 */
export async function pullFrom(stream: FrameStream, channel: string, pull: Omit<Pull, 'id' | 'source'>): Promise<PulledBlocks> {
  const { from, count, offset, bytes: maxBytes } = pull
  await stream.send(PullRequest.encode({ channel, from, count, maxBytes, offset }))
  const blocks: Block[] = []
  let bytes = 0
  try {
    for await (const frame of stream.frames(maxBytes + RESPONSE_OVERHEAD_BYTES)) {
      const answer = decoding(() => PullAnswer.decode(frame))
      if (answer.refused !== '')
        throw new GossipError('GOSSIP_REFUSED', `peer rejected the request: ${answer.refused.slice(0, 200)}`, {
          isNotStored: answer.refused === NOT_STORED,
        })
      if (answer.part.length > 0) {
        if (blocks.length > 0) break
        // Otherwise a neighbor could stretch a block over millions of requests.
        if (answer.part.length < Math.min(MIN_PULL_BYTES, maxBytes, answer.total - offset))
          throw new GossipError('GOSSIP_BAD_MESSAGE', `a chunk of block ${from} has only ${answer.part.length} bytes`, { from })
        return { kind: 'part', bytes: answer.part, total: answer.total }
      }
      bytes += frame.length
      if (blocks.length >= count || bytes > maxBytes + RESPONSE_OVERHEAD_BYTES)
        throw new GossipError('GOSSIP_BAD_MESSAGE', 'the response is longer than requested', { from, count })
      blocks.push(readBlock(answer.block, from + blocks.length))
    }
  } catch (error) {
    // Keep what arrived over a slow link, because a retry would get no further.
    if (blocks.length === 0 || (error instanceof GossipError && error.code !== 'GOSSIP_STREAM_BROKEN')) throw error
    return { kind: 'blocks', blocks, broken: true }
  } finally {
    stream.abort()
  }
  return { kind: 'blocks', blocks }
}

/** Reassembles a large block from its chunks. */
export class BlockAssembler {
  private readonly chunks: Uint8Array[] = []
  private readonly number: number
  private readonly maxBlockBytes: number
  private total: number | undefined
  received = 0

  constructor(number: number, maxBlockBytes: number) {
    this.number = number
    this.maxBlockBytes = maxBlockBytes
  }

  /**
   * Returns the block once its last chunk has been added.
   *
   * @throws GossipError GOSSIP_BAD_MESSAGE
   */
  add(bytes: Uint8Array, total: number): Block | undefined {
    this.total ??= total
    this.received += bytes.length
    if (total !== this.total || total > this.maxBlockBytes || this.received > total || bytes.length === 0)
      throw new GossipError('GOSSIP_BAD_MESSAGE', 'the chunks of a block are inconsistent', { total, received: this.received })
    // The copy lets the rest of the frame be collected.
    this.chunks.push(new Uint8Array(bytes))
    if (this.received < total) return undefined
    return readBlock(Buffer.concat(this.chunks), this.number)
  }
}

export interface PullServerDeps {
  /** Returns whether a peer may read the blocks of a channel. */
  readonly mayRead: (peer: string, channel: string) => boolean
  /** Returns the MSP ID of a peer that may read. */
  readonly mspOf: (peer: string) => string
  readonly block: (channel: string, number: number) => Promise<Block | undefined>
  /** The maximum size of a response. */
  readonly maxBytes: number
  /** The maximum number of concurrent responses, which organizations share, and per peer. */
  readonly most: number
  readonly maxConcurrentPerPeer: number
  readonly clock: Clock
  /** The time limit of a response, in milliseconds, so that a peer that does not read cannot block others. */
  readonly timeout: number
  /** Called with the number of block bytes sent. */
  readonly sent: (bytes: number) => void
}

/** Serves blocks to neighbors one window at a time, which bounds the memory that a slow reader can hold. */
export class PullServer {
  private readonly deps: PullServerDeps
  private readonly slots: FairPool
  private readonly servingPeers = new Map<string, number>()

  constructor(deps: PullServerDeps) {
    this.deps = deps
    this.slots = new FairPool(deps.most)
  }

  /** Serves the request on a stream that a neighbor opened. */
  async serve(peer: string, stream: FrameStream): Promise<void> {
    const { clock, timeout, mayRead } = this.deps
    const timer = clock.setTimer(timeout, () => stream.abort())
    try {
      for await (const frame of stream.frames(MAX_REQUEST_BYTES)) {
        const request = PullRequest.decode(frame)
        if (!mayRead(peer, request.channel)) await refuse(stream, 'no such channel')
        else if (this.isBusy(peer)) await refuse(stream, 'busy')
        else await this.answer(peer, stream, request)
        stream.end()
        return
      }
    } catch {
      stream.abort()
    } finally {
      timer.cancel()
    }
  }

  private isBusy(peer: string): boolean {
    return !this.slots.admits(this.tenantOf(peer)) || (this.servingPeers.get(peer) ?? 0) >= this.deps.maxConcurrentPerPeer
  }

  /** The peers of one organization are not told apart here, because each has a limit of its own. */
  private tenantOf(peer: string): Tenant {
    return { mspId: this.deps.mspOf(peer), id: '' }
  }

  private count(peer: string, delta: number): void {
    const serving = (this.servingPeers.get(peer) ?? 0) + delta
    if (serving > 0) this.servingPeers.set(peer, serving)
    else this.servingPeers.delete(peer)
  }

  private async answer(peer: string, stream: FrameStream, request: PullRequest): Promise<void> {
    const { channel, from, count, maxBytes, offset } = request
    const slot = this.slots.add(this.tenantOf(peer), 1)
    this.count(peer, 1)
    try {
      const most = Math.min(maxBytes, this.deps.maxBytes)
      let sent = 0
      let frames: Uint8Array[] = []
      let batchBytes = 0
      for (let i = 0; i < count && typeof from === 'number'; i++) {
        // A block must have the same bytes before and after its commit, which can happen between two of its chunks.
        const block = (await this.deps.block(channel, from + i))?.withMetadata(CLEARED_PEER_METADATA)
        if (block === undefined) break
        const [front, metadata] = block.encodedParts()
        const total = front.length + metadata.length
        if (i === 0 && (total > most || offset > 0)) {
          if (offset >= total) return await refuse(stream, 'no such part')
          const rest = [front.subarray(offset), metadata.subarray(Math.max(0, offset - front.length))]
          const part = Buffer.concat(rest, Math.min(most, total - offset))
          this.deps.sent(part.length)
          return await stream.send(PullAnswer.encode({ part, total }))
        }
        if (sent + total > most) break
        const bytes = block.encode()
        sent += bytes.length
        if (batchBytes > 0 && batchBytes + bytes.length > SEND_BATCH_BYTES) {
          await stream.send(...frames)
          frames = []
          batchBytes = 0
        }
        frames.push(PullAnswer.encode({ block: bytes }))
        batchBytes += bytes.length + FRAME_OVERHEAD_BYTES
      }
      if (frames.length > 0) await stream.send(...frames)
      this.deps.sent(sent)
      if (sent === 0) await refuse(stream, NOT_STORED)
    } finally {
      slot.release()
      this.count(peer, -1)
    }
  }
}

function refuse(stream: FrameStream, refused: string): Promise<void> {
  return stream.send(PullAnswer.encode({ refused }))
}

/** @throws GossipError GOSSIP_BAD_MESSAGE unless the bytes are a block with this number */
function readBlock(bytes: Uint8Array, number: number): Block {
  const block = decoding(() => decodeBlock(bytes))
  if (block.number !== number) throw new GossipError('GOSSIP_BAD_MESSAGE', `block ${block.number} was not requested`, { number })
  return withoutPadding(block.withMetadata(CLEARED_PEER_METADATA), bytes)
}

function decoding<T>(decode: () => T): T {
  try {
    return decode()
  } catch (cause) {
    throw new GossipError('GOSSIP_BAD_MESSAGE', 'cannot decode a pull response', {}, { cause })
  }
}
