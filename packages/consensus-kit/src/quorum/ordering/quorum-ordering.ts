import { findConsenter } from '@heddle/api/internal/channel/consenters'
import type { Block } from '@heddle/api/ledger'
import {
  type ChannelHost,
  OrderError,
  type Ordered,
  type OrderingConfig,
  type OrderingService,
  type RecoveryStanding,
  type Submission,
  type Tip,
} from '@heddle/api/ordering-service'
import { asBuffer, type Clock, type Logger, realClock, type Timer } from '@heddle/api/utilities'
import type { BatchingOptions } from '../../batching/batch-pacer.ts'
import { firstOfSpan, firstVotedHeight, mayVote } from '../agreement/span-bounds.ts'
import type { Equivocation, ProtocolSetup } from '../agreement/types.ts'
import { EnvelopeExchange } from '../envelopes/envelope-exchange.ts'
import type { EnvelopePool } from '../envelopes/envelope-pool.ts'
import { Proposer } from '../envelopes/proposer.ts'
import { BftError } from '../errors.ts'
import { proposerOf } from '../format/block-metadata.ts'
import { encodeMessage } from '../format/messages.ts'
import type { FormerRecord, VoteRecord } from '../format/records.ts'
import { MAX_EXTENSION_TIMEOUTS } from '../limits.ts'
import { type BftTimeouts, readTimeouts } from '../options.ts'
import { resendTicks } from '../protocol/repeater.ts'
import { openVotes, type Votes } from '../replica/open-votes.ts'
import { Replica, type ReplicaDeps, type ReplicaEvents } from '../replica/replica.ts'
import type { VoteLog } from '../replica/vote-log.ts'
import { BftMetrics } from './bft-metrics.ts'
import { BlockFetcher } from './block-fetcher.ts'
import { ClusterLink } from './cluster-link.ts'

/** What a plugin contributes to the ordering of each channel. */
export interface QuorumPlugin extends Omit<ProtocolSetup, 'environment' | 'halt'> {
  readonly batching: BatchingOptions
  /** The folder on an orderer's disk for the vote logs of all its channels. */
  readonly folder: string
  readonly readFormer: ((record: Uint8Array) => FormerRecord) | undefined
}

/** Orders one channel on one node: as a consenter if the configuration lists the node, and otherwise as a chain follower. */
export class QuorumOrdering implements OrderingService {
  readonly failed: Promise<never>
  private readonly failure = Promise.withResolvers<never>()
  private readonly host: ChannelHost
  private readonly plugin: QuorumPlugin
  private readonly clock: Clock
  private readonly logger: Logger
  private readonly metrics: BftMetrics
  private readonly pool: EnvelopePool
  private readonly proposer: Proposer
  private readonly exchange: EnvelopeExchange
  private readonly fetcher: BlockFetcher
  private readonly link: ClusterLink
  /** The configuration for which `timeouts` and `replica` were made. */
  private config: OrderingConfig
  private timeouts: BftTimeouts
  private log: VoteLog | undefined
  /** The votes from before the restart, for spans that the chain has not passed. */
  private records: readonly VoteRecord[] = []
  /** When each of the last two blocks is durable. */
  private readonly syncs = new Map<number, Promise<void>>()
  private starting: Promise<void> | undefined
  private replica: Replica | undefined
  private leader: number | undefined
  private timer: Timer | undefined
  private readonly stopping = new AbortController()
  private state: 'new' | 'serving' | 'stopped' = 'new'

  constructor(host: ChannelHost, plugin: QuorumPlugin) {
    const { environment, channel } = host
    // No leader could be replaced under a manual clock. The order of envelopes does not depend on time.
    const clock = realClock(environment.clock)
    const logger = environment.logger.child({ subsystem: 'consensus', channel })
    const metrics = new BftMetrics(environment.metrics, channel)
    const replica = (): Replica | undefined => this.replica
    const timeouts = (): BftTimeouts => this.timeouts
    this.failed = this.failure.promise
    this.failed.catch(() => {})
    this.host = host
    this.plugin = plugin
    this.clock = clock
    this.logger = logger
    this.metrics = metrics
    this.config = host.config
    this.timeouts = readTimeouts(host.config.consensusMetadata)
    this.fetcher = new BlockFetcher(host, clock, logger)
    this.link = new ClusterLink({
      host,
      logger,
      metrics,
      replica,
      claimed: (node, height) => this.fetcher.claimed(node, height),
      exchange: (from, message) => this.exchange.receive(from, message),
    })
    this.exchange = new EnvelopeExchange({
      host,
      clock,
      timeouts,
      signal: this.stopping.signal,
      send: (message, to) => this.link.send(message, to),
      announce: (entries, audience) => this.link.announce(entries, audience, this.leader),
      progress: (to) => this.link.progress(to),
      dropped: (reason) => metrics.dropped(reason),
      added: (entry) => this.proposer.arrived(entry),
      ripened: () => this.proposer.resume(),
    })
    this.pool = this.exchange.pool
    this.proposer = new Proposer({
      host,
      clock,
      timeouts,
      replica,
      batching: plugin.batching,
      pool: this.pool,
      proposed: () => metrics.proposals.add(),
      finished: (elapsedMs) => metrics.consensusSeconds.observe(elapsedMs / 1000),
      failed: (error) => this.fail(error),
    })
  }

