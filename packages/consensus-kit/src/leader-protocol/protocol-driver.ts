import { HeddleError } from '@heddle/api'
import type { LeaderHost, LeaderProtocol } from '@heddle/api/internal/ports/leader-protocol'
import { PluginError } from '@heddle/api/internal/ports/network-errors'
import { SerializedIdentity } from '@heddle/api/model'
import type { ChannelHost, RecoveryStanding, Tip } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Awaitable, Logger } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import type { BatchProposal, LeaderDriver, LeaderPipeline, LeaderTiming } from '../leader/driver.ts'
import { violation } from '../violation.ts'
import { Abridger } from './abridger.ts'
import { BatchSequence } from './batch-sequence.ts'
import { BootstrapProbe } from './bootstrap-probe.ts'
import { membersOf } from './member-list.ts'
import { type BatchPosition, positionOf } from './position.ts'
import { decodeMessage, encodeMessage, type ProtocolMessage } from './protocol-messages.ts'
import { type BootstrapResult, ProtocolStore } from './protocol-store.ts'
import { type OpenBatch, sealBatch } from './sealed-batch.ts'

/** Larger messages are not urgent: heartbeats that queue behind a batch would trigger an election. */
const URGENT_MESSAGE_BYTES = 1024
/** These stay in order, however small. A position that overtook batches would make the member fetch their blocks too. */
const NEVER_URGENT: readonly ProtocolMessage['kind'][] = ['forward', 'abridged', 'position']

export interface ProtocolDriverDeps {
  readonly pipeline: LeaderPipeline
  readonly timing: LeaderTiming
  readonly isStateless: boolean
  readonly join: (host: LeaderHost) => LeaderProtocol
}

/** Runs a LeaderProtocol: gives it members, opaque batches, messages and storage. */
export class ProtocolDriver implements LeaderDriver {
  readonly timing: LeaderTiming
  readonly isInstant: boolean
  readonly isConsenter: boolean
  private readonly deps: ProtocolDriverDeps
  private readonly pipeline: LeaderPipeline
  private readonly host: ChannelHost
  private readonly logger: Logger
  /** The MSP ID of each member in the channel config. */
  private readonly listed: ReadonlyMap<string, string>
  private readonly store: ProtocolStore
  private readonly sequence: BatchSequence
  private readonly abridger: Abridger
  /** Resolves when the protocol has started. */
  private readonly started = Promise.withResolvers<void>()
  private readonly stopping = Promise.withResolvers<void>()
  /** When each member was asked for its position, until it answers. */
  private readonly askedAt = new Map<string, number>()
  /** The listed members that no recovery has excluded. It is empty until the protocol starts. */
  private members: readonly string[] = []
  private probe: BootstrapProbe | undefined
  private protocol: LeaderProtocol | undefined
  /** The term that this node leads, or 0, and the highest one that it must not lead any more. */
  private leading = 0
  private highestUsedTerm = 0
  private state: 'opening' | 'open' | 'running' | 'stopped' = 'opening'

  /** @throws OrderError ORDER_CONFIG_REFUSED if the channel config lists no members */
  constructor(deps: ProtocolDriverDeps) {
    const { pipeline, isStateless } = deps
    const { host } = pipeline
    this.deps = deps
    this.timing = deps.timing
    this.isInstant = isStateless
    this.pipeline = pipeline
    this.host = host
    this.logger = host.environment.logger.child({ subsystem: 'consensus', channel: host.channel })
    this.listed = isStateless ? new Map([[host.node, '']]) : membersOf(host.genesisConfig)
    this.isConsenter = this.listed.has(host.node)
    this.store = new ProtocolStore(host)
    this.sequence = new BatchSequence(pipeline, !isStateless)
    this.abridger = new Abridger(host, deps.timing.electionTimeout / 2)
  }

  get unavailableReason(): string | undefined {
    if (this.probe?.isExcluded) return 'a recovery has excluded this orderer'
    return this.lostBlock === undefined
      ? undefined
      : `this orderer has lost the blocks up to ${this.lostBlock}, and is fetching them`
  }

