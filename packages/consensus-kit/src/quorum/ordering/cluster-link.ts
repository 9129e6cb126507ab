import { findConsenter } from '@heddle/api/internal/channel/consenters'
import type { ChannelHost } from '@heddle/api/ordering-service'
import type { Logger } from '@heddle/api/utilities'
import type { PoolEntry } from '../envelopes/envelope-pool.ts'
import type { Audience } from '../envelopes/pool-monitor.ts'
import { decodeMessage, type EnvelopeMessage, encodeMessage, type HeightMessage, type QuorumMessage } from '../format/messages.ts'
import { CONFIG_PARTS, ID_BYTES } from '../format/values.ts'
import {
  MAX_HEIGHTS_AHEAD,
  MAX_IDS_PER_MESSAGE,
  MAX_PIECE_BYTES,
  NEIGHBORS,
  OVERHEAD_SIGNATURES_PER_CONSENTER,
} from '../limits.ts'
import type { Replica } from '../replica/replica.ts'
import type { BftMetrics } from './bft-metrics.ts'
import { Inbox, type Received } from './inbox.ts'

export interface ClusterLinkDeps {
  readonly host: ChannelHost
  readonly logger: Logger
  readonly metrics: BftMetrics
  readonly replica: () => Replica | undefined
  readonly claimed: (node: string, height: number) => void
  readonly exchange: (from: number, message: EnvelopeMessage) => void
}

/** Sends the channel's messages, and filters, bounds and routes those that arrive. */
export class ClusterLink {
  private readonly deps: ClusterLinkDeps
  /** By consenter id. */
  private readonly inboxes = new Map<number, Inbox>()
  /** The bytes of all messages that were not urgent, by node. */
  private readonly bulkBytes = new Map<string, number>()
  /** What was open when the early messages were last looked at. */
  private lastOpen = ''
  private roster: { readonly sequence: number; readonly nodes: ReadonlyMap<number, string | undefined> } | undefined
  /** The nodes that get the next heartbeats. */
  private heartbeatQueue: (string | undefined)[] = []
  private heartbeatsPerTick = 0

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
  send(message: QuorumMessage, to?: number, sequence = this.deps.host.config.sequence): void {
    this.sendTo(to === undefined ? this.nodes.values() : [this.nodes.get(to)], message, sequence)
  }

  /** Tells other consenters which envelopes this one has. */
  announce(entries: readonly PoolEntry[], audience: Audience, leader: number | undefined): void {
    const { host } = this.deps
    if (entries.length === 0) return
    const chosen = audience === 'near' ? [...this.others.slice(0, NEIGHBORS), this.nodes.get(leader!)] : this.nodes.values()
    const nodes = [...new Set(chosen)].filter((node) => node !== undefined)
    const receivers = nodes.filter((node) => audience !== 'idle' || host.backlog(node) < MAX_PIECE_BYTES)
    for (const [isOwn, some] of Map.groupBy(entries, ({ waiters }) => waiters.length > 0))
      for (let at = 0; at < some.length; at += MAX_IDS_PER_MESSAGE)
        this.sendTo(receivers, { type: 'have', isOwn, ids: some.slice(at, at + MAX_IDS_PER_MESSAGE).map(({ id }) => id) })
  }

  /** Returns how many bytes of bulk data were sent to a consenter in all, and how many of those are still on their way. */
  progress(to: number): { readonly sent: number; readonly backlog: number } {
    const { host } = this.deps
    const node = this.nodes.get(to)
    return node === undefined ? { sent: 0, backlog: 0 } : { sent: this.bulkBytes.get(node) ?? 0, backlog: host.backlog(node) }
  }

  /**
   * Sends the heartbeats of one tick. In a large committee, the receivers take turns.
   *
   * @param ticks within which each receiver gets one
   * @param toAllOrderers includes those that are not consenters, because this node's configuration may be outdated
   */
  sendHeartbeats(ticks: number, toAllOrderers: boolean): void {
    if (this.heartbeatQueue.length === 0) {
      this.roster = undefined
      const consenters = [...this.nodes.values()]
      this.heartbeatQueue = toAllOrderers ? [...new Set([...consenters, ...this.deps.host.members])] : consenters
      this.heartbeatsPerTick = Math.max(NEIGHBORS + 1, Math.ceil(this.heartbeatQueue.length / ticks))
    }
    this.sendTo(this.heartbeatQueue.splice(0, this.heartbeatsPerTick), this.heartbeat())
  }

  receive(from: string, bytes: Uint8Array, identity: Uint8Array): void {
    this.count(this.dispatch(from, bytes, identity))
  }

  /** Offers the early messages whose height is open now. */
  resume(): void {
    const { host, replica } = this.deps
    const latest = replica()?.core.latest
    const open = `${host.tip.number} ${latest?.number} ${latest?.finality.lastOpen}`
    if (open === this.lastOpen) return
    this.lastOpen = open
    for (const inbox of this.inboxes.values())
      for (const received of inbox.takeDue((message) => this.timingOf(message) === 'early')) this.count(this.offer(received))
  }

