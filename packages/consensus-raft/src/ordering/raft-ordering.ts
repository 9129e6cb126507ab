import type { Block } from '@heddle/core/model'
import type {
  ChannelHost,
  ConfigSubmission,
  Logger,
  OrderError,
  Ordered,
  OrderingConfig,
  OrderingService,
  Recovery,
  Submission,
  Tip,
} from '@heddle/core/plugin'
import type { RaftCore } from '../core/raft-core.ts'
import type { RoleState } from '../core/types.ts'
import { type LogExtent, openReplica } from '../driver/open-replica.ts'
import { Timers } from '../driver/timers.ts'
import { HEIGHT_POLL_HEARTBEATS, LEADERLESS_TIMEOUTS } from '../limits.ts'
import type { StoredLog, WriteAheadLog } from '../log/write-ahead-log.ts'
import {
  type Consenter,
  type ConsenterSet,
  consenterSet,
  consenterWith,
  EXCLUDED,
  initialConsenterIds,
  metadataOf,
  readBlockMetadata,
} from '../membership/consenters.ts'
import { type ChannelOptions, channelOptions } from '../membership/metadata-rules.ts'
import type { ResolvedRaftOptions } from '../options.ts'
import { haltIfDiverged, isExcludedOnPeers } from '../recovery/exclusion.ts'
import { LogRecovery } from '../recovery/log-recovery.ts'
import { BlockFollower } from './block-follower.ts'
import { ClusterLink } from './cluster-link.ts'
import { EnvelopeRouter } from './envelope-router.ts'
import { RaftError } from './errors.ts'
import { MessageDispatcher } from './message-dispatcher.ts'
import { RaftMetrics } from './raft-metrics.ts'
import { RunningConsenter } from './running-consenter.ts'
import { decodeSnapshotData, type SnapshotData } from './snapshot-data.ts'
import { unavailable } from './submissions.ts'

const NO_LEADER: RoleState = { role: 'follower', term: 0, leader: 0 }

type RetirementReason = 'lost-log' | 'disowned' | 'excluded'

/** Dependencies of {@link RaftOrdering}. All channels of a node share the log. */
export interface RaftOrderingDeps {
  readonly host: ChannelHost
  readonly log: () => WriteAheadLog
  readonly options: ResolvedRaftOptions
}

/** Orders one channel on one node: as a consenter if the configuration lists the node, otherwise as a chain follower. */
export class RaftOrdering implements OrderingService {
  readonly failed: Promise<never>
  private readonly host: ChannelHost
  private readonly deps: RaftOrderingDeps
  private readonly logger: Logger
  private readonly failure = Promise.withResolvers<never>()
  private readonly timers: Timers
  private readonly metrics: RaftMetrics
  private readonly router: EnvelopeRouter
  private readonly follower: BlockFollower
  private readonly link: ClusterLink
  private readonly stopping = new AbortController()
  private consenters: ConsenterSet
  private options: ChannelOptions
  private stored: StoredLog | undefined
  /** The block at which the stored log starts. */
  private logStart: SnapshotData | undefined
  private recovery: LogRecovery | undefined
  /** The recovery or the check for an exclusion, whichever the start began. */
  private startup: Promise<void> | undefined
  /** The id under which this node last participated. */
  private lastId = 0
  /** The configuration from which `consenters` and `options` were read. */
  private config: OrderingConfig
  private running: RunningConsenter | undefined
  private role: RoleState = NO_LEADER
  /** Why this node does not participate although it is configured, and under which id. */
  private silent: { readonly reason: RetirementReason; readonly id: number } | undefined
  private joining: Promise<void> | undefined
  private state: 'new' | 'serving' | 'leaving' | 'stopped' = 'new'

