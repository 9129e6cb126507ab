import { DeliverClient, type PeerChannelHost } from '@heddle/api/dissemination'
import type { Block } from '@heddle/api/ledger'
import { BoundedMap, type Logger, type Random } from '@heddle/api/utilities'
import { CatchUp } from '../anti-entropy/catch-up.ts'
import type { Pull } from '../anti-entropy/pull-plan.ts'
import { PULL_PROTOCOL, type PulledBlocks, pullFrom } from '../anti-entropy/pull-protocol.ts'
import { Leadership } from '../election/leadership.ts'
import { GossipError } from '../errors.ts'
import { deadline } from '../limits/deadline.ts'
import { CACHED_LARGE_BLOCKS, CATCH_UP_STALL_MS, MAX_CATCH_UP_WAIT_MS } from '../limits/limits.ts'
import type { Session } from '../links/session.ts'
import type { Topic } from '../network.ts'
import type { ResolvedOptions } from '../options.ts'
import { Chain, chainSink } from '../relay/chain.ts'
import { DirectDelivery } from '../relay/direct-delivery.ts'
import { blockMessage, claimMessage, Relay } from '../relay/relay.ts'
import type { Signed } from '../wire/messages.ts'
import { ChannelMetrics } from './channel-metrics.ts'
import type { ChannelNode } from './channel-node.ts'
import { loadFork, storeFork } from './fork-evidence.ts'
import { type GossipChange, publishEvent } from './gossip-events.ts'

export interface GossipChannelDeps {
  readonly host: PeerChannelHost
  readonly node: ChannelNode
  readonly options: ResolvedOptions
  /** Returns whether other peers of the organization may exist. */
  readonly mayFindOwn: () => boolean
}

/** Gossip for one channel on one peer: its topic, its leader election and its block sources. */
export class GossipChannel {
  readonly host: PeerChannelHost
  readonly name: string
  private readonly deps: GossipChannelDeps
  private readonly logger: Logger
  private readonly random: Random
  private readonly metrics: ChannelMetrics
  private readonly chain: Chain
  private readonly relay: Relay
  private readonly directDelivery: DirectDelivery
  private readonly catchUp: CatchUp
  private readonly deliver: DeliverClient
  /** Set while the peer catches up from the orderers, whatever its role, because its neighbors have pruned the blocks. */
  private isBackfilling = false
  private readonly leadership: Leadership
  private topic: Topic | undefined
  private readonly following = new AbortController()
  private follower: Promise<void> | undefined
  private readonly large = new BoundedMap<number, Block>(CACHED_LARGE_BLOCKS)
  private readonly blockCounts = { gossip: 0, pull: 0, orderer: 0 }
  private sample = { number: 0, hops: 0 }
  /** The neighbor that delivered each recent block. */
  private readonly senders = new BoundedMap<number, string>(64)
  private advancedAt: number
  /** The time since which this peer, as leader, has been far behind its followers. */
  private trailingSince: number | undefined
  private readonly joined = new Set<Session>()
  private readonly unwritableTicks = new Map<string, number>()
  private ended: Promise<void> | undefined
  private fork: { readonly block: number; readonly held: string; readonly other: string } | undefined