  /** The nodes of the consenters, by id. Finding one takes a search of all, so they are looked up only once for each turn of heartbeats. */
  private get nodes(): ReadonlyMap<number, string | undefined> {
    const { host } = this.deps
    const { sequence, consenters } = host.config
    if (this.roster?.sequence !== sequence)
      this.roster = { sequence, nodes: new Map(consenters.map((each) => [each.id, host.nodeOf(each)])) }
    return this.roster.nodes
  }

  /** The nodes of the other consenters, beginning after this one. */
  private get others(): (string | undefined)[] {
    const nodes = [...this.nodes.values()]
    const at = nodes.indexOf(this.deps.host.node)
    return [...nodes.slice(at + 1), ...nodes.slice(0, Math.max(at, 0))]
  }

  private timingOf(message: HeightMessage): 'late' | 'early' | undefined {
    const { host, replica } = this.deps
    const core = replica()?.core
    if (core !== undefined) return core.timingOf(message)
    if (message.height <= host.tip.number) return 'late'
    return message.height > host.tip.number + 1 ? 'early' : undefined
  }

  /** The size of the largest proposal, or of the largest answer with pieces and their ids. */
  private get maxMessageBytes(): number {
    const { config, maxSignatureBytes } = this.deps.host
    const quotes = config.consenters.length * OVERHEAD_SIGNATURES_PER_CONSENTER * maxSignatureBytes
    return Math.max(config.batchSize.maxMessageCount * ID_BYTES + quotes, 2 * MAX_PIECE_BYTES)
  }

  private heartbeat(): QuorumMessage & { readonly type: 'heartbeat' } {
    const { tip, load } = this.deps.host
    return { type: 'heartbeat', height: tip.number + 1 - load.blocks }
  }

  private sendTo(nodes: Iterable<string | undefined>, message: QuorumMessage, sequence = this.deps.host.config.sequence): void {
    const { host, logger, metrics } = this.deps
    // Votes and heartbeats must not wait behind the envelopes.
    const isBulk = message.type === 'pieces' || message.type === 'have'
    if (message.type === 'pieces')
      metrics.forwarded.add(message.pieces.filter(({ offset, bytes }) => offset === 0 && bytes.length > 0).length)
    let bytes: Uint8Array | undefined
    for (const node of nodes) {
      if (node === undefined) this.count('no-address')
      if (node === undefined || node === host.node) continue
      bytes ??= encodeMessage({ genesisHash: host.genesisHash, sequence }, message)
      if (isBulk) this.bulkBytes.set(node, (this.bulkBytes.get(node) ?? 0) + bytes.length)
      try {
        host.send(node, bytes, !isBulk)
      } catch (err) {
        this.count('not-sent')
        logger.warn({ err, to: node }, 'failed to send a message')
      }
    }
  }

  private dispatch(node: string, bytes: Uint8Array, identity: Uint8Array): string | undefined {
    const { host, claimed, exchange } = this.deps
    if (bytes.length > this.maxMessageBytes) return 'oversized'
    const maxIds = Math.max(CONFIG_PARTS, host.config.batchSize.maxMessageCount)
    const decoded = decodeMessage(host.genesisHash, bytes, maxIds, host.maxSignatureBytes)
    if (typeof decoded === 'string') return decoded
    const { sequence, message } = decoded
    const sender = findConsenter(host.config, identity)?.id
    const replica = this.deps.replica()
    // Other messages may arrive after a `leave` that has overtaken them.
    if (sender !== undefined && (message.type === 'heartbeat' || replica?.core.isReachable(sender))) replica?.core.heard(sender)
    if (message.type === 'heartbeat') {
      claimed(node, message.height)
      // Only consenters get heartbeats unasked. Of two nodes, at most one is ahead, so replies cannot loop.
      if (sender === undefined && message.height < this.heartbeat().height) this.sendTo([node], this.heartbeat())
      return undefined
    }
    if ('height' in message) return this.offer({ identity, sequence, message, size: bytes.length })
    if (sender === undefined) return 'not-consenter'
    if (replica === undefined) return 'not-voting'
    if (sender === replica.self) return 'own-key'
    if (message.type === 'leave') replica.core.left(sender)
    else if (message.type === 'abstain') replica.core.abstains(sender, message.floor)
    else exchange(sender, message)
    return undefined
  }

  private offer(received: Received): string | undefined {
    const { host, logger } = this.deps
    const { sequence, message } = received
    const replica = this.deps.replica()
    const from = findConsenter(host.config, received.identity)?.id
    if (from === undefined) return 'not-consenter'
    if (from === replica?.self) return 'own-key'
    const timing = this.timingOf(message)
    if (timing === 'late') return timing
    // A later height may follow a config block that this node does not have yet.
    const isEarly = timing === 'early'
    if (isEarly ? sequence < host.config.sequence : sequence !== host.config.sequence) return 'wrong-config'
    if (message.height > (replica?.core.latest.finality.lastOpen ?? host.tip.number + 1) + MAX_HEIGHTS_AHEAD) return 'far-future'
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
