import type { OrderingService } from '@heddle/api'
import { handled } from '@heddle/api/internal/concurrency/handled'
import type { Block } from '@heddle/api/ledger'
import type {
  ChannelHost,
  ConfigSubmission,
  Consenter,
  Ordered,
  RecoveryStanding,
  Submission,
  Tip,
} from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Logger } from '@heddle/api/utilities'
import { backoffDelay, messageOf, sleep } from '@heddle/api/utilities'
import type { MigrationSupport } from '@heddle/core/internal/extension-points/migration-support'
import type { CatchUp } from '@heddle/core/internal/order/catch-up'
import type { Handover } from '@heddle/core/internal/order/epoch'
import type { OrderedChain } from '@heddle/core/internal/order/ordered-chain'
import type { OrdererSet } from '@heddle/core/internal/order/orderer-set'
import type { ChannelRecovery } from '../recovery/channel-recovery.ts'
import { type ChainPosition, ChainPositions } from './chain-positions.ts'
import { EpochFence, messageService } from './epoch-fence.ts'
import { EPOCH_CONFIRMATION_TIMEOUT_MS, EPOCH_WATCH_INTERVAL_MS, FOLLOW_INTERVAL_MS, TAKEOVER_MAX_BACKOFF_MS } from './limits.ts'

/** What an orderer knows about the plugins of its network, and the nodes that run them. */
export interface PluginAssignment extends MigrationSupport {
  /** Whether an orderer is meant to run the plugin for a consensus type. */
  isOrderer(node: string, consensusType: string): boolean
  /** Whether the network has other plugins too, and this orderer runs none of them. */
  isNewcomer(consensusType: string): boolean
}

interface ConsensusSwitchDeps {
  readonly consenter: Consenter
  readonly host: ChannelHost
  readonly chain: OrderedChain
  readonly nodes: OrdererSet
  readonly catchUp: CatchUp
  readonly recovery: ChannelRecovery
  /** Undefined if the orderer has one plugin, and rejects a change of consensus type. */
  readonly migration: PluginAssignment | undefined
}

/** The ordering service of one epoch. */
interface EpochService {
  readonly fence: EpochFence
  readonly service: OrderingService
  isStarted: boolean
}

/**
 * The ordering service of a channel across migrations. It runs the plugin that the chain's current configuration names, and replaces
 * it at each handover block. If this node does not run that plugin, it follows the chain by fetching blocks.
 *
 * It stores nothing: after a restart, the chain alone determines what runs.
 */
export class ConsensusSwitch implements OrderingService {
  readonly failed: Promise<never>
  private readonly failure = Promise.withResolvers<never>()
  private readonly base: ChannelHost
  private readonly chain: OrderedChain
  private readonly recovery: ChannelRecovery
  private readonly migration: PluginAssignment | undefined
  private readonly logger: Logger
  private readonly positions: ChainPositions
  private readonly stopped = new AbortController()
  /** Aborted to make the loop run again immediately. */
  private wakeUp = new AbortController()
  private loop: Promise<void> | undefined
  private active: EpochService | undefined
  /** The services that are stopping, by consensus type. A plugin serves one epoch of a channel at a time. */
  private readonly retiring = new Map<string, Promise<void>>()
  /** Resolves when the block that starts the current epoch is durable. */
  private epochStored: Promise<void> = Promise.resolve()
  /** The start of the last epoch whose first block is durable. */
  private storedEpoch: number
  /** An epoch that is known to have ended, although this node lacks its handover block. */
  private endedEpoch: number | undefined
  /** While set, the plugin waits for another orderer to confirm the current epoch, at most until this monotonic time. */
  private confirmBy: number | undefined
  /** Whether another orderer has responded since the start, or since the last announcement. */
  private isInformed = false
  private takeoverError: string | undefined
  /** Why the last attempt to fetch blocks failed. */
  private followError: string | undefined

  constructor(private readonly deps: ConsensusSwitchDeps) {
    const { channel, environment } = deps.host
    this.base = deps.host
    this.chain = deps.chain
    this.recovery = deps.recovery
    this.migration = deps.migration
    this.failed = handled(this.failure.promise)
    this.logger = environment.logger.child({ subsystem: 'order', channel })
    this.positions = new ChainPositions(channel, environment, deps.nodes.members)
    this.storedEpoch = this.chain.epoch.number
    this.chain.onHandover((handover) => this.handOver(handover))
  }

  private get consensusType(): string {
    return this.chain.config.ordering.consensusType
  }