  constructor(deps: GossipChannelDeps) {
    const { host, options, node } = deps
    const { environment } = host
    const { clock } = environment
    this.deps = deps
    this.host = host
    this.name = host.channel
    this.logger = environment.logger.child({ subsystem: 'gossip', channel: host.channel })
    this.random = environment.random.fork(`gossip ${host.node} ${host.channel}`)
    this.metrics = new ChannelMetrics(environment.metrics, host.node, host.channel)
    this.advancedAt = clock.monotonic()
    const onMisbehavior = (peer: string, why: string): void => this.onMisbehavior(peer, why)
    const partyOf = (peer: string): string => {
      const mspId = node.sessions.get(peer)?.authenticated?.mspId
      return mspId === undefined || mspId === host.mspId ? peer : mspId
    }
    this.chain = new Chain({
      host,
      limits: options.chain,
      logger: this.logger,
      onAccepted: (block) => this.onAccepted(block),
      onFork: (held, other, from) => this.onFork(held, other, from),
      // A peer that no longer accepts blocks must not remain the leader.
      onEnded: () => this.stopInBackground(),
      flush: () => node.network.flush(),
    })
    this.directDelivery = new DirectDelivery({ clock, mesh: () => this.topic?.mesh() ?? [], wait: options.relay.confirmWait })
    this.relay = new Relay({
      chain: this.chain,
      clock,
      limits: options.relay,
      claim: (from, claim) => this.leadership.validate(claim, node.sessions.get(from)?.authenticated),
      fetch: (from, number, size) => this.catchUp.fetchAnnounced(from, number, size, this.following.signal),
      onSeen: (from, number) => this.catchUp.onHeight(from, number + 1),
      onMisbehavior,
      recordUseless: (from) => node.sessions.get(from)?.recordUseless() !== false,
      onAccepted: (block, from, { origin, sentAt }) => this.onGossipBlock(block, from, origin, Number(sentAt)),
      isBanned: (peer) => node.isBanned(peer),
      partyOf,
      reach: this.directDelivery,
    })
    this.catchUp = new CatchUp({
      chain: this.chain,
      limits: options.antiEntropy.pulls,
      clock,
      random: this.random.fork('pulls'),
      logger: this.logger,
      grace: clock.manual === true ? 0 : options.antiEntropy.grace,
      isBlockArriving: () => this.isBlockArriving,
      farLag: options.antiEntropy.farLag,
      maxBlockBytes: options.relay.maxBlockBytes,
      partyOf,
      fetch: (pull, signal) => this.pull(pull, signal),
      onPulled: ({ number }) => this.countBlock('pull', number),
      onMisbehavior,
    })
    this.deliver = new DeliverClient({
      source: host,
      sink: chainSink(this.chain, (block) => this.onOrdererBlock(block)),
      clock,
      random: this.random.fork('orderers'),
      logger: this.logger,
      backoff: options.deliverBackoff,
      beforeConnect: (signal) => this.waitForCatchUp(signal),
    })
    this.leadership = new Leadership({
      host,
      times: options.election,
      leaders: options.leaders,
      forwardsForeignClaims: options.scope === 'channel',
      random: this.random.fork('election'),
      logger: this.logger,
      send: (claim) => this.publish(claimMessage(claim)),
      onChange: (leads) => {
        this.metrics.leader.set(leads ? 1 : 0)
        this.emit({ event: leads ? 'leads' : 'follows' })
        if (leads) this.deliver.start()
        else if (!this.isBackfilling) void this.deliver.stop()
      },
    })
  }

  async start(): Promise<void> {
    const { host, options } = this.deps
    const stored = await loadFork(host.environment.disk, this.name)
    if (stored !== undefined) {
      this.recordFork(stored.held, stored.other)
      this.ended = Promise.resolve()
      host.reportFork(stored.held, stored.other)
      return
    }
    const topic = options.scope === 'channel' ? this.name : `${this.name}/${host.mspId}`
    const opened = await this.deps.node.network.topic(`heddle/1/${topic}`, {
      identify: (data) => this.relay.identify(data),
      validate: (from, data) => this.relay.validate(from, data),
      expects: (peer) => this.deps.node.sessions.get(peer)?.authenticated?.channels.has(this.name) === true,
    })
    // The channel was stopped while the topic was opening, so `stop` did not see it.
    if (this.ended !== undefined) return opened.stop()
    this.topic = opened
    for (const session of this.deps.node.neighborsIn(this.name)) this.admit(session)
    this.follower = this.followCommits()
    const { clock } = host.environment
    // A manual clock may never advance, so do not wait for a leader. Two leaders are harmless, and the first claim
    // resolves it.
    const alone = clock.manual === true || !this.deps.mayFindOwn()
    this.leadership.start(alone)
  }

  /** Stops all block sources immediately, and resolves when they have finished. */
  stop(): Promise<void> {
    this.ended ??= this.end()
    return this.ended
  }

  block(number: number): Promise<Block | undefined> {
    const large = this.large.get(number)
    return large === undefined ? this.host.block(number) : Promise.resolve(large)
  }

  /** Returns the state that is sent to neighbors. */
  state(): { channel: string; height: number; sample: number; hops: number; checked: number } {
    const { number: sample, hops } = this.sample
    return { channel: this.name, height: this.host.committed, sample, hops, checked: this.chain.next }
  }

