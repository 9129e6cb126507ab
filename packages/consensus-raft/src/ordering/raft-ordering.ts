import type { Logger } from '@heddle/api/utilities'
import type {
  BatchProposal,
  ChannelHost,
  ConfigSubmission,
  LeaderDriver,
  LeaderPipeline,
  OrderingConfig,
  PipelineMessage,
  RecoveryStanding,
  Tip,
} from '@heddle/consensus-kit'
import type { RaftCore } from '../core/raft-core.ts'
import type { RoleState } from '../core/types.ts'
import { type LogExtent, openReplica } from '../driver/open-replica.ts'
import { EXCLUSION_CHECK_TIMEOUTS, RECOVERY_WARNING_TIMEOUTS } from '../limits.ts'
import type { StoredLog, WriteAheadLog } from '../log/write-ahead-log.ts'
import {
  type ConsenterSet,
  consenterSet,
  consenterWith,
  EXCLUDED,
  initialConsenterIds,
  metadataOf,
  type RaftMember,
  readBlockMetadata,
} from '../membership/consenters.ts'
import { type ChannelOptions, channelOptions } from '../membership/metadata-rules.ts'
import type { BootstrapMode } from '../options.ts'
import { contactAll, haltIfDiverged, hasChainContinued, isExcludedOnPeers, isProvisional } from '../recovery/exclusion.ts'
import { hasLostLog, keepsLog, LogRecovery } from '../recovery/log-recovery.ts'
import { ClusterLink } from './cluster-link.ts'
import { RaftError } from './errors.ts'
import { type ExclusionCheck, MessageDispatcher } from './message-dispatcher.ts'
import { RaftMetrics } from './raft-metrics.ts'
import { RunningConsenter } from './running-consenter.ts'
import { decodeSnapshotData, type SnapshotData } from './snapshot-data.ts'

const NO_LEADER: RoleState = { role: 'follower', term: 0, leader: 0 }

type RetirementReason = 'lost-log' | 'disowned' | 'excluded'

/** Dependencies of {@link RaftOrdering}. All channels of a node share the log. */
export interface RaftOrderingDeps {
  readonly pipeline: LeaderPipeline
  readonly log: () => WriteAheadLog
  /** Whether the node has set its log aside at its start. */
  readonly wasDamaged: boolean
  readonly bootstrap: BootstrapMode
}

/** Orders one channel on one node: as a consenter if the configuration lists the node, otherwise as a chain follower. */
export class RaftOrdering implements LeaderDriver {
  private readonly pipeline: LeaderPipeline
  private readonly host: ChannelHost
  private readonly deps: RaftOrderingDeps
  private readonly logger: Logger
  private readonly metrics: RaftMetrics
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
  /** Set while the check for an exclusion must end before this node participates. */
  private exclusionCheck: ExclusionCheck | undefined
  /** The id under which this node last participated. */
  private lastId = 0
  /** The configuration from which `consenters` and `options` were read. */
  private config: OrderingConfig
  private running: RunningConsenter | undefined
  /** The monotonic time at which `running` was created. */
  private runningSince = 0
  private role: RoleState = NO_LEADER
  /** Why this node does not participate although it is configured, and under which id. */
  private silent: { readonly reason: RetirementReason; readonly id: number } | undefined
  private joining: Promise<void> | undefined
  private state: 'new' | 'serving' | 'leaving' | 'stopped' = 'new'