  async start(): Promise<void> {
    const position = (): ChainPosition => ({ last: this.chain.tail.height - 1, epoch: this.storedEpoch })
    if (this.migration !== undefined)
      this.positions.serve(position, () => {
        this.isInformed = false
        this.wakeUp.abort()
      })
    // A recovery may wait for peers, which may not start before this orderer has.
    const delayed = Promise.withResolvers<void>()
    const begun = this.begin(delayed.resolve).then(() => {
      if (this.migration !== undefined) this.loop = this.run(this.migration)
    })
    begun.catch((error: Error) => void delayed.promise.then(() => this.failure.reject(error)))
    await Promise.race([begun, delayed.promise])
  }

  /** Recovers the chain if necessary, and starts the plugin that it names. */
  private async begin(onDelay: () => void): Promise<void> {
    const { migration, recovery, stopped } = this
    if (recovery.isDue) {
      // A stop waits for this, but not for the plugin's start, which may be blocked.
      this.loop = recovery.fetch(stopped.signal, onDelay)
      await this.loop
      await this.epochStored
    }
    if (stopped.signal.aborted || this.chain.halted !== undefined || migration?.runs(this.consensusType) === false) return
    recovery.resume(stopped.signal)
    // The chain of a node that is new or was retired may end in an earlier epoch of the same plugin. Ordering there would fork it.
    if (migration?.isNewcomer(this.consensusType) === true)
      this.confirmBy = this.base.environment.clock.monotonic() + EPOCH_CONFIRMATION_TIMEOUT_MS
    else await this.startService(this.join())
  }

  async stop(): Promise<void> {
    this.stopped.abort()
    this.wakeUp.abort()
    if (this.migration !== undefined) this.positions.withdraw()
    try {
      if (this.active !== undefined) await this.stopService(this.active)
    } finally {
      await this.loop
      await Promise.all(this.retiring.values())
    }
  }

  submit(submission: Submission, signal?: AbortSignal): Promise<Ordered> {
    return this.active?.isStarted === true ? this.active.service.submit(submission, signal) : Promise.reject(this.unavailable())
  }

  async configure(submission: ConfigSubmission, signal?: AbortSignal): Promise<Ordered> {
    const { active } = this
    if (active?.isStarted !== true) throw this.unavailable()
    try {
      return await active.service.configure(submission, signal)
    } catch (error) {
      // A fenced plugin cannot know whether this update is the handover. The ordering host answers when it has that block.
      if (active.fence.isClosed) return new Promise(() => {})
      throw error
    }
  }

  /** Receives the messages of the first epoch. Later epochs have their own transport service. */
  receive(from: string, message: Uint8Array, identity: Uint8Array): void {
    if (this.active?.fence.epoch.number === 0) this.active.service.receive(from, message, identity)
  }

  adopted(tip: Tip, block: Block, durable: Promise<void>): void {
    this.active?.service.adopted(tip, block, durable)
  }

  status(): Readonly<Record<string, unknown>> {
    return this.active?.service.status() ?? { role: 'none' }
  }

  /** A node that only follows the chain is ready while it can fetch blocks. Otherwise its readers must fail over. */
  get notReadyReason(): string | undefined {
    const recovering = this.recovery.notReadyReason
    if (recovering !== undefined) return recovering
    if (this.takeoverError !== undefined) return `${this.consensusType} failed to take over: ${this.takeoverError}`
    if (this.active !== undefined) return this.active.service.notReadyReason
    return this.migration?.runs(this.consensusType) === true ? `${this.consensusType} has not taken over yet` : this.followError
  }

  get standing(): RecoveryStanding | undefined {
    return this.active?.service.standing
  }

  get waitLimit(): number | undefined {
    return this.active?.service.waitLimit
  }

  private unavailable(): OrderError {
    const { channel, node } = this.base
    const reason = this.notReadyReason ?? `${node} is not running ${this.consensusType} for channel ${channel}`
    return new OrderError('ORDER_UNAVAILABLE', reason, { channel })
  }

  private join(): EpochService {
    const { epoch } = this.chain
    const isMember = (name: string): boolean => this.migration?.isOrderer(name, epoch.config.consensusType) ?? true
    const fence = new EpochFence(this.base, epoch, isMember)
    const service = this.deps.consenter.join(fence.host)
    service.failed.catch((error: Error) => {
      if (!fence.isClosed) this.failure.reject(error)
    })
    this.active = { fence, service, isStarted: false }
    return this.active
  }

  private async startService(active: EpochService): Promise<void> {
    const { fence, service } = active
    if (fence.epoch.number > 0)
      this.base.environment.transport.onMessage(messageService(fence.epoch), this.base.channel, this.deps.nodes.receiver(service))
    this.recovery.resume(this.stopped.signal)
    await service.start()
    active.isStarted = true
    if (this.recovery.wasEmpty) await this.recovery.complete()
  }

  private async stopService({ fence, service }: EpochService): Promise<void> {
    try {
      await service.stop()
    } finally {
      if (fence.epoch.number > 0) this.base.environment.transport.withdraw(messageService(fence.epoch), this.base.channel)
    }
  }

