import { findConsenter } from '@heddle/api/internal/channel/consenters'
import type { Block } from '@heddle/api/ledger'
import {
  type ChannelHost,
  OrderError,
  type Ordered,
  type OrderingConfig,
  type OrderingService,
  type Recovery,
  type Submission,
  type Tip,
} from '@heddle/api/ordering-service'
import { asBuffer, type Clock, type Logger, realClock, type Timer } from '@heddle/api/utilities'
import type { BatchingOptions } from '../../batching/batch-pacer.ts'
import { claimEpochFolder } from '../../epoch-folder.ts'
import type { AtHeight, Equivocation } from '../agreement/types.ts'
import { BftError } from '../errors.ts'
import { MAX_VOTE_LEAD, VOTE_SEGMENT_BYTES } from '../limits.ts'
import { type BftTimeouts, readTimeouts } from '../options.ts'
import { type QuorumDriver, Replica, type ReplicaEvents } from '../replica/replica.ts'
import { VoteLog } from '../replica/vote-log.ts'
import { Codec } from '../replica/wire.ts'
import { BftMetrics } from './bft-metrics.ts'
import { BlockFetcher } from './block-fetcher.ts'
import { CensorshipMonitor } from './censorship-monitor.ts'
import { ClusterLink } from './cluster-link.ts'
import { EnvelopePool } from './envelope-pool.ts'
import { ForwardIntake } from './forward-intake.ts'
import { Proposer } from './proposer.ts'

/** Orders one channel on one node: as a consenter if the configuration lists the node, and otherwise as a chain follower. */
export class QuorumOrdering implements OrderingService {
  readonly failed: Promise<never>
  private readonly failure = Promise.withResolvers<never>()
  private readonly host: ChannelHost
  private readonly driver: QuorumDriver
  private readonly codec: Codec<AtHeight, AtHeight>
  private readonly clock: Clock
  private readonly logger: Logger
  private readonly metrics: BftMetrics
  private readonly pool: EnvelopePool
  private readonly proposer: Proposer
  private readonly monitor: CensorshipMonitor
  private readonly fetcher: BlockFetcher
  private readonly link: ClusterLink
  /** The configuration for which `timeouts` and `replica` were made. */
  private config: OrderingConfig
  private timeouts: BftTimeouts
  private log: VoteLog<AtHeight> | undefined
  /** The votes from before the restart, for heights that the chain has not reached. */
  private records: readonly AtHeight[] = []
  private replica: Replica | undefined
  private leader: number | undefined
  private timer: Timer | undefined
  private readonly stopping = new AbortController()
  private state: 'new' | 'serving' | 'stopped' = 'new'

  constructor(host: ChannelHost, driver: QuorumDriver, batching: BatchingOptions) {
    const { environment, channel } = host
    // No leader could be replaced under a manual clock. The order of envelopes does not depend on time.
    const clock = realClock(environment.clock)
    const logger = environment.logger.child({ subsystem: driver.subsystem, channel })
    const metrics = new BftMetrics(environment.metrics, channel)
    const pool = new EnvelopePool(host, clock, (envelope) => this.proposer.arrived(envelope))
    const intake = new ForwardIntake({ host, clock, pool, signal: this.stopping.signal })
    const replica = (): Replica | undefined => this.replica
    this.failed = this.failure.promise
    this.failed.catch(() => {})
    this.host = host
    this.driver = driver
    this.codec = new Codec(driver.format)
    this.clock = clock
    this.logger = logger
    this.metrics = metrics
    this.pool = pool
    this.config = host.config
    this.timeouts = readTimeouts(host.config.consensusMetadata)
    this.proposer = new Proposer({ host, clock, batching, pool, metrics, replica, failed: (error) => this.fail(error) })
    this.monitor = new CensorshipMonitor(pool)
    this.fetcher = new BlockFetcher(host, clock, logger)
    this.link = new ClusterLink({
      host,
      codec: this.codec,
      logger,
      metrics,
      replica,
      claimed: (node, height) => this.fetcher.claimed(node, height),
      admit: (from, envelope, sequence) => intake.admit(from, envelope, sequence),
    })
  }

  async start(): Promise<void> {
    const { log, records } = await VoteLog.open({
      environment: this.host.environment,
      codec: this.codec,
      folder: await claimEpochFolder(this.driver.folder, this.host),
      segmentBytes: VOTE_SEGMENT_BYTES,
      durableTip: () => this.host.tip.number - this.host.load.blocks,
    })
    if (this.state === 'stopped') return log.close()
    this.log = log
    this.records = records
    const { recovery } = this.host
    if (recovery !== undefined) await this.recover(recovery, log)
    else if (log.firstHeight > this.host.tip.number + 1)
      this.logger.warn(
        { height: log.firstHeight },
        'this consenter may have voted on blocks that its chain lacks; it does not vote before it has them',
      )
    if (this.state !== 'new') return
    this.state = 'serving'
    this.follow(this.host.tip)
    this.tick()
  }