  onNeighborState(
    session: Session,
    height: number,
    checked: number,
    sample: { readonly number: number; readonly hops: number },
    isNew: boolean,
  ): void {
    this.directDelivery.onVerifiedHeight(session.peer, checked)
    if (isNew) {
      this.admit(session)
      this.joined.add(session)
      this.emit({ event: 'neighbor-joined', ...describeNeighbor(session) })
    }
    if (sample.number > this.sample.number && this.senders.get(sample.number) === session.peer)
      this.recordHops(sample.number, sample.hops + 1)
    this.catchUp.onHeight(session.peer, height)
  }

  onNeighborLeft(session: Session): void {
    if (this.joined.delete(session)) this.emit({ event: 'neighbor-left', ...describeNeighbor(session) })
    this.topic?.expel(session.peer)
    this.catchUp.removePeer(session.peer)
    this.directDelivery.removePeer(session.peer)
    this.unwritableTicks.delete(session.peer)
  }

  get isLookingForLeader(): boolean {
    return this.topic !== undefined && this.ended === undefined && !this.leadership.isKnown
  }

  sendLeaderClaim(session: Session): void {
    const isRelevant = session.authenticated?.channels.has(this.name) && session.authenticated.mspId === this.host.mspId
    const { claim } = this.leadership
    if (isRelevant && claim !== undefined) session.send({ claim })
  }

  /** Handles a leadership claim from a neighbor's control stream. */
  async onClaim(from: string, claim: Signed): Promise<void> {
    if ((await this.leadership.validate(claim)) === 'reject') this.onMisbehavior(from, 'sent an invalid leadership claim')
  }

  /** Called when every reachable peer of the organization is a neighbor or a neighbor's neighbor. */
  onExplored(): void {
    if (this.isLookingForLeader) this.leadership.onExplored()
  }

  /** Runs periodic maintenance, about once a second. */
  tick(): void {
    const { topic, leadership, deliver } = this
    if (topic === undefined || this.ended !== undefined) return
    this.metrics.mesh.set(topic.mesh().length)
    this.metrics.neighbors.set(this.neighbors.length)
    this.metrics.lag.set(this.catchUp.lag)
    this.metrics.updateDuplicates(topic.duplicates())
    const unwritable = new Set(topic.unwritable())
    for (const peer of [...this.unwritableTicks.keys()]) if (!unwritable.has(peer)) this.unwritableTicks.delete(peer)
    for (const peer of unwritable) {
      const ticks = (this.unwritableTicks.get(peer) ?? 0) + 1
      this.unwritableTicks.set(peer, ticks)
      // gossipsub does not reopen a broken stream, so the connection must be reestablished.
      if (ticks > 2) this.deps.node.drop(peer, 'its topic stream is not writable')
    }
    this.isBackfilling = (this.isBackfilling || this.catchUp.isPruned) && this.catchUp.isBehind
    if (this.isBackfilling) deliver.start()
    else if (!leadership.leads) void deliver.stop()
    if (this.isBlockArriving) leadership.extend()
    if (this.catchUp.stalledForMs > 2 * CATCH_UP_STALL_MS) leadership.distrust()
    const { leaderTimeout } = this.deps.options.election
    if (leadership.leads && deliver.failingForMs > leaderTimeout && this.ownNeighbors.length > 0) leadership.stepDown()
    if (this.trailingForMs > leaderTimeout) leadership.stepDown()
    this.catchUp.pump()
    // A full queue means that this peer itself is the bottleneck.
    if (!this.chain.isFull) this.catchUp.warnIfStuck()
  }

  status(): Readonly<Record<string, unknown>> {
    const { chain, deliver, leadership } = this
    return {
      leader: leadership.leader,
      isLeader: leadership.leads,
      source: deliver.orderer,
      // The operations endpoint serves this object as JSON, so its keys must not change.
      neighbours: this.neighbors.map(({ peer, authenticated, joined }) => ({
        peer,
        node: authenticated?.binding.node ?? '',
        mspId: authenticated?.mspId ?? '',
        height: joined.get(this.name) ?? 0,
      })),
      mesh: this.topic?.mesh().length ?? 0,
      duplicates: this.topic?.duplicates() ?? 0,
      blocks: { ...this.blockCounts },
      hops: this.sample.hops,
      next: chain.next,
      waiting: chain.waiting,
      early: this.relay.waiting,
      undecided: this.directDelivery.undecided,
      lag: this.catchUp.lag,
      failures: deliver.failures,
      refused: { ...deliver.refused },
      ...(this.fork === undefined ? {} : { fork: this.fork }),
      node: this.deps.node.status(),
    }
  }