  constructor(deps: RaftOrderingDeps) {
    const { pipeline } = deps
    const { host } = pipeline
    const { environment } = host
    this.deps = deps
    this.host = host
    this.pipeline = pipeline
    this.logger = environment.logger.child({ subsystem: 'raft', channel: host.channel })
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
    const dispatcher: MessageDispatcher = new MessageDispatcher({
      pipeline,
      link: this.link,
      consenters: () => this.consenters,
      running: () => this.running,
      recovery: () => this.recovery,
      exclusionCheck: () => this.stored && this.exclusionCheck,
      isRetired: () => this.retired !== false,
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
    const { recovery } = this.host
    if (recovery.isPending && keepsLog(this.host, this.stored, this.own)) await recovery.complete()
    if (this.state !== 'new') return
    this.state = 'serving'
    const isLost = this.stored === undefined && hasLostLog(this.host, this.ownId, log, this.deps.wasDamaged)
    const startup = recovery.isPending || isLost ? this.recover(isLost) : this.checkExclusion()
    this.startup = startup.catch((error) => this.fail(error))
    await this.join()
  }

  async resign(): Promise<void> {
    if (this.state === 'stopped') return
    this.state = 'leaving'
    if (this.role.role === 'leader') await this.running?.transferLeadership()
  }

  async stop(): Promise<void> {
    this.state = 'stopped'
    this.stopping.abort()
    this.running?.stop()
    await this.joining
    await this.startup
  }

  get timing(): ChannelOptions {
    return this.options
  }

  get isConsenter(): boolean {
    return this.own !== undefined
  }

  get unavailableReason(): string | undefined {
    if (this.state !== 'serving') return 'the orderer is stopped'
    const { retired } = this
    return retired ? `this orderer ${causeOf(retired)} and cannot participate until it has a new id` : this.recovery?.reason
  }

  propose(proposal: BatchProposal): boolean {
    const index = this.running?.duties.propose(proposal)
    if (index !== undefined) this.metrics.proposed(index, this.host.environment.clock.monotonic())
    return index !== undefined
  }

  admitConfig(config: ConfigSubmission): 'now' | 'later' {
    return this.running?.duties.admitConfig(config) ?? 'later'
  }

  send(to: string, message: PipelineMessage): void {
    this.link.sendForHost(to, message)
  }

  backlog(to: string): number {
    return this.link.backlogForHost(to)
  }

  receive(from: string, bytes: Uint8Array, identity: Uint8Array): void {
    if (this.state === 'serving' || this.state === 'leaving') this.link.receive(from, bytes, identity)
  }

  adopted(tip: Tip, durable: Promise<void>): void {
    const metadata = readBlockMetadata(tip)
    if (metadata !== undefined) this.running?.adopted(metadata.raftIndex, durable)
    const wasRetired = this.silent?.id === this.ownId && this.ownId !== 0
    // A majority recovery changes the ids without a config block.
    if (metadata?.ids.next !== this.consenters.ids.next || tip.number === this.logStart?.number) this.updateConsenters()
    // Only a recovery replaces one id with another. This node has had a log for that recovery, and has forgotten what it promised there.
    if (wasRetired && this.ownId !== 0) this.silent = { ...this.silent!, id: this.ownId }
    this.configured()
  }

  leaderless(): void {
    this.running?.logLeaderlessCause()
  }

  get standing(): RecoveryStanding {
    const core = this.running?.status()
    return {
      needsReadmission: this.own !== undefined && this.retired !== false,
      hasLostState: core !== undefined && this.hasLostState(core),
    }
  }

  status(): Readonly<Record<string, unknown>> {
    const core = this.running?.status()
    const { role, term, leader } = this.role
    return {
      node: this.running?.id ?? 0,
      role: this.running === undefined ? 'none' : role,
      leader,
      leaderNode: this.leaderNode ?? null,
      term: core?.term ?? term,
      commit: core?.commit ?? 0,
      applied: core?.applied ?? 0,
      lastIndex: core?.lastIndex ?? 0,
      firstIndex: core?.firstIndex ?? 0,
      snapshotIndex: core?.snapshotIndex ?? 0,
      silent:
        this.silent?.reason ??
        core?.silent ??
        (this.exclusionCheck ? 'returning' : this.recovery === undefined ? 'no' : 'recovering'),
      changing: core?.changing ?? false,
      members: this.consenters.consenters.map(({ id, host }) => ({
        id,
        host,
        votes: core?.membership.voters.includes(id) ?? false,
        ...this.running?.progressOf(id),
      })),
    }
  }

  /** Why this consenter's id can no longer be used. */
  private get retired(): RetirementReason | false {
    // A requested recovery is about to give it a new one.
    if (this.recovery?.isRequested) return false
    return this.ownId === EXCLUDED ? 'excluded' : this.silent?.id === this.ownId && this.silent.reason
  }

  private get own(): RaftMember | undefined {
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
    if (this.state === 'serving' && this.ownId === id && this.silent?.reason !== 'excluded') this.abandonLog('excluded')
  }

  /** Follows the chain under the ids of its last block, because the channel has continued without this node's log and the ids in it. */
  private abandonLog(reason: RetirementReason): void {
    this.lastId = 0
    this.useLog(undefined)
    this.retireId(reason, this.ownId)
  }

  private async checkExclusion(): Promise<void> {
    const id = this.ownId
    const { host, link, options, stored, consenters } = this
    if (id === 0 || stored === undefined || consenters.consenters.length === 1) return
    const { signal } = this.stopping
    const askPeers = (timeouts: number) => isExcludedOnPeers(host, id, consenters.ids, timeouts * options.electionTimeout, signal)
    // The survivors of a recovery would elect a leader without contacting those that they have excluded.
    if (consenters.ids.ids.includes(EXCLUDED)) {
      const provisional = isProvisional(host, id)
      this.exclusionCheck = { isProvisional: provisional, mayExclude: false }
      // A recovery that no block records is void if the chain has continued without it. It must then exclude nobody.
      const isVoid = async () =>
        (await askPeers(EXCLUSION_CHECK_TIMEOUTS)) || hasChainContinued(host, link, consenters, stored, signal)
      if (provisional && (await isVoid())) this.exclude(id)
      else {
        this.exclusionCheck = { isProvisional: provisional, mayExclude: stored.hardState !== undefined }
        await contactAll(host, link, options, signal)
        // The excluded consenters could order until they were told.
        if (provisional && (await askPeers(0))) this.exclude(id)
      }
      this.exclusionCheck = undefined
      await this.join()
      if (provisional) return
    }
    if (await askPeers(EXCLUSION_CHECK_TIMEOUTS)) this.exclude(id)
    await this.join()
  }

  /**
   * Whether this node's log ends before its chain, or was given up for a recovery that the others have not followed. Either is normal for a
   * moment, for example in a new consenter, so it counts only after there was time to elect a leader.
   */
  private hasLostState(core: Pick<RaftCore['status'], 'lastIndex' | 'applied' | 'silent'>): boolean {
    const waited = this.host.environment.clock.monotonic() - this.runningSince
    if (waited <= RECOVERY_WARNING_TIMEOUTS * this.options.electionTimeout) return false
    return core.lastIndex < core.applied || (core.silent === 'survey' && this.logStart !== undefined)
  }

  /** Replaces the log, if necessary, and then joins consensus. */
  private async recover(isLost: boolean): Promise<void> {
    // All survivors must derive the new ids from the chain, because their logs may come from different recoveries.
    const own = this.stored
    if (this.host.recovery.lost !== undefined) this.useLog(undefined)
    this.recovery = new LogRecovery({
      host: this.host,
      log: this.deps.log(),
      link: this.link,
      follower: this.pipeline.follower,
      logger: this.logger,
      options: this.options,
      consenters: () => this.consenters,
      own: () => this.own,
      formerLog: own,
      chainDurable: () => this.pipeline.chainDurable(),
    })
    if (isLost && !this.host.recovery.isRestored) await this.host.recovery.reportLoss(this.stopping.signal)
    if (this.state !== 'serving') return
    this.pipeline.follower.follow()
    const stored = await this.recovery.run(this.stopping.signal)
    if (this.state !== 'serving') return
    // An exclusion in the meantime has removed the earlier log. If the node keeps that log, it starts as it would have without the request.
    this.useLog(stored ?? (this.silent === undefined ? own : undefined))
    this.recovery = undefined
    await Promise.all([stored === undefined && this.checkExclusion(), this.join()])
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
    const { host } = this
    const { log, bootstrap } = this.deps
    const id = this.ownId
    if (this.running !== undefined || this.recovery !== undefined || this.exclusionCheck || this.state !== 'serving') return
    if (id === 0 || id === this.silent?.id) {
      this.pipeline.follower.follow()
      return
    }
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
      // The log is from a recovery that the others have canceled, and the chain has continued with the old ids.
      else if (opened.blockedBy === 'older-chain' && host.tip.number > (this.logStart?.number ?? Infinity))
        this.abandonLog('disowned')
      // `adopted` retries when the blocks arrive.
      else this.logger.warn({ ...opened, consenter: id }, 'pulling missing blocks before joining consensus')
      this.pipeline.follower.follow()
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

  private run(opened: LogExtent & { readonly core: RaftCore }): void {
    const { pipeline, log } = this.deps
    const { id } = opened.core
    this.runningSince = this.host.environment.clock.monotonic()
    this.running = new RunningConsenter({
      ...opened,
      pipeline,
      log: log(),
      metrics: this.metrics,
      logger: this.logger,
      consenters: () => this.consenters,
      options: () => this.options,
      send: (message) => this.link.send(message.to, { kind: 'raft', message }),
      role: (role) => this.roleChanged(role),
      disowned: () => this.retireId('disowned', id),
      failed: (error) => this.fail(error),
    })
    this.logger.info({ consenter: id, applied: opened.appliedIndex }, 'started as a consenter')
    pipeline.setLeader(undefined, this.role.term)
    this.running.start()
  }

  private roleChanged(role: RoleState): void {
    const { leader, term } = role
    const leaderChanged = leader !== this.role.leader
    this.role = role
    this.metrics.role(role)
    if (leaderChanged) this.logger.info({ term, leader, role: role.role }, leader === 0 ? 'lost the leader' : 'leader elected')
    this.pipeline.setLeader(this.leaderNode, term)
  }

  private get leaderNode(): string | undefined {
    const { role, leader } = this.role
    if (role === 'leader') return this.host.node
    return leader === 0 || leader === this.running?.id ? undefined : this.link.names.nameOf(leader)
  }

  /** Picks up configuration changes after a block was committed or pulled. */
  configured(): void {
    const running = this.running
    if (this.host.config !== this.config) {
      this.config = this.host.config
      this.updateConsenters()
      this.options = channelOptions(metadataOf(this.config))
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
    this.pipeline.leave(reason)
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
    const { log } = this.deps
    const { host } = this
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
    const reason = cause instanceof Error ? cause.message : String(cause)
    this.pipeline.fail(new RaftError('RAFT_NODE_FAILED', `ordering of ${this.host.channel} stopped: ${reason}`, {}, { cause }))
  }
}

function causeOf(reason: RetirementReason): string {
  return reason === 'excluded' ? 'was excluded by a recovery' : 'lost its Raft log'
}

function sameSet(a: ConsenterSet, b: ConsenterSet): boolean {
  return JSON.stringify(a.consenters) === JSON.stringify(b.consenters)
}