  async start(): Promise<void> {
    const { host, store, pipeline, timing } = this
    const { isStateless } = this.deps
    if (this.isConsenter && !isStateless) await store.open([...this.listed.keys()])
    if (host.recovery.isPending) await host.recovery.complete()
    if (this.isStopped) return
    this.state = 'open'
    if (!this.isConsenter) return pipeline.follower.follow()
    pipeline.setLeader(undefined, 0)
    const { admitted, incarnation: own } = store.stored
    if (this.lostBlock !== undefined) return this.fetchLostBlocks()
    if (isStateless || admitted !== undefined) return this.startProtocol(admitted)
    const others = [...this.listed.keys()].filter((name) => name !== host.node)
    this.probe = new BootstrapProbe({ pipeline, timing, own, others, send: (to, message) => this.send(to, message) })
    const joined = this.probe.outcome.then((outcome) => this.completeBootstrap(outcome))
    // The other members may not start before this one has.
    if (others.length === 0) await Promise.race([joined, this.stopping.promise])
    else this.call('start', () => joined)
  }

  async stop(): Promise<void> {
    this.state = 'stopped'
    this.stopping.resolve()
    await Promise.all([this.protocol?.stop?.(), this.store.close()])
  }

  propose({ term, number, envelopes, config }: BatchProposal): boolean {
    this.sealAndPropose({ term, number, isConfig: config !== undefined, envelopes: envelopes.map(({ bytes }) => bytes) })
    return true
  }

  send(to: string, message: ProtocolMessage): void {
    if (this.isStopped) return
    const { host } = this
    const bytes = encodeMessage(host.genesisHash, message)
    const isUrgent = bytes.length <= URGENT_MESSAGE_BYTES && !NEVER_URGENT.includes(message.kind)
    if (!isUrgent) this.abridger.sent(to, bytes.length)
    if (to === host.node) void this.started.promise.then(() => this.handle(to, decodeMessage(host.genesisHash, bytes)!))
    else host.send(to, bytes, isUrgent)
  }

  receive(from: string, bytes: Uint8Array, identity: Uint8Array): void {
    const message = this.state === 'opening' ? undefined : decodeMessage(this.host.genesisHash, bytes)
    if (message === undefined) return
    // Any orderer may follow the chain.
    if (message.kind === 'height-request' || message.kind === 'height') this.pipeline.receive(from, message)
    else if (!this.isConsenter || this.listed.get(from) !== SerializedIdentity.decode(identity).mspid) return
    else if (message.kind === 'probe-request') this.answerProbe(from, message.id)
    else if (message.kind === 'probe-response') this.probe?.handle(from, message)
    else this.handle(from, message)
  }

  adopted(tip: Tip): void {
    const position = positionOf(tip)
    if (position.index > this.sequence.position.index) this.skipTo(position)
  }

  leaderless(): void {
    const waitingFor = this.probe?.waitingFor ?? []
    const advice = 'start them, or restore the connection to them'
    if (waitingFor.length > 0) this.logger.warn({ waitingFor }, `consensus starts once all members have answered; ${advice}`)
  }

  status(): Readonly<Record<string, unknown>> {
    if (!this.isConsenter) return { role: 'none' }
    const own = this.state === 'running' ? this.protocol!.status?.() : { waitingFor: this.probe?.waitingFor ?? [] }
    return { lastIndex: this.sequence.position.index, ...own }
  }

  get standing(): RecoveryStanding | undefined {
    if (!this.isConsenter) return undefined
    const { admitted, state } = this.store.stored
    // A member of a new channel has no state either, but it has no blocks.
    const isLost =
      admitted === undefined ? this.probe !== undefined && this.host.tip.number > this.host.genesisNumber : admitted.isLost
    const hasLostState = (isLost && state === undefined) || (this.state === 'running' && this.protocol!.hasLostState === true)
    return { hasLostState, needsReadmission: this.probe?.isExcluded === true }
  }