  private get neighbors(): Session[] {
    return this.deps.node.neighborsIn(this.name)
  }

  private get ownNeighbors(): Session[] {
    return this.neighbors.filter(({ authenticated }) => authenticated?.mspId === this.host.mspId)
  }

  /** Whether a gossiped block is on its way. Other organizations do not count, because they could delay this peer on purpose. */
  private get isBlockArriving(): boolean {
    const { topic, relay } = this
    return this.ownNeighbors.some(
      ({ peer, isTransferring }) => relay.fetches.has(peer) || (isTransferring && topic?.isReceiving(peer)),
    )
  }

  private get isBehindOwn(): boolean {
    return this.ownNeighbors.some(({ joined }) => (joined.get(this.name) ?? 0) > this.chain.next)
  }

  /**
   * How long this peer has been the leader while far behind its followers, for example after losing its ledger, in
   * milliseconds. The followers would get no new block until it has caught up.
   */
  private get trailingForMs(): number {
    const isTrailing = this.leadership.leads && this.catchUp.isFarBehind && this.isBehindOwn
    const now = this.host.environment.clock.monotonic()
    this.trailingSince = isTrailing ? (this.trailingSince ?? now) : undefined
    return now - (this.trailingSince ?? now)
  }

  private onMisbehavior(peer: string, why: string): void {
    this.metrics.misbehaved.add()
    this.emit({ event: 'misbehaved', peer, why })
    this.deps.node.ban(peer, why)
  }

  private admit(session: Session): void {
    if (this.deps.options.scope === 'channel' || session.authenticated?.mspId === this.host.mspId) this.topic?.admit(session.link)
  }

  private onAccepted(block: Block): void {
    this.advancedAt = this.host.environment.clock.monotonic()
    if (block.data.length > 0 && isLarge(block, this.deps.options.relay.maxInlineBytes)) {
      this.large.set(block.number, block)
    }
    // Deferred until the caller has continued, because the waiters may deliver the next block.
    queueMicrotask(() => {
      this.relay.onAdvanced()
      this.catchUp.pump()
      this.deps.node.stateUpdates.schedule(this.name)
    })
  }

  private onGossipBlock(block: Block, from: string, origin: string, sentAt: number): void {
    const milliseconds = Math.max(0, this.host.environment.clock.now() - sentAt)
    this.countBlock('gossip', block.number, { milliseconds })
    this.metrics.arrival.observe(milliseconds / 1000)
    this.senders.set(block.number, from)
    if (origin === from) this.recordHops(block.number, 1)
  }

  private countBlock(source: 'gossip' | 'pull' | 'orderer', block: number, about: { readonly milliseconds?: number } = {}): void {
    this.blockCounts[source]++
    this.metrics.countBlock(source)
    this.emit({ event: 'block', block, source, ...about })
  }

  private emit(change: GossipChange): void {
    publishEvent(this.host.node, this.name, change)
  }

  private recordHops(number: number, hops: number): void {
    this.sample = { number, hops }
    this.metrics.hops.observe(hops)
  }

  private onOrdererBlock(block: Block): void {
    this.countBlock('orderer', block.number)
    if (this.isBackfilling && !this.leadership.leads) return
    this.sample = { number: block.number, hops: 0 }
    const { node, options } = this.deps
    const now = Math.floor(this.host.environment.clock.now())
    void this.publish(blockMessage(block, options.relay.maxInlineBytes, node.network.self, now, this.topic?.directRecipients()))
  }

  private async publish(message: Uint8Array): Promise<void> {
    const { topic } = this
    if (topic === undefined) return
    try {
      const mesh = topic.mesh()
      const reached = new Set(await topic.publish(message))
      for (const peer of mesh) if (!reached.has(peer)) this.deps.node.drop(peer, 'its topic stream is not writable')
    } catch (error) {
      this.logger.warn({ err: error }, 'failed to publish message')
    }
  }

