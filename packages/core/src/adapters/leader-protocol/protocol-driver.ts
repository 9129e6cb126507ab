import { microtask } from '../../concurrency/microtask.ts'
import type { LeaderDriver, LeaderPipeline, LeaderTiming, Proposal } from '../../flow/order/leader/driver.ts'
import { violation } from '../../flow/order/leader/violation.ts'
import { HeddleError, messageOf } from '../../model/errors.ts'
import type { LeaderHost, LeaderProtocol } from '../../ports/leader-protocol.ts'
import type { Awaitable } from '../../ports/lifecycle.ts'
import { PluginError } from '../../ports/network-errors.ts'
import type { ChannelHost, Tip } from '../../ports/ordering-service.ts'
import { metadataOf, type Position, positionOf } from './position.ts'
import { decodeMessage, encodeMessage, type ProtocolMessage } from './protocol-messages.ts'
import { ProtocolStore } from './protocol-store.ts'
import { type OpenBatch, openBatch, sealBatch } from './sealed-batch.ts'

/** Larger messages are not urgent: heartbeats that queue behind a batch would trigger an election. */
const URGENT_MESSAGE_BYTES = 1024
const NONE = new Uint8Array(0)

export interface ProtocolDriverDeps {
  readonly pipeline: LeaderPipeline
  readonly timing: LeaderTiming
  readonly isStateless: boolean
  readonly join: (host: LeaderHost) => LeaderProtocol
}

/** Runs a LeaderProtocol: gives it opaque batches, messages and storage, and checks what it commits. */
export class ProtocolDriver implements LeaderDriver {
  readonly timing: LeaderTiming
  readonly isInstant: boolean
  readonly isConsenter = true
  readonly unavailableReason = undefined
  private readonly deps: ProtocolDriverDeps
  private readonly pipeline: LeaderPipeline
  private readonly host: ChannelHost
  private readonly store: ProtocolStore
  private protocol: LeaderProtocol | undefined
  /** Resolves when the protocol has started. */
  private started: Promise<unknown> = Promise.resolve()
  private readonly stopping = Promise.withResolvers<void>()
  private position: Position
  private chainDurable: Promise<void> = Promise.resolve()
  /** The last index that the protocol has reported since it started. */
  private reported = 0
  /** The term that this node leads, or 0, and the last one that it has led. */
  private leading = 0
  private lastLed = 0
  private askedAt = Number.NEGATIVE_INFINITY
  private state: 'starting' | 'running' | 'stopped' = 'starting'

  constructor(deps: ProtocolDriverDeps) {
    this.deps = deps
    this.timing = deps.timing
    this.isInstant = deps.isStateless
    this.pipeline = deps.pipeline
    this.host = deps.pipeline.host
    this.store = new ProtocolStore(this.host)
    this.position = positionOf(this.host.tip)
  }

  start(): Promise<void> {
    const started = this.startProtocol()
    this.started = started.catch(() => {})
    return started
  }

  async stop(): Promise<void> {
    this.state = 'stopped'
    this.stopping.resolve()
    await Promise.all([this.protocol?.stop?.(), this.store.close()])
  }

  propose({ term, number, envelopes, config }: Proposal): boolean {
    this.offer({ term, number, isConfig: config !== undefined, envelopes: envelopes.map(({ bytes }) => bytes) })
    return true
  }

  send(to: string, message: ProtocolMessage): void {
    if (this.state === 'stopped') return
    const { host } = this
    const bytes = encodeMessage(host.genesisHash, message)
    if (to === host.node) void this.started.then(() => this.receive(to, bytes))
    else host.send(to, bytes, bytes.length <= URGENT_MESSAGE_BYTES && message.kind !== 'forward')
  }

  receive(from: string, bytes: Uint8Array): void {
    const message = this.state === 'running' ? decodeMessage(this.host.genesisHash, bytes) : undefined
    // Other orderers may only follow the chain.
    if (message === undefined || (message.kind !== 'height-request' && !this.host.members.includes(from))) return
    if (message.kind === 'protocol') this.call('receive', () => this.protocol!.receive?.(from, message.data))
    else if (message.kind === 'position-request') this.reportPosition(from)
    else if (message.kind === 'position') void this.advanceTo(message.position)
    else this.pipeline.receive(from, message)
  }

  adopted(tip: Tip, durable: Promise<void>): void {
    this.chainDurable = durable
    const position = positionOf(tip)
    if (position.index > this.position.index) this.skipTo(position)
  }

  status(): Readonly<Record<string, unknown>> {
    return { lastIndex: this.position.index, ...(this.state === 'running' && this.protocol!.status?.()) }
  }

  private async startProtocol(): Promise<void> {
    if (!this.deps.isStateless) {
      const saved = await this.store.open()
      if (saved.block === this.host.tip.number && saved.index > this.position.index) this.position = saved
    }
    await this.host.recovery?.complete()
    if (this.isStopped) return
    this.pipeline.setLeader(undefined, 0)
    this.protocol = this.deps.join(this.leaderHost())
    // It may be waiting for a `save` that has failed.
    await Promise.race([this.protocol.start(), this.stopping.promise])
    if (!this.isStopped) this.state = 'running'
  }