  async stop(): Promise<void> {
    this.replica?.resign()
    this.shutDown('the orderer stopped before the envelope was ordered')
    await this.fetcher.stop()
    await this.log?.close()
  }

  submit(submission: Submission): Promise<Ordered> {
    if (this.replica === undefined) return Promise.reject(new OrderError('ORDER_UNAVAILABLE', this.inactiveReason))
    // The caller's answer may depend on a timeout.
    if (this.pool.size === 0) this.timer?.hold?.(true)
    return this.pool.submit(submission)
  }

  configure(submission: Submission): Promise<Ordered> {
    return this.submit(submission)
  }

  receive(from: string, bytes: Uint8Array, identity: Uint8Array): void {
    if (this.state === 'serving') this.link.receive(from, bytes, identity)
  }

  adopted(tip: Tip, block: Block, durable: Promise<void>): void {
    if (this.state !== 'serving') return
    try {
      this.pool.settle(block, durable)
      this.proposer.stored(block.number)
      this.monitor.active(this.clock.monotonic())
      this.follow(tip)
      durable.then(
        () => this.proposer.reconsider(),
        // The host halts the channel.
        () => {},
      )
    } catch (error) {
      this.fail(error)
    }
  }

  /** A node that is not a consenter only follows the chain and is always ready. */
  get notReadyReason(): string | undefined {
    if (this.ownId === undefined) return undefined
    if (this.replica === undefined) return this.inactiveReason
    const { reachable, committee } = this.replica.state
    return reachable < committee.quorum
      ? `only ${reachable} consenters are reachable, and a block needs ${committee.quorum}`
      : undefined
  }

  status(): Readonly<Record<string, unknown>> {
    const host = this.host
    const state = this.replica?.state
    const leader = host.config.consenters.find(({ id }) => id === state?.leader)
    return {
      node: this.ownId ?? 0,
      role: state === undefined ? 'none' : state.leader === this.ownId ? 'leader' : 'follower',
      leader: leader?.id ?? 0,
      leaderNode: (leader && host.nodeOf(leader)) ?? null,
      height: state?.height ?? host.tip.number + 1,
      round: state?.round ?? 0,
      quorum: host.config.quorum,
      hasLostState: this.state === 'serving' && this.ownId !== undefined && state === undefined,
      ...this.driver.status,
      ...(state?.status && { protocol: state.status }),
      pending: this.pool.size,
      buffered: this.link.buffered,
      members: host.config.consenters.map(({ id, host }) => ({
        id,
        host,
        votes: true,
        ...(state && { alive: state.isReachable(id) }),
      })),
    }
  }

  private get ownId(): number | undefined {
    return findConsenter(this.host.config, this.host.identity)?.id
  }

  private get inactiveReason(): string {
    if (this.state !== 'serving') return 'the orderer is stopped'
    if (this.ownId === undefined) return 'this orderer is not a consenter of the channel'
    return `this orderer has lost blocks or votes, and votes again from block ${this.log!.firstHeight}`
  }

  /** Voting twice at one height would make this consenter one of the f faulty ones. */
  private async recover(recovery: Recovery, log: VoteLog<AtHeight>): Promise<void> {
    const next = this.host.tip.number + 1
    // A consenter that has all its votes keeps them.
    if (recovery.isRestored || log.firstHeight > next) {
      // With more than f consenters restored, none of them would ever vote. The operator has accepted the longest chain instead.
      const height = recovery.lost === undefined ? next + MAX_VOTE_LEAD : 0
      this.records = []
      await log.startAt(height)
      this.logger.info({ height }, 'this consenter has caught up, and votes from the given height')
    }
    await recovery.complete()
  }