  constructor(deps: RaftOrderingDeps) {
    const { host, options } = deps
    const { environment } = host
    this.deps = deps
    this.host = host
    this.failed = this.failure.promise
    this.failed.catch(() => {})
    this.logger = environment.logger.child({ subsystem: 'raft', channel: host.channel })
    this.timers = new Timers(environment.clock)
    this.metrics = new RaftMetrics(environment, host.channel)
    this.config = host.config
    this.consenters = this.readConsenters()
    this.options = channelOptions(metadataOf(host.config))
    this.link = new ClusterLink({
      host,
      logger: this.logger,
      metrics: this.metrics,
      options: this.options,
      consenters: this.consenters,
      ownId: () => this.ownId,
      handle: (sender, message) => dispatcher.handle(sender, message),
    })
    this.router = new EnvelopeRouter({
      host,
      options,
      timers: this.timers,
      heartbeat: this.options.heartbeat,
      maxInflightBlocks: () => this.options.maxInflightBlocks,
      send: (member, message) => this.link.send(member, message),
      propose: (batch) => {
        const proposed = this.running?.duties.propose(batch) ?? { reason: 'not-leader' }
        if ('index' in proposed) this.metrics.proposed(proposed.index, environment.clock.monotonic())
        return proposed
      },
      admitConfig: (config) => this.running?.duties.admitConfig(config) ?? 'later',
    })
    this.follower = new BlockFollower({
      host,
      timers: this.timers,
      requestHeight: (member) => this.link.sendTo(member, { kind: 'height-request' }),
      interval: HEIGHT_POLL_HEARTBEATS * this.options.heartbeat,
    })
    const dispatcher: MessageDispatcher = new MessageDispatcher({
      host,
      link: this.link,
      router: this.router,
      follower: this.follower,
      consenters: () => this.consenters,
      running: () => this.running,
      recovery: () => this.recovery,
      onExcluded: (survivor, nextId) => this.handleExcluded(survivor, nextId),
    })
  }

  async start(): Promise<void> {
    const { channel, genesisNumber, genesisHash } = this.host
    const log = this.deps.log()
    // A channel that has migrated back to Raft starts a new log. The earlier one ended at a handover block, which the chain has.
    if (genesisNumber > 0 && log.isForeign(channel, genesisHash)) await log.remove(channel)
    if (this.state !== 'new') return
    this.useLog(log.stored(channel, genesisHash))
    this.state = 'serving'
    const { recovery } = this.host
    this.startup = (recovery === undefined ? this.checkExclusion() : this.recover(recovery)).catch((error) => this.fail(error))
    await this.join()
  }

  async stop(): Promise<void> {
    if (this.state === 'leaving' || this.state === 'stopped') return
    this.state = 'leaving'
    if (this.role.role === 'leader') await this.running?.transferLeadership()
    this.state = 'stopped'
    this.shutDown()
    await this.joining
    await this.follower.stop()
    await this.startup
  }

  submit(submission: Submission, signal?: AbortSignal): Promise<Ordered> {
    return this.enqueue(submission, false, signal)
  }

  configure(submission: ConfigSubmission, signal?: AbortSignal): Promise<Ordered> {
    return this.enqueue(submission, true, signal)
  }

  receive(from: string, bytes: Uint8Array, identity: Uint8Array): void {
    if (this.state === 'serving' || this.state === 'leaving') this.link.receive(from, bytes, identity)
  }

  adopted(tip: Tip, block: Block, durable: Promise<void>): void {
    const metadata = readBlockMetadata(tip)
    if (metadata !== undefined) this.running?.adopted(metadata.raftIndex, durable)
    this.router.decided(block.data, block.number, durable)
    // A majority recovery changes the ids without a config block.
    if (metadata?.ids.next !== this.consenters.ids.next || tip.number === this.logStart?.number) this.updateConsenters()
    this.applyConfig()
  }

  /** A node that is not a consenter only follows the chain and is always ready. */
  get notReadyReason(): string | undefined {
    if (this.own === undefined) return undefined
    const error = this.unavailableError()
    if (error !== undefined) return error.message
    if (this.role.leader === 0) return 'there is no leader'
    return this.router.isPartitioned ? 'the leader is not responding' : undefined
  }

  status(): Readonly<Record<string, unknown>> {
    const core = this.running?.status()
    const { role, term, leader } = this.role
    const leaderNode = leader === this.running?.id ? this.host.node : this.link.names.nameOf(leader)
    return {
      node: this.running?.id ?? 0,
      role: this.running === undefined ? 'none' : role,
      leader,
      leaderNode: leader === 0 ? null : (leaderNode ?? null),
      term: core?.term ?? term,
      commit: core?.commit ?? 0,
      applied: core?.applied ?? 0,
      lastIndex: core?.lastIndex ?? 0,
      firstIndex: core?.firstIndex ?? 0,
      snapshotIndex: core?.snapshotIndex ?? 0,
      silent: this.silent?.reason ?? core?.silent ?? (this.recovery === undefined ? 'no' : 'recovering'),
      needsReadmission: this.own !== undefined && this.retired !== false,
      changing: core?.changing ?? false,
      members: this.consenters.consenters.map(({ id, host }) => ({
        id,
        host,
        votes: core?.membership.voters.includes(id) ?? false,
        ...this.running?.progressOf(id),
      })),
      ...this.router.status(),
    }
  }

