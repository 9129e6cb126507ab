import type { Logger } from '@heddle/api/utilities'
import type { ChannelHost, PipelineMessage } from '@heddle/consensus-kit'
import type { Message } from '../core/types.ts'
import { MAX_MESSAGE_BYTES } from '../limits.ts'
import { type ConsenterSet, consenterWith, EXCLUDED, type RaftMember } from '../membership/consenters.ts'
import { MemberNames } from '../membership/member-names.ts'
import type { ChannelOptions } from '../membership/metadata-rules.ts'
import {
  type ConsensusMessage,
  decodeMessage,
  encodeMessage,
  type Relay,
  type Relayed,
  type WireMessage,
} from '../messages/message.ts'
import { Detours } from './detours.ts'
import type { RaftMetrics } from './raft-metrics.ts'

/** The authenticated origin of a message. */
export interface ClusterSender {
  /** The node to which a response goes. */
  readonly name: string
  /** Undefined if the sender is not in the configuration. */
  readonly consenter: RaftMember | undefined
}

export interface ClusterLinkDeps {
  readonly host: ChannelHost
  readonly logger: Logger
  readonly metrics: RaftMetrics
  readonly options: ChannelOptions
  readonly consenters: ConsenterSet
  readonly ownId: () => number
  /** Handles a message, and returns the reason if it was dropped. */
  readonly handle: (sender: ClusterSender, message: Exclude<WireMessage, Relay | Relayed>) => string | undefined
}

/** Exchanges the channel's messages with other orderers: it encodes them, identifies their senders, and routes around broken links. */
export class ClusterLink {
  readonly names: MemberNames
  private readonly deps: ClusterLinkDeps
  private readonly detours: Detours
  /** The consenters whose broken link has been logged. */
  private readonly reported = new Set<number>()
  /** The commit index of the last append to each consenter. */
  private readonly sentCommit = new Map<number, number>()
  private set: ConsenterSet

  constructor(deps: ClusterLinkDeps) {
    this.deps = deps
    this.set = deps.consenters
    this.names = new MemberNames(deps.host, deps.consenters)
    this.detours = new Detours(deps.options, () => this.set.ids.ids.filter((id) => id !== EXCLUDED && id !== deps.ownId()))
  }

  /** Switches to other consenters. */
  update(set: ConsenterSet): void {
    this.set = set
    this.names.update(set)
    this.detours.prune()
    this.reported.clear()
    this.sentCommit.clear()
  }

  /** Sends a message to a consenter, through another one if the direct link is broken. */
  send(member: number, message: ConsensusMessage): void {
    const { via, probe } = this.detours.route(member, this.now)
    if (probe) this.sendDirect(member, { kind: 'height-request' })
    if (isUrgent(message)) {
      if (via !== undefined) this.sendDirect(via, { kind: 'relay', to: member, message })
      // The relay may be the one that is unreachable, and small messages are cheap to send twice.
      this.sendDirect(member, message)
      return
    }
    const hop = this.nextHop(member)
    if (message.kind === 'raft' && this.isRepetition(member, message.message) && this.backlog(hop) > 0) return
    this.sendDirect(hop, hop === member ? message : { kind: 'relay', to: member, message })
  }

  /** Sends a message of the host. Heights go directly, because they also test the link and concern nodes that are not consenters. */
  sendForHost(name: string, message: PipelineMessage): void {
    if (message.kind === 'height' || message.kind === 'height-request') {
      this.sendTo(name, message)
      return
    }
    const member = this.idOf(name)
    if (member === undefined) this.deps.metrics.dropped('no-address')
    else this.send(member, message)
  }

  /** Returns the backlog on the first link of the route to an orderer. That of a broken link never moves. */
  backlogForHost(name: string): number {
    const member = this.idOf(name)
    return member === undefined ? 0 : this.backlog(this.nextHop(member))
  }