  private get isStopped(): boolean {
    return this.state === 'stopped'
  }

  /** The saved position's block, if the chain lacks it. Blocks are durable before the position is, so a crash cannot cause that. */
  private get lostBlock(): number | undefined {
    const block = this.store.stored.position?.block ?? 0
    return block > this.host.tip.number ? block : undefined
  }

  /** The chain is the protocol's log. A member that voted without a part of it could help to decide those blocks differently. */
  private fetchLostBlocks(): void {
    const { lostBlock, pipeline, host } = this
    if (lostBlock === undefined) {
      this.call('start', () => this.startProtocol(this.store.stored.admitted))
      return
    }
    void pipeline.follower.tryPull(lostBlock)
    pipeline.timers.set('lost blocks', host.environment.clock.monotonic() + this.timing.heartbeat, () => this.fetchLostBlocks())
  }

  /** With other excluded members this node could form a second majority. */
  private haltAsExcluded(by: string): void {
    const message = `${by} has recovered ${this.host.channel} without this orderer; restart it to follow the chain`
    const halt = () => this.pipeline.fail(new OrderError('ORDER_MEMBER_EXCLUDED', message, { by }))
    this.state = 'stopped'
    this.store.save({ isExcluded: true }, this.pipeline.chainDurable()).then(halt, halt)
  }

  private async completeBootstrap(admitted: BootstrapResult): Promise<void> {
    this.probe = undefined
    await this.save({ admitted })
    await this.startProtocol(admitted)
  }

  private async startProtocol(admitted: BootstrapResult | undefined): Promise<void> {
    const { sequence } = this
    const saved = this.store.stored.position
    if (saved?.block === this.host.tip.number && saved.index > sequence.position.index) sequence.skipTo(saved)
    this.highestUsedTerm = sequence.position.term
    this.members = [...this.listed.keys()].filter((name) => !admitted?.excluded.includes(name))
    this.protocol = this.deps.join(this.leaderHost(admitted?.isLost === true))
    // It may be waiting for a `save` that has failed.
    await Promise.race([this.protocol.start(), this.stopping.promise])
    if (!this.isStopped) this.state = 'running'
    this.started.resolve()
  }

  private handle(from: string, message: ProtocolMessage): void {
    if (this.state !== 'running') return
    if (!this.members.includes(from)) {
      if (message.kind !== 'excluded') this.send(from, { kind: 'excluded' })
    } else if (message.kind === 'excluded') this.haltAsExcluded(from)
    else if ('data' in message) {
      const restored = from === this.host.node ? message : this.abridger.restore(from, message.data)
      if (restored !== undefined) this.call('receive', () => this.protocol!.receive?.(from, restored.data))
    } else if (message.kind === 'position-request') this.reportPosition(from)
    else if (message.kind === 'position' && this.askedAt.delete(from)) void this.advanceTo(message.position)
    else if (message.kind === 'forward' || message.kind === 'forward-ack') this.pipeline.receive(from, message)
  }

  private leaderHost(isLost: boolean): LeaderHost {
    const { host, store, pipeline, sequence } = this
    const { clock, disk, random } = host.environment
    return {
      node: host.node,
      members: this.members,
      get lastIndex() {
        return sequence.position.index
      },
      get lastTerm() {
        return sequence.position.term
      },
      state: store.state,
      hasLostState: isLost && store.stored.state === undefined,
      storage: { disk, folder: `${store.folder}/files` },
      logger: this.logger,
      random: random.fork(`consensus ${host.channel} ${host.node} ${clock.monotonic()}`),
      save: (state) => {
        if (this.deps.isStateless) throw new TypeError('a stateless protocol cannot save a state')
        return this.save({ state })
      },
      send: (to, data) => this.send(to, to === host.node ? { kind: 'protocol', data } : this.abridger.abridge(to, data)),
      setTimer: (name, delay, task) =>
        pipeline.timers.set(`protocol ${name}`, clock.monotonic() + delay, () => this.call(`timer ${name}`, task)),
      setLeader: (leader, term) => this.call('setLeader', () => this.setLeader(leader, term)),
      commit: (index, batch) =>
        this.call('commit', () => (sequence.commit(index, batch, this.leading) ? this.savePosition() : undefined)),
      catchUp: (member) => {
        if (clock.monotonic() - (this.askedAt.get(member) ?? Number.NEGATIVE_INFINITY) < this.timing.heartbeat) return
        this.askedAt.set(member, clock.monotonic())
        this.send(member, { kind: 'position-request' })
      },
    }
  }