  private enqueue(submission: Submission, isConfig: boolean, signal: AbortSignal | undefined): Promise<Ordered> {
    const error = this.unavailableError()
    return error === undefined ? this.router.submit(submission, isConfig, signal) : Promise.reject(error)
  }

  private unavailableError(): OrderError | undefined {
    if (this.state !== 'serving') return unavailable('the orderer is stopped')
    if (this.own === undefined) return unavailable('this orderer is not a consenter of the channel')
    const { retired } = this
    if (retired) return unavailable(`this orderer ${causeOf(retired)} and cannot participate until it has a new id`)
    return this.recovery && unavailable(this.recovery.reason)
  }

  /** Why this consenter's id can no longer be used. */
  private get retired(): RetirementReason | false {
    return this.ownId === EXCLUDED ? 'excluded' : this.silent?.id === this.ownId && this.silent.reason
  }

  private get own(): Consenter | undefined {
    return consenterWith(this.consenters, this.host.identity)
  }

  /** 0 if this node is not a consenter, or is excluded. */
  private get ownId(): number {
    return this.own?.id ?? 0
  }

  private handleExcluded(survivor: string, nextId: number): void {
    const id = this.ownId
    if (id === 0 || id >= nextId) return
    this.exclude(id)
    haltIfDiverged(this.host, survivor, this.stopping.signal).catch((error) => this.fail(error))
  }

  private exclude(id: number): void {
    if (this.state === 'serving' && this.ownId === id && this.silent?.reason !== 'excluded') this.retireId('excluded', id)
  }

  private async checkExclusion(): Promise<void> {
    const id = this.ownId
    if (id === 0 || this.stored === undefined || this.consenters.consenters.length === 1) return
    if (await isExcludedOnPeers(this.host, id, this.leaderlessTimeout, this.stopping.signal)) this.exclude(id)
  }

  /** Replaces the log, if necessary, and then joins consensus. */
  private async recover(recovery: Recovery): Promise<void> {
    this.recovery = new LogRecovery({
      host: this.host,
      recovery,
      log: this.deps.log(),
      link: this.link,
      follower: this.follower,
      logger: this.logger,
      options: this.options,
      consenters: () => this.consenters,
      ownId: () => this.ownId,
    })
    this.follower.follow()
    const stored = await this.recovery.run(this.stopping.signal)
    if (this.state !== 'serving') return
    if (stored !== undefined) this.useLog(stored)
    this.recovery = undefined
    await this.join()
  }

  private useLog(stored: StoredLog | undefined): void {
    this.stored = stored
    this.logStart = stored?.snapshot && decodeSnapshotData(stored.snapshot.data)
    this.updateConsenters()
  }

  /** Joins consensus if this node is a configured consenter with an intact log, and otherwise follows the chain. */
  private join(): Promise<void> {
    this.joining ??= this.open()
      .catch((error) => this.fail(error))
      .finally(() => {
        this.joining = undefined
      })
    return this.joining
  }

  private async open(): Promise<void> {
    const { host, log, options } = this.deps
    const id = this.ownId
    if (this.running !== undefined || this.recovery !== undefined || this.state !== 'serving') return
    if (id === 0 || id === this.silent?.id) {
      this.follower.follow()
      return
    }
    const { bootstrap } = options
    const opened = await openReplica({
      host,
      log: log(),
      stored: this.stored,
      id,
      lastId: this.lastId,
      options: this.options,
      bootstrap,
    })
    if (this.state !== 'serving') return
    if ('blockedBy' in opened) {
      if (opened.blockedBy === 'lost-log') this.retireId('lost-log', id)
      // `adopted` retries when the blocks arrive.
      else this.logger.warn({ ...opened, consenter: id }, 'pulling missing blocks before joining consensus')
      this.follower.follow()
      return
    }
    this.stored = undefined
    this.silent = undefined
    this.lastId = id
    // Blocks may have been pulled while the log was created: a new config block, or entries that must not be reapplied.
    if (this.ownId !== id) return this.open()
    const pulledIndex = readBlockMetadata(this.host.tip)?.raftIndex ?? 0
    this.run({ ...opened, appliedIndex: Math.max(opened.appliedIndex, pulledIndex) })
  }

  private get leaderlessTimeout(): number {
    return LEADERLESS_TIMEOUTS * this.options.electionTimeout
  }