  private get isStopped(): boolean {
    return this.state === 'stopped'
  }

  private leaderHost(): LeaderHost {
    const driver = this
    const { host, store, pipeline } = this
    const { clock, disk, logger, random } = host.environment
    return {
      node: host.node,
      get members() {
        return host.members.toSorted()
      },
      get lastIndex() {
        return driver.position.index
      },
      get lastTerm() {
        return driver.position.term
      },
      state: store.state,
      hasLostState: store.isLost,
      storage: { disk, folder: `${store.folder}/files` },
      logger: logger.child({ subsystem: 'consensus', channel: host.channel }),
      random: random.fork(`consensus ${host.channel} ${host.node} ${clock.monotonic()}`),
      save: (state) => {
        if (this.deps.isStateless) throw new TypeError('a stateless protocol cannot save a state')
        return this.save({ state })
      },
      send: (to, data) => this.send(to, { kind: 'protocol', data }),
      setTimer: (name, delay, task) =>
        pipeline.timers.set(`protocol ${name}`, clock.monotonic() + delay, () => this.call(`timer ${name}`, task)),
      setLeader: (leader, term) => this.call('setLeader', () => this.setLeader(leader, term)),
      commit: (index, batch) => this.call('commit', () => this.commit(index, batch)),
      catchUp: (member) => {
        if (clock.monotonic() - this.askedAt < this.timing.heartbeat) return
        this.askedAt = clock.monotonic()
        this.send(member, { kind: 'position-request' })
      },
    }
  }

  private setLeader(leader: string | undefined, term: number): void {
    if (leader !== this.host.node) this.leading = 0
    else if (term !== this.leading || term === 0) {
      if (!Number.isSafeInteger(term) || term <= this.lastLed || term === this.position.term)
        throw violation('new-term', `this node cannot lead term ${term}`)
      this.leading = this.lastLed = term
      // Once this is committed, no batch of an earlier term can be, and the leader knows the number of the next block.
      this.offer({ term, number: 0, isConfig: false, envelopes: [] })
    }
    this.pipeline.setLeader(leader, term)
  }

  private offer(batch: OpenBatch): void {
    void this.started.then(() => {
      if (this.leading === batch.term) this.call('propose', () => this.protocol!.propose(sealBatch(this.host.genesisHash, batch)))
    })
  }

  private commit(index: number, bytes: Uint8Array): void {
    const { position, host } = this
    if (index === this.reported) throw violation('once', `index ${index} was reported twice`)
    if (!Number.isSafeInteger(index) || index < this.reported || index > position.index + 1)
      throw violation('in-order', `index ${index} was reported after index ${position.index}`)
    this.reported = index
    const batch = bytes instanceof Uint8Array ? openBatch(host.genesisHash, bytes) : undefined
    if (batch === undefined) throw violation('unaltered', `index ${index} does not hold a batch that a leader has proposed`)
    if (index <= position.index) return
    const { term, number, isConfig, envelopes } = batch
    if (envelopes.length === 0) {
      if (term === position.term) throw violation('once', `index ${index} starts term ${term} again`)
      // A later leader may inherit the first batch of a term that never got further.
      this.position = { ...position, index, term: Math.max(term, position.term) }
      this.savePosition()
      this.pipeline.commit(this.position.term)
      return
    }
    const what = `index ${index} holds block ${number} of term ${term}, but the chain has block ${host.tip.number} and is in term ${position.term}`
    if (term === position.term && number <= host.tip.number) throw violation('once', what)
    if (term !== position.term || number !== host.tip.number + 1) throw violation('in-order', what)
    this.position = { index, term, block: number }
    const consenterMetadata = this.deps.isStateless ? NONE : metadataOf(this.position)
    this.chainDurable = this.pipeline.commit(term, { batch: { envelopes, isConfig }, consenterMetadata })!.durable
  }

  /** Only durable blocks can be fetched. */
  private reportPosition(to: string): void {
    const { position } = this
    this.chainDurable.then(
      () => this.send(to, { kind: 'position', position }),
      // The chain has halted.
      () => {},
    )
  }

  private async advanceTo(position: Position): Promise<void> {
    const { host } = this
    if (position.index <= this.position.index || this.pipeline.follower.isPulling) return
    await this.pipeline.follower
      .pull(position.block)
      .catch((err: unknown) => host.environment.logger.debug({ err, ...position }, 'failed to fetch missing blocks'))
    if (this.isStopped || host.tip.number !== position.block || position.index <= this.position.index) return
    this.skipTo(position)
    this.savePosition()
  }

  private skipTo(position: Position): void {
    this.position = position
    this.pipeline.commit(position.term)
    microtask(() => {
      if (this.state === 'running' && this.position === position) this.call('caughtUp', () => this.protocol!.caughtUp?.())
    })
  }

  private savePosition(): void {
    if (!this.deps.isStateless) void this.save()
  }

  /** It never rejects, so that a protocol need not handle what halts the channel anyway. */
  private save(change?: { readonly state: unknown }): Promise<void> {
    const saved = this.store.save(this.position, this.chainDurable, change)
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