  /** Continues after a new tip, with a new replica if the configuration has changed. */
  private follow(tip: Tip): void {
    const { config } = this.host
    this.records = this.records.filter(({ height }) => height > tip.number)
    if (config.sequence === this.config.sequence && this.replica !== undefined) {
      this.replica.advance(tip)
      return
    }
    const wasVoting = this.replica !== undefined
    this.replica?.stop()
    this.replica = undefined
    if (config !== this.config) this.timeouts = readTimeouts(config.consensusMetadata)
    this.config = config
    const self = this.ownId
    if (self === undefined || this.log!.firstHeight > tip.number + 1) {
      if (wasVoting) this.logger.warn({ block: tip.number }, 'this node is no longer a consenter; following the chain')
      this.pool.abandonAll('this orderer is no longer a consenter of the channel')
      this.metrics.isLeader.set(0)
      this.link.resume()
      return
    }
    if (!wasVoting) this.logger.info({ consenter: self, block: tip.number }, 'started as a consenter')
    this.pool.recheckAll()
    const { host, driver, records } = this
    const { roundTimeout, heartbeat: tickMs } = this.timeouts
    const timeoutTicks = Math.ceil(roundTimeout / tickMs)
    const events = this.events(config.sequence)
    this.replica = new Replica({ host, driver, log: this.log!, self, timeoutTicks, tickMs, records, events })
    this.replica.start()
  }

  private events(sequence: number): ReplicaEvents {
    return {
      send: ({ message, to }) => {
        if (this.state === 'serving') this.link.send(message, to, sequence)
      },
      decided: (keys) => this.pool.markDecided(keys),
      stored: ({ block, durable }) => this.adopted(this.host.tip, block!, durable),
      changed: () => this.changed(),
      rejected: ({ height, round, value }, err) => {
        this.metrics.rejectedProposals.add()
        this.logger.warn({ err, height, round, consenter: value.proposer }, 'rejected the batch that the leader proposed')
      },
      equivocated: (equivocation) => this.equivocated(equivocation, sequence),
      failed: (error) => this.fail(error),
    }
  }

  private changed(): void {
    const { self, state } = this.replica!
    const { leader, height, round } = state
    if (leader !== this.leader) {
      if (this.leader !== undefined) this.metrics.leaderChanges.add()
      this.leader = leader
      this.logger.info({ leader, height, round }, 'the leader has changed')
    }
    this.metrics.isLeader.set(leader === self ? 1 : 0)
    this.metrics.round.set(round)
    this.link.resume()
    this.proposer.reconsider()
  }

  private equivocated({ consenter, evidence }: Equivocation<AtHeight>, sequence: number): void {
    const { genesisHash, config } = this.host
    this.metrics.equivocated(consenter)
    this.logger.error(
      {
        consenter,
        mspId: config.consenters.find(({ id }) => id === consenter)?.mspId,
        genesisHash: asBuffer(genesisHash).toString('hex'),
        sequence,
        evidence: evidence.map(({ from, message }) => ({
          from,
          type: message.type,
          height: message.height,
          message: asBuffer(this.codec.encodeMessage({ genesisHash, sequence }, message)).toString('base64'),
        })),
      },
      'a consenter equivocated: it voted for two different blocks',
    )
  }

  private tick(): void {
    if (this.state !== 'serving') return
    try {
      const replica = this.replica
      this.link.sendHeartbeat(replica === undefined || this.notReadyReason !== undefined)
      this.fetcher.check(replica !== undefined)
      if (replica !== undefined) this.watchLeader(replica)
      this.metrics.poolSize.set(this.pool.size)
    } catch (error) {
      this.fail(error)
    }
    if (this.state === 'serving') this.timer = this.clock.setTimer(this.timeouts.heartbeat, () => this.tick(), this.pool.size > 0)
  }

  private watchLeader(replica: Replica): void {
    const now = this.clock.monotonic()
    const { state } = replica
    if (state.isActive) this.monitor.active(now)
    const { toLeader, toAll, isCensored } = this.monitor.check(now, replica.incumbent, this.timeouts)
    if (state.leader !== replica.self) this.link.forward(toLeader, state.leader)
    this.link.forward(toAll)
    this.metrics.reachable.set(state.reachable)
    replica.tick(this.pool.queue.size > 0, isCensored)
  }

  private fail(cause: unknown): void {
    if (this.state === 'stopped') return
    const message = `ordering of ${this.host.channel} stopped: ${cause instanceof Error ? cause.message : String(cause)}`
    this.shutDown(message)
    void this.fetcher.stop()
    const isViolation = cause instanceof OrderError && cause.code === 'ORDER_PROTOCOL_VIOLATION'
    this.failure.reject(isViolation ? cause : new BftError('BFT_NODE_FAILED', message, {}, { cause }))
  }

  private shutDown(reason: string): void {
    this.state = 'stopped'
    this.stopping.abort()
    this.timer?.cancel()
    this.replica?.stop()
    this.replica = undefined
    this.proposer.stop()
    this.pool.close(reason)
  }
}