  private setLeader(leader: string | undefined, term: number): void {
    if (!Number.isSafeInteger(term) || (leader !== undefined && term < 1)) throw violation('new-term', `${term} is not a term`)
    if (leader !== this.host.node) this.leading = 0
    else if (term !== this.leading) {
      // A term below the last committed one is not refused: a fetch may have overtaken a correct candidate.
      if (term <= this.highestUsedTerm || term === this.sequence.position.term)
        throw violation('new-term', `this node cannot lead term ${term}`)
      this.leading = this.highestUsedTerm = term
      // Once this is committed, no batch of an earlier term can be, and the leader knows the number of the next block.
      this.sealAndPropose({ term, number: 0, isConfig: false, envelopes: [] })
    }
    this.pipeline.setLeader(leader, term)
  }

  private sealAndPropose(batch: OpenBatch): void {
    void this.started.promise.then(() => {
      if (this.leading === batch.term) this.call('propose', () => this.protocol!.propose(sealBatch(this.host.genesisHash, batch)))
    })
  }

  private answerProbe(to: string, requester: number): void {
    const { incarnation, admitted } = this.store.stored
    const [isBootstrapped, knowsRequester] = [admitted !== undefined, admitted?.ids[to] === requester]
    const { excluded, block } = admitted ?? { ...incarnation, block: this.host.tip.number }
    this.send(to, { kind: 'probe-response', requester, id: incarnation.id, isBootstrapped, knowsRequester, block, excluded })
  }

  /** Only durable blocks can be fetched. */
  private reportPosition(to: string): void {
    const { position } = this.sequence
    this.pipeline.chainDurable().then(
      () => this.send(to, { kind: 'position', position }),
      // The chain has halted.
      () => {},
    )
  }

  private async advanceTo(position: BatchPosition): Promise<void> {
    const { host, sequence } = this
    if (position.index <= sequence.position.index) return
    await this.pipeline.follower.tryPull(position.block)
    if (this.isStopped || host.tip.number !== position.block || position.index <= sequence.position.index) return
    this.skipTo(position)
    this.savePosition()
  }

  private skipTo(position: BatchPosition): void {
    this.sequence.skipTo(position)
    if (this.state === 'running') this.call('caughtUp', () => this.protocol!.caughtUp?.())
  }

  private savePosition(): void {
    if (!this.deps.isStateless) void this.save({})
  }

  /** It never rejects, so that a protocol need not handle what halts the channel anyway. */
  private save(change: Parameters<ProtocolStore['save']>[0]): Promise<void> {
    const { position } = this.sequence
    const saved = this.store.save({ ...change, position }, this.pipeline.chainDurable())
    return new Promise((resolve) => {
      saved.then(
        () => (this.isStopped ? undefined : resolve()),
        (error: Error) => this.pipeline.fail(error),
      )
    })
  }

  /** Runs code of the protocol, or on its behalf. A failure halts the channel. */
  private call(name: string, task: () => Awaitable<void>): void {
    if (this.isStopped) return
    const fail = (cause: unknown): void => {
      const message = `the ordering protocol failed in ${name}: ${messageOf(cause)}`
      const data = { node: this.host.node, function: name }
      this.pipeline.fail(cause instanceof HeddleError ? cause : new PluginError('PLUGIN_FAILED', message, data, { cause }))
    }
    try {
      const result = task()
      if (result instanceof Promise) result.catch(fail)
    } catch (error) {
      fail(error)
    }
  }
}