  private run(opened: LogExtent & { readonly core: RaftCore }): void {
    const { host, log } = this.deps
    const { id } = opened.core
    this.running = new RunningConsenter({
      ...opened,
      host,
      log: log(),
      timers: this.timers,
      router: this.router,
      follower: this.follower,
      metrics: this.metrics,
      logger: this.logger,
      consenters: () => this.consenters,
      options: () => this.options,
      send: (message) => this.link.send(message.to, { kind: 'raft', message }),
      role: (role) => this.roleChanged(role),
      configured: () => this.applyConfig(),
      disowned: () => this.retireId('disowned', id),
      failed: (error) => this.fail(error),
    })
    this.logger.info({ consenter: id, applied: opened.appliedIndex }, 'started as a consenter')
    this.watchForLeader()
    this.running.start()
  }

  private roleChanged(role: RoleState): void {
    const { leader, term } = role
    const leaderChanged = leader !== this.role.leader
    this.role = role
    this.metrics.role(role)
    if (leaderChanged) {
      this.logger.info({ term, leader, role: role.role }, leader === 0 ? 'lost the leader' : 'leader elected')
      this.watchForLeader()
    }
    // A stopping node forwards nothing to the next leader, because it could not report the outcome.
    if (this.state === 'serving') this.router.roleChanged(role)
  }

  /** Follows the chain after a long time without a leader, because this node may have been removed. */
  private watchForLeader(): void {
    if (this.role.leader !== 0) {
      this.timers.set('leaderless', Number.POSITIVE_INFINITY, () => {})
      this.follower.pause()
      return
    }
    this.timers.set('leaderless', this.host.environment.clock.monotonic() + this.leaderlessTimeout, () => {
      this.running?.logLeaderlessCause()
      this.follower.follow()
    })
  }

  /** Picks up configuration changes after a block was committed or pulled. */
  private applyConfig(): void {
    const running = this.running
    if (this.host.config !== this.config) {
      this.config = this.host.config
      this.updateConsenters()
      this.options = channelOptions(metadataOf(this.config))
      this.router.recheckConfigs()
    }
    if (running === undefined) {
      void this.join()
      return
    }
    if (running.id === this.ownId) return
    const block = this.host.tip.number
    this.logger.warn({ consenter: running.id, block }, 'this node is no longer a consenter; following the chain')
    this.leave('this orderer is no longer a consenter of the channel')
    void this.join()
  }

  private leave(reason: string): void {
    this.running?.stop()
    this.running = undefined
    this.role = { ...NO_LEADER, term: this.role.term }
    this.metrics.role(this.role)
    this.router.leave(unavailable(reason))
    for (const name of ['raft', 'leaderless', 'learners', 'retry']) this.timers.set(name, Number.POSITIVE_INFINITY, () => {})
    this.follower.follow()
  }

  /** Permanently stops using an id, because this node no longer knows what that id promised or the channel has continued without it. */
  private retireId(reason: RetirementReason, id: number): void {
    this.silent = { reason, id }
    const cause = causeOf(reason)
    this.logger.error(
      { reason, consenter: id },
      `this consenter ${cause} and is not participating; remove it from the channel and add it again in a separate update to give it a new id`,
    )
    this.leave(`this orderer ${cause}`)
    // Other members may forget this after a restart. Removing the log lets this node detect the loss on its own.
    const { log, host } = this.deps
    if (reason === 'lost-log' || !log().channels.includes(host.channel)) return
    log()
      .remove(host.channel)
      .catch((error) => this.fail(error))
  }

  private readConsenters(): ConsenterSet {
    const { tip, config } = this.host
    // Until the first block after a majority recovery, only the log has the new ids.
    const source = this.logStart?.number === tip.number ? this.logStart : tip
    return consenterSet(config, readBlockMetadata(source)?.ids ?? initialConsenterIds(config))
  }

  private updateConsenters(): void {
    const before = this.consenters
    this.consenters = this.readConsenters()
    if (!sameSet(before, this.consenters)) this.link.update(this.consenters)
  }

  private fail(cause: unknown): void {
    if (this.state === 'stopped') return
    this.state = 'stopped'
    const reason = cause instanceof Error ? cause.message : String(cause)
    this.shutDown()
    void this.follower.stop()
    this.failure.reject(new RaftError('RAFT_NODE_FAILED', `ordering of ${this.host.channel} stopped: ${reason}`, {}, { cause }))
  }

  private shutDown(): void {
    this.stopping.abort()
    this.running?.stop()
    this.timers.stop()
    this.router.close()
  }
}

function causeOf(reason: RetirementReason): string {
  return reason === 'excluded' ? 'was excluded by a recovery' : 'lost its Raft log'
}

function sameSet(a: ConsenterSet, b: ConsenterSet): boolean {
  return JSON.stringify(a.consenters) === JSON.stringify(b.consenters)
}
