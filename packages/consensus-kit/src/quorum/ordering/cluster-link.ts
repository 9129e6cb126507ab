import { findConsenter } from '@heddle/api/internal/channel/consenters'
import { MAX_CONFIG_SIZE_FACTOR } from '@heddle/api/internal/ordering/limits'
import type { ChannelHost } from '@heddle/api/ordering-service'
import type { Logger } from '@heddle/api/utilities'
import type { AtHeight, Envelopes } from '../agreement/types.ts'
import { ENVELOPE_OVERHEAD_BYTES, MAX_HEIGHTS_AHEAD, OVERHEAD_SIGNATURES_PER_CONSENTER } from '../limits.ts'
import type { Replica } from '../replica/replica.ts'
import { type Codec, type Heartbeat, isForward, isHeartbeat, type WireMessage } from '../replica/wire.ts'
import type { BftMetrics } from './bft-metrics.ts'
import { Inbox, type Received } from './inbox.ts'

export interface ClusterLinkDeps {
  readonly host: ChannelHost
  readonly codec: Codec<AtHeight, AtHeight>
  readonly logger: Logger
  readonly metrics: BftMetrics
  readonly replica: () => Replica | undefined
  readonly claimed: (node: string, height: number) => void
  /** Handles an envelope that a consenter forwarded, and resolves with the reason if it was dropped. */
  readonly admit: (from: number, envelope: Uint8Array, sequence: number) => Promise<string | undefined>
}

/** Sends the channel's messages, and filters, bounds and routes those that arrive. */
export class ClusterLink {
  private readonly deps: ClusterLinkDeps
  /** By consenter id. */
  private readonly inboxes = new Map<number, Inbox>()

  constructor(deps: ClusterLinkDeps) {
    this.deps = deps
  }

  /** The messages that wait for verification or for their height. */
  get buffered(): { readonly messages: number; readonly bytes: number } {
    const inboxes = [...this.inboxes.values()]
    return {
      messages: inboxes.reduce((sum, { count }) => sum + count, 0),
      bytes: inboxes.reduce((sum, { bytes }) => sum + bytes, 0),
    }
  }

  /** Sends a message to one consenter, or to all others. */
  send(message: WireMessage<AtHeight>, to?: number, sequence = this.deps.host.config.sequence): void {
    const { host } = this.deps
    const consenters = host.config.consenters.filter(({ id }) => (to ?? id) === id)
    this.sendTo(
      consenters.map((each) => host.nodeOf(each)),
      message,
      sequence,
    )
  }

  /** Sends envelopes to one consenter or to all others, in messages no larger than a proposal. */
  forward(envelopes: Envelopes, to?: number): void {
    const { host, metrics } = this.deps
    if (envelopes.length === 0) return
    metrics.forwarded.add(envelopes.length)
    const cutter = host.cutter<Uint8Array>()
    for (const batch of [...envelopes.flatMap((each) => cutter.ordered(each, each.length)), cutter.cut()]) {
      if (batch.length > 0) this.send({ type: 'forward', envelopes: batch }, to)
    }
  }

  /** @param toAllOrderers includes those that are not consenters, because this node's configuration may be outdated */
  sendHeartbeat(toAllOrderers: boolean): void {
    const { host } = this.deps
    const consenters = host.config.consenters.map((each) => host.nodeOf(each))
    this.sendTo(toAllOrderers ? new Set([...consenters, ...host.members]) : consenters, this.heartbeat())
  }

  receive(from: string, bytes: Uint8Array, identity: Uint8Array): void {
    this.count(this.dispatch(from, bytes, identity))
  }

  /** Offers the early messages whose height is open now. */
  resume(): void {
    for (const inbox of this.inboxes.values()) {
      for (const received of inbox.takeUpTo(this.openHeight)) this.count(this.offer(received))
    }
  }

  private get openHeight(): number {
    return this.deps.replica()?.state.height ?? this.deps.host.tip.number + 1
  }

  private get maxMessageBytes(): number {
    const { config, maxSignatureBytes } = this.deps.host
    const { batchSize, consenters } = config
    const quotes = consenters.length * OVERHEAD_SIGNATURES_PER_CONSENTER * maxSignatureBytes
    const overhead = batchSize.maxMessageCount * ENVELOPE_OVERHEAD_BYTES + quotes
    return Math.max(batchSize.absoluteMaxBytes, batchSize.preferredMaxBytes) + overhead
  }