  /** Runs inside the call that adds the handover block, so the old plugin cannot add another. */
  private handOver({ block, durable, previous }: Handover): void {
    this.logger.info({ block: block.number, from: previous.consensusType, to: this.consensusType }, 'consensus handed over')
    this.retire(previous, durable)
    this.epochStored = durable.then(
      () => {
        this.storedEpoch = block.number
        if (this.migration !== undefined && !this.stopped.signal.aborted) this.positions.announce()
      },
      // The chain has halted.
      () => this.stopped.abort(),
    )
    this.wakeUp.abort()
  }

  /** Fences the active service, and stops it in the background once `after` has settled. */
  private retire(last = this.chain.config.ordering, after: Promise<void> = Promise.resolve()): void {
    const { active } = this
    this.takeoverError = undefined
    if (active === undefined) return
    active.fence.close(last)
    // A switch that is stopping has already stopped the service.
    if (this.stopped.signal.aborted) return
    this.active = undefined
    const stop = (): Promise<void> => this.stopService(active)
    const stopping = after
      .then(stop, stop)
      .catch((err: unknown) => this.logger.warn({ err }, 'failed to stop the previous plugin'))
    this.retiring.set(last.consensusType, stopping)
  }

  private async run(migration: PluginAssignment): Promise<void> {
    const { clock } = this.base.environment
    for (let failures = 0; !this.stopped.signal.aborted && this.chain.halted === undefined; ) {
      this.wakeUp = new AbortController()
      const { signal } = this.wakeUp
      let delay: number
      try {
        await this.takeOver(migration)
        const hasMore = await this.catchUp(signal)
        failures = 0
        this.followError = undefined
        if (hasMore) continue
        delay = this.active === undefined ? FOLLOW_INTERVAL_MS : EPOCH_WATCH_INTERVAL_MS
      } catch (err) {
        this.followError = messageOf(err)
        if (!this.stopped.signal.aborted) this.logger.warn({ err }, 'failed to follow or take over the channel; retrying')
        delay = backoffDelay(failures++, FOLLOW_INTERVAL_MS, TAKEOVER_MAX_BACKOFF_MS)
      }
      await sleep(clock, delay, signal)
    }
  }

  /** Starts the plugin of the current epoch if it is due. A failure does not halt the chain, which other orderers may need to fetch. */
  private async takeOver(migration: PluginAssignment): Promise<void> {
    const { epoch } = this.chain
    if (this.active !== undefined || this.confirmBy !== undefined || this.endedEpoch === epoch.number) return
    if (!migration.runs(this.consensusType)) return
    await this.epochStored
    await this.retiring.get(this.consensusType)
    // The nodes that must be heard depend on the plugin.
    if (this.recovery.isDue) await this.recovery.fetch(this.stopped.signal)
    if (this.stopped.signal.aborted || this.chain.epoch !== epoch || this.chain.halted !== undefined) return
    try {
      await this.startService(this.join())
      this.takeoverError = undefined
    } catch (error) {
      // A handover during the start has retired the service already.
      if (this.chain.epoch !== epoch) return
      this.retire()
      this.takeoverError = messageOf(error)
      throw error
    }
  }

  /**
   * Fetches the blocks that no plugin will produce on this node: all new blocks on a follower, and otherwise those up to a handover
   * that this node has missed, whose quorum no longer runs.
   *
   * @returns whether there may be more to do immediately
   */
  private async catchUp(wakeUp: AbortSignal): Promise<boolean> {
    const { chain } = this
    const mayHaveMissed = !this.isInformed || chain.config.ordering.maintenance || this.notReadyReason !== undefined
    if (wakeUp.aborted || (this.active !== undefined && !mayHaveMissed)) return false
    const wanted = ({ last, epoch }: ChainPosition): number =>
      epoch > chain.tip.number || this.active !== undefined ? epoch : last
    const isAhead = (position: ChainPosition): boolean => wanted(position) > chain.tip.number
    const positions = await this.positions.query(isAhead, wakeUp)
    if (wakeUp.aborted) return false
    const ahead = positions.find(isAhead)
    if (ahead === undefined) {
      this.isInformed = positions.length > 0 || this.positions.others.length === 0
      if (this.confirmBy === undefined || (!this.isInformed && this.base.environment.clock.monotonic() < this.confirmBy))
        return false
      this.confirmBy = undefined
      return true
    }
    const to = wanted(ahead)
    // A plugin that trusts the other orderers need not expect blocks that it did not request, and could add them again. A Byzantine
    // fault tolerant plugin must expect them, and must not be stopped by one orderer's claim.
    if (this.active !== undefined && !chain.isBft) {
      this.endedEpoch = chain.epoch.number
      this.retire()
    }
    await this.deps.catchUp.pull(chain.tip.number + 1, to, this.stopped.signal)
    return true
  }
}