  async start(): Promise<void> {
    // After a loss, the host waits for other nodes, which may not start before this one has.
    const delayed = Promise.withResolvers<void>()
    const { host, plugin, logger, stopping } = this
    const opening = openVotes({ ...plugin, host, logger, signal: stopping.signal, onDelay: delayed.resolve })
    const started = opening.then((votes) => votes && this.serve(votes))
    this.starting = started.catch((error) => void delayed.promise.then(() => this.fail(error)))
    await Promise.race([started, delayed.promise])
  }

  private async serve({ log, records }: Votes): Promise<void> {
    if (this.state === 'stopped') return log.close()
    this.log = log
    this.records = records
    this.state = 'serving'
    this.follow(this.host.tip)
    this.tick()
  }

  async stop(): Promise<void> {
    if (this.replica !== undefined) this.link.send({ type: 'leave' })
    this.shutDown('the orderer stopped before the envelope was ordered')
    await this.fetcher.stop()
    await this.starting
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

  adopted(tip: Tip, block: Block, durable: Promise<void>, ids?: readonly string[]): void {
    if (this.state !== 'serving') return
    try {
      this.syncs.set(block.number, durable).delete(block.number - 2)
      this.exchange.stored(block, durable, ids)
      this.proposer.stored(block.number)
      this.follow(tip)
      durable.then(
        () => this.proposer.resume(),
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
    const [{ reachable }, { quorum }] = [this.replica.core, this.config]
    return reachable < quorum ? `only ${reachable} consenters are reachable, and a block needs ${quorum}` : undefined
  }

  get standing(): RecoveryStanding {
    return {
      hasLostState: this.state === 'serving' && this.ownId !== undefined && this.replica?.core.latest === undefined,
      needsReadmission: false,
    }
  }

  get waitLimit(): number {
    return this.timeouts.censorshipTimeout
  }

  status(): Readonly<Record<string, unknown>> {
    const host = this.host
    const core = this.replica?.core
    const state = core?.latest
    const protocol = state?.status()
    const leader = host.config.consenters.find(({ id }) => id === state?.leader)
    return {
      node: this.ownId ?? 0,
      role: state === undefined ? 'none' : state.leader === this.ownId ? 'leader' : 'follower',
      leader: leader?.id ?? 0,
      leaderNode: (leader && host.nodeOf(leader)) ?? null,
      height: (state?.links.base ?? host.tip.number) + 1,
      round: state?.round ?? 0,
      quorum: host.config.quorum,
      steps: this.plugin.steps,
      ...(protocol && { protocol }),
      pending: this.pool.size,
      buffered: this.link.buffered,
      members: host.config.consenters.map(({ id, host }) => ({
        id,
        host,
        votes: true,
        ...(core && { alive: core.isReachable(id) }),
      })),
    }
  }

  private get ownId(): number | undefined {
    return findConsenter(this.host.config, this.host.identity)?.id
  }

  private get inactiveReason(): string {
    if (this.state !== 'serving') return `the orderer is ${this.state === 'new' ? 'starting' : 'stopped'}`
    if (this.ownId === undefined) return 'this orderer is not a consenter of the channel'
    return `this orderer has lost blocks or votes, and votes again from block ${firstVotedHeight(this.log!.firstHeight, this.plugin.isChained)}`
  }

  /** Continues after a new tip, with a new replica if the configuration has changed. */
  private follow(tip: Tip): void {
    const { config } = this.host
    const first = firstOfSpan(tip, this.plugin.isChained, this.records)
    this.records = this.records.filter(({ height }) => height >= first)
    if (config.sequence === this.config.sequence && this.replica !== undefined) {
      this.watchIncumbent(this.replica)
      this.replica.advance(tip)
      return
    }
    const wasVoting = this.replica !== undefined
    this.replica?.stop()
    this.replica = undefined
    if (config !== this.config) this.timeouts = readTimeouts(config.consensusMetadata)
    this.config = config
    const self = this.ownId
    if (self === undefined || !mayVote(this.log!.firstHeight, tip, this.plugin.isChained, this.records)) {
      if (wasVoting) this.logger.warn({ block: tip.number }, 'this node is no longer a consenter; following the chain')
      this.pool.abandonAll('this orderer is no longer a consenter of the channel')
      this.metrics.isLeader.set(0)
      this.link.resume()
      return
    }
    if (!wasVoting) this.logger.info({ consenter: self, block: tip.number }, 'started as a consenter')
    this.pool.recheckAll()
    const { host, plugin, records, logger } = this
    const { roundTimeout, heartbeat: tickMs } = this.timeouts
    const timeoutTicks = Math.ceil(roundTimeout / tickMs)
    const events = this.events(config.sequence)
    const setup = {
      ...plugin,
      environment: { logger, random: host.environment.random },
      halt: (error: Error) => host.halt(error),
    }
    const fetch: ReplicaDeps['fetch'] = (candidate) => this.exchange.fetcher.fetch(candidate)
    const synced = (number: number) => this.syncs.get(number)
    this.replica = new Replica({ host, setup, log: this.log!, self, timeoutTicks, tickMs, records, fetch, synced, events })
    // A censor must not get a fresh start from a config block of its own.
    this.watchIncumbent(this.replica)
    this.replica.start()
  }

  private events(sequence: number): ReplicaEvents {
    return {
      send: ({ message, to }) => {
        if (this.state === 'serving') this.link.send(message, to, sequence)
      },
      shared: (height, batch) => this.exchange.server.share(height, batch),
      decided: (keys) => this.pool.markDecided(keys),
      stored: ({ block, durable }, ids) => this.adopted(this.host.tip, block!, durable, ids),
      changed: () => this.changed(),
      rejected: ({ height, round, from }, err) => {
        this.metrics.rejectedProposals.add()
        this.logger.warn({ err, height, round, consenter: from }, 'rejected the batch that the leader proposed')
      },
      equivocated: (equivocation) => this.equivocated(equivocation, sequence),
      failed: (error) => this.fail(error),
    }
  }

  private changed(): void {
    const { self, core } = this.replica!
    const { leader, round, links } = core.latest
    if (leader !== this.leader) {
      if (this.leader !== undefined) this.metrics.leaderChanges.add()
      this.leader = leader
      // The leader of a chain changes with every round.
      this.logger[this.plugin.isChained ? 'debug' : 'info']({ leader, height: links.base + 1, round }, 'the leader has changed')
    }
    this.metrics.isLeader.set(leader === self ? 1 : 0)
    this.metrics.round.set(round)
    this.link.resume()
    this.proposer.reconsider()
  }

  private equivocated({ consenter, evidence }: Equivocation, sequence: number): void {
    const { genesisHash, config } = this.host
    this.metrics.equivocated(consenter)
    this.logger.error(
      {
        consenter,
        mspId: config.consenters.find(({ id }) => id === consenter)?.mspId,
        genesisHash: asBuffer(genesisHash).toString('hex'),
        sequence,
        evidence: evidence.map((message) => ({
          type: message.type === 'vote' ? message.step : message.type,
          height: message.height,
          message: asBuffer(encodeMessage({ genesisHash, sequence }, message)).toString('base64'),
        })),
      },
      'a consenter equivocated: it voted for two different blocks',
    )
  }

  private tick(): void {
    if (this.state !== 'serving') return
    try {
      const replica = this.replica
      const { roundTimeout, heartbeat } = this.timeouts
      const ticks = resendTicks(roundTimeout / heartbeat)
      this.link.sendHeartbeats(ticks, replica === undefined || this.notReadyReason !== undefined)
      // One that was recovered after the others had resumed has a replica, but is alone in its span.
      const floor = this.log!.firstHeight
      if (this.plugin.isChained && this.ownId !== undefined && !mayVote(floor, this.host.tip, true))
        this.link.send({ type: 'abstain', floor })
      const { exchange } = this
      this.fetcher.check(replica !== undefined, exchange.isReceiving ? MAX_EXTENSION_TIMEOUTS * roundTimeout : 0)
      exchange.tick()
      if (replica !== undefined) {
        this.watchIncumbent(replica)
        this.metrics.reachable.set(replica.core.reachable)
        replica.tick({ hasWork: this.pool.hasWork, isTransferring: exchange.isTransferring(this.leader === replica.self) })
        this.proposer.resume(true)
      }
      this.metrics.poolSize.set(this.pool.size)
    } catch (error) {
      this.fail(error)
    }
    if (this.state === 'serving') this.timer = this.clock.setTimer(this.timeouts.heartbeat, () => this.tick(), this.pool.size > 0)
  }

  /** Opposes the consenter that proposed the tip, if it keeps leaving out envelopes. In a chain it is the leader, whose links may all be empty. */
  private watchIncumbent(replica: Replica): void {
    const incumbent = this.plugin.isChained
      ? replica.core.latest.leader
      : (proposerOf(this.host.tip.consenterMetadata) ?? this.config.consenters[0]!.id)
    replica.core.suspect(this.exchange.monitor.isCensor(incumbent) ? incumbent : undefined)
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