  sendDirect(member: number, message: WireMessage): void {
    const name = this.names.nameOf(member)
    if (name === undefined) this.deps.metrics.dropped('no-address')
    else this.sendTo(name, message)
  }

  sendTo(name: string, message: WireMessage): void {
    const { host, metrics, logger } = this.deps
    try {
      host.send(name, encodeMessage(host.genesisHash, message), isUrgent(message))
    } catch (err) {
      metrics.dropped('not-sent')
      logger.warn({ err, to: name }, 'failed to send a message')
    }
  }

  receive(name: string, bytes: Uint8Array, identity: Uint8Array): void {
    const message = decodeMessage(this.deps.host.genesisHash, bytes, MAX_MESSAGE_BYTES)
    const dropped = typeof message === 'string' ? message : this.dispatch(name, identity, message)
    if (dropped !== undefined) this.deps.metrics.dropped(dropped)
  }

  private get now(): number {
    return this.deps.host.environment.clock.monotonic()
  }

  private idOf(name: string): number | undefined {
    return this.set.ids.ids.find((id) => id !== EXCLUDED && this.names.nameOf(id) === name)
  }

  private nextHop(member: number): number {
    return this.detours.bulkRelay(member, this.now, () => this.backlog(member) > 0) ?? member
  }

  private backlog(member: number): number {
    const name = this.names.nameOf(member)
    return name === undefined ? 0 : this.deps.host.backlog(name)
  }

  /** Whether a message is an append without news. The core sends one after each heartbeat, to find out whether others were lost. */
  private isRepetition(member: number, { type, entries, commit }: Message): boolean {
    if (type !== 'append') return false
    const previous = this.sentCommit.get(member)
    this.sentCommit.set(member, commit)
    return entries.length === 0 && commit === previous
  }

  private dispatch(name: string, identity: Uint8Array, message: WireMessage): string | undefined {
    this.names.recordIdentity(name, identity)
    const consenter = consenterWith(this.set, identity)
    const id = consenter?.id ?? EXCLUDED
    if (id !== EXCLUDED) this.detours.heard(id, this.now)
    if (id !== EXCLUDED && message.kind === 'height') this.confirm(id)
    if (message.kind !== 'relay' && message.kind !== 'relayed') return this.deps.handle({ name, consenter }, message)
    if (id === EXCLUDED) return 'wrong-sender'
    if (message.kind === 'relayed') return this.handleRelayed(id, message)
    if (this.other(message.to) === undefined) return 'wrong-receiver'
    this.sendDirect(message.to, { kind: 'relayed', from: id, message: message.message })
    return undefined
  }

  /** The relay vouches for the origin. That adds no trust: in Raft, any consenter may become the leader. */
  private handleRelayed(via: number, { from, message }: Relayed): string | undefined {
    const consenter = this.other(from)
    const name = this.names.nameOf(from)
    if (consenter === undefined || name === undefined || from === via) return 'wrong-sender'
    if (this.detours.relayed(from, via, this.now) && !this.reported.has(from)) {
      this.reported.add(from)
      this.deps.logger.warn(
        { orderer: name, via: this.names.nameOf(via) },
        'the link to an orderer is broken; relaying through another',
      )
    }
    return this.deps.handle({ name, consenter }, message)
  }

  private confirm(id: number): void {
    this.detours.confirmed(id, this.now)
    if (this.reported.delete(id)) this.deps.logger.info({ orderer: this.names.nameOf(id) }, 'the link to an orderer works again')
  }

  private other(id: number): RaftMember | undefined {
    return id === EXCLUDED || id === this.deps.ownId() ? undefined : this.set.consenters.find((each) => each.id === id)
  }
}

/** Messages without envelopes are urgent: heartbeats queued behind a large envelope would trigger an election. */
function isUrgent(message: WireMessage): boolean {
  if (message.kind === 'relay' || message.kind === 'relayed') return isUrgent(message.message)
  if (message.kind !== 'raft') return message.kind !== 'forward'
  return message.message.type !== 'append' && message.message.type !== 'snapshot'
}