  private async pull(pull: Pull, signal: AbortSignal): Promise<PulledBlocks> {
    const { antiEntropy } = this.deps.options
    const session = this.deps.node.sessions.get(pull.source)
    if (session === undefined) throw new GossipError('GOSSIP_REFUSED', 'the peer has disconnected')
    const { signal: ended, done } = deadline(this.host.environment.clock, antiEntropy.pullTimeout, signal)
    try {
      const stream = await session.link.open(PULL_PROTOCOL, ended)
      ended.addEventListener('abort', () => stream.abort(), { once: true })
      return await pullFrom(stream, this.name, pull)
    } catch (error) {
      if (signal.aborted || !ended.aborted) throw error
      const seconds = antiEntropy.pullTimeout / 1_000
      throw new GossipError('GOSSIP_STREAM_BROKEN', `no response within ${seconds} s`, {}, { cause: error })
    } finally {
      done()
    }
  }

  /** Waits until this peer has the blocks that its neighbors have, so that the orderers need not send them. */
  private async waitForCatchUp(signal: AbortSignal): Promise<void> {
    const { clock } = this.host.environment
    const latest = clock.monotonic() + MAX_CATCH_UP_WAIT_MS
    while (!signal.aborted && this.catchUp.lag > 0 && clock.monotonic() - this.advancedAt < CATCH_UP_STALL_MS) {
      // A leader publishes what it pulls, and the peers on its topic would ban it for a flood of blocks that they have.
      if (clock.monotonic() >= latest && this.deps.options.scope === 'organization' && !this.isBehindOwn) return
      await new Promise<void>((resolve) => {
        const done = (): void => {
          timer.cancel()
          signal.removeEventListener('abort', done)
          resolve()
        }
        const timer = clock.setTimer(CATCH_UP_STALL_MS / 2, done)
        signal.addEventListener('abort', done, { once: true })
        void this.chain.advance().then(done)
      })
    }
  }

  private async followCommits(): Promise<void> {
    const { host } = this
    try {
      for await (const block of host.blocks(host.committed, this.following.signal)) {
        this.large.delete(block.number - CACHED_LARGE_BLOCKS)
        this.deps.node.stateUpdates.schedule(this.name)
      }
    } catch {
      // The channel has halted and logs the reason itself.
    }
  }

  private async onFork(held: Block, other: Block, from: string): Promise<void> {
    this.recordFork(held, other)
    this.logger.fatal(
      { from, ...this.fork },
      'fork detected: the orderers signed two blocks at one height; halting the channel and storing both',
    )
    try {
      await storeFork(this.host.environment.disk, this.name, { held, other })
    } finally {
      this.host.reportFork(held, other)
      // Not awaited, because stopping waits for the caller.
      this.stopInBackground()
    }
  }

  private recordFork(held: Block, other: Block): void {
    const hex = (block: Block): string => Buffer.from(block.hash()).toString('hex')
    this.fork = { block: other.number, held: hex(held), other: hex(other) }
    this.emit({ event: 'forked', ...this.fork })
  }

  private stopInBackground(): void {
    queueMicrotask(() => {
      this.stop().catch((err: unknown) => this.logger.error({ err }, 'failed to stop gossip for the channel'))
    })
  }

  private async end(): Promise<void> {
    // Blocks that arrive while the resignation is being sent are ignored.
    this.following.abort()
    await this.leadership.stop()
    this.relay.stop()
    this.directDelivery.stop()
    const ends = [this.deliver.stop(), this.catchUp.stop(), this.chain.stop(), this.follower]
    await Promise.all([...ends, this.topic?.stop()])
    this.large.clear()
  }
}

function describeNeighbor({ peer, authenticated }: Session): { peer: string; neighbor: string; mspId: string } {
  return { peer, neighbor: authenticated?.binding.node ?? '', mspId: authenticated?.mspId ?? '' }
}

function isLarge(block: Block, maxInlineBytes: number): boolean {
  let bytes = 0
  for (const entry of block.data) bytes += entry.length
  // The encoded size decides, so blocks near the limit are cached as well.
  return bytes > maxInlineBytes * 0.9
}