  private heartbeat(): Heartbeat {
    const { tip, load } = this.deps.host
    return { type: 'heartbeat', height: tip.number + 1 - load.blocks }
  }

  private sendTo(
    nodes: Iterable<string | undefined>,
    message: WireMessage<AtHeight>,
    sequence = this.deps.host.config.sequence,
  ): void {
    const { host, codec, logger } = this.deps
    // Votes and heartbeats must not wait behind megabytes of envelopes.
    const hasBatch = codec.envelopesOf(message).length > 0
    let bytes: Uint8Array | undefined
    for (const node of nodes) {
      if (node === undefined) this.count('no-address')
      if (node === undefined || node === host.node) continue
      bytes ??= codec.encodeMessage({ genesisHash: host.genesisHash, sequence }, message)
      try {
        host.send(node, bytes, !hasBatch)
      } catch (err) {
        this.count('not-sent')
        logger.warn({ err, to: node }, 'failed to send a message')
      }
    }
  }

  private dispatch(node: string, bytes: Uint8Array, identity: Uint8Array): string | undefined {
    const { host, codec, claimed, admit } = this.deps
    // A config transaction may exceed absoluteMaxBytes.
    const allowance = (MAX_CONFIG_SIZE_FACTOR - 1) * host.config.batchSize.absoluteMaxBytes
    if (bytes.length > this.maxMessageBytes + allowance) return 'oversized'
    const decoded = codec.decodeMessage(host.genesisHash, bytes, host.config.batchSize.maxMessageCount, host.maxSignatureBytes)
    if (typeof decoded === 'string') return decoded
    const { sequence, message } = decoded
    const sender = findConsenter(host.config, identity)
    const replica = this.deps.replica()
    if (sender !== undefined) replica?.heard(sender.id)
    if (isHeartbeat(message)) {
      claimed(node, message.height)
      // Only consenters get heartbeats unasked. Of two nodes, at most one is ahead, so replies cannot loop.
      if (sender === undefined && message.height < this.heartbeat().height) this.sendTo([node], this.heartbeat())
      return undefined
    }
    if (!isForward(message)) return this.offer({ identity, sequence, message, size: bytes.length })
    if (sender === undefined) return 'not-consenter'
    if (replica === undefined) return 'not-voting'
    for (const envelope of message.envelopes) void admit(sender.id, envelope, sequence).then((dropped) => this.count(dropped))
    return undefined
  }

  private offer(received: Received): string | undefined {
    const { host, logger } = this.deps
    const { sequence, message } = received
    const replica = this.deps.replica()
    const from = findConsenter(host.config, received.identity)?.id
    if (from === undefined) return 'not-consenter'
    if (from === replica?.self) return 'own-key'
    if (message.height <= host.tip.number) return 'late'
    // A later height may follow a config block that this node does not have yet.
    const isEarly = message.height > this.openHeight
    if (isEarly ? sequence < host.config.sequence : sequence !== host.config.sequence) return 'wrong-config'
    if (message.height > this.openHeight + MAX_HEIGHTS_AHEAD) return 'far-future'
    const dropped = isEarly ? undefined : replica === undefined ? 'not-voting' : replica.screen(from, message)
    if (dropped !== undefined) return dropped
    const inbox = this.inboxes.get(from) ?? new Inbox()
    this.inboxes.set(from, inbox)
    while (!inbox.hasRoom(received, this.maxMessageBytes)) {
      if (!inbox.evict()) return 'overflow'
      this.count('overflow')
    }
    if (isEarly) {
      inbox.defer(received)
      return undefined
    }
    inbox.acquire(received)
    void replica!
      .receive(from, message)
      .catch((err: unknown) => {
        logger.debug({ err, consenter: from }, 'failed to verify a message')
        return 'unverified'
      })
      .then((reason) => {
        inbox.release(received)
        this.count(reason)
      })
    return undefined
  }

  private count(dropped: string | undefined): void {
    if (dropped !== undefined) this.deps.metrics.dropped(dropped)
  }
}
