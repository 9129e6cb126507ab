import type { Identity, IdentityProvider, OrderingService } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'
import { mayHaveRole } from '@heddle/api/internal/channel/roles'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import type { Block, EnvelopeView } from '@heddle/api/ledger'
import type { Ordered, RecoveryStanding, Tip } from '@heddle/api/ordering-service'
import type { RemoteNode } from '@heddle/api/transport'
import type { Environment } from '@heddle/api/utilities'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { DeliverService } from '../deliver/deliver-service.ts'
import type { ChainConflict, ChainGuard, RecoveryStatus } from '../extension-points/chain-guard.ts'
import { ChainGuardToken, conflictIn } from '../extension-points/chain-guard.ts'
import { inject, injectable } from '../injection.ts'
import { tipOf } from './block-assembly.ts'
import type { BroadcastService } from './broadcast-service.ts'
import { BroadcastServiceToken } from './broadcast-service.ts'
import type { Epoch } from './epoch.ts'
import type { OrderedChain, OrderedChainEvents } from './ordered-chain.ts'
import { OrderedChainToken } from './ordered-chain.ts'
import type { OrdererSet, OrderingOptions } from './orderer-set.ts'
import { OrdererSetToken, OrderingOptionsToken } from './orderer-set.ts'
import type { OrderingMetrics } from './ordering-metrics.ts'
import { OrderingMetricsToken } from './ordering-metrics.ts'

/** The state of the pipeline of one channel on one orderer. */
export interface OrderingCondition {
  readonly channel: string
  readonly consensusType: string
  /** The number of durable blocks. */
  readonly height: number
  /** The number of the last decided block. */
  readonly tip: number
  readonly configSequence: number
  readonly inFlight: { readonly envelopes: number; readonly bytes: number }
  readonly halted: { readonly code: string; readonly message: string } | undefined
  /** Describes a damaged block that the node has read. */
  readonly damage: string | undefined
  /** Whether the channel accepts only the config updates of a migration. */
  readonly isMaintenance: boolean
  /** Why this running orderer cannot order at the moment, for example because there is no leader or the log is unreachable. */
  readonly notReadyReason: string | undefined
  /** Set while the orderer makes sure that it has not lost blocks or votes. */
  readonly recovery?: RecoveryStatus | undefined
  /** Set if the orderer has halted because other nodes have another chain. */
  readonly conflict?: ChainConflict | undefined
  /** The plugin's own status, and its standing. */
  readonly consensus: Readonly<Record<string, unknown>> & Partial<RecoveryStanding>
}

export const OrderingHostToken = coreToken<OrderingHost>('OrderingHost')

/** One channel on an orderer. It starts and stops the ordering service, and offers the broadcast and deliver services. */
@injectable()
export class OrderingHost {
  /** The chain reports to these. */
  readonly events: OrderedChainEvents
  private readonly deliveries: DeliverService
  private readonly failure = Promise.withResolvers<never>()
  private isStopped = false
  private halted: Error | undefined

  constructor(
    @inject(PortTokens.ChannelName) readonly channel: string,
    @inject(PortTokens.Environment) private readonly environment: Environment,
    @inject(PortTokens.IdentityProvider) provider: IdentityProvider,
    @inject(PortTokens.BlockStore) private readonly store: BlockStore,
    @inject(OrderedChainToken) private readonly chain: OrderedChain,
    @inject(OrdererSetToken) private readonly nodes: OrdererSet,
    @inject(PortTokens.OrderingService) private readonly service: OrderingService,
    @inject(BroadcastServiceToken) private readonly broadcasts: BroadcastService,
    @inject(OrderingMetricsToken) private readonly metrics: OrderingMetrics,
    @inject(ChainGuardToken) private readonly guard: ChainGuard,
    @inject(OrderingOptionsToken) options: OrderingOptions,
  ) {
    const logger = environment.logger.child({ subsystem: 'order', channel })
    this.deliveries = new DeliverService({
      channel,
      provider,
      chain,
      clock: environment.clock,
      notReadyReason: () => service.notReadyReason,
      isRecovering: () => !guard.isIntact,
      onReaderAhead(reader, node, from) {
        if (mayHaveRole(chain.config.membership, reader, 'peer'))
          guard.claimed(reader.mspId, node ?? `a peer of ${encodeURIComponent(reader.mspId)}`, from)
      },
    })
    this.events = {
      durable(blocks) {
        for (const block of blocks) metrics.block(block)
        metrics.load(broadcasts.inFlight.count)
      },
      configured(next) {
        logger.info({ sequence: next.sequence, block: chain.tip.number }, 'channel configuration updated')
        options.onConfig?.(next)
      },
      halted: (error) => {
        this.halted = error
        logger.error({ err: error, tip: chain.tip.number }, 'ordering of the channel has halted')
        this.failure.reject(error)
        broadcasts.halt(error)
      },
    }
    this.failure.promise.catch(() => {})
    service.failed.catch((error) => chain.halt(error))
  }

  get config(): ChannelConfig {
    return this.chain.config
  }

  get epoch(): Epoch {
    return this.chain.epoch
  }

  /** The last decided block, which may not be durable yet. */
  get tip(): Tip {
    return this.chain.tip
  }

  /** The number of durable blocks. */
  get height(): number {
    return this.chain.tail.height
  }

  /** Rejects when ordering of the channel ends for any reason other than `stop`. */
  get failed(): Promise<never> {
    return this.failure.promise
  }

  /** Returns the names of the channel's orderers under the current configuration. */
  members(): readonly string[] {
    return this.nodes.members()
  }

  async start(): Promise<void> {
    this.environment.transport.onMessage('order', this.channel, this.nodes.receiver(this.service))
    this.environment.transport.onStream('deliver', this.channel, (from, message, signal) => this.encoded(from, message, signal))
    await this.service.start()
    this.broadcasts.open()
  }

  /** Stops ingress and consensus. Decided blocks are still written, and every pending broadcast is settled. */
  async stop(): Promise<void> {
    if (this.isStopped) return
    this.isStopped = true
    this.broadcasts.close()
    this.environment.transport.withdraw('deliver', this.channel)
    try {
      // The plugin may still need to exchange messages with other orderers while it stops.
      await this.service.stop()
    } finally {
      this.environment.transport.withdraw('order', this.channel)
      // Pending broadcasts are settled even if the plugin fails to stop.
      await this.chain.stop()
      this.broadcasts.rejectPending()
    }
  }

  /** See `BroadcastService.broadcast`. */
  broadcast(envelope: Uint8Array | EnvelopeView, signal?: AbortSignal, peerHeight = 0): Promise<Ordered> {
    return this.broadcasts.broadcast(envelope, signal, peerHeight)
  }

  /**
   * Yields the durable blocks starting at `from`, then new blocks as they arrive, until aborted. Consumers in this
   * process share the decoded objects. A slow reader uses no extra memory, because it reads from the store.
   *
   * @param to the last block to deliver. Default: no limit.
   */
  deliver(from: number, signal?: AbortSignal, to: number = Number.MAX_SAFE_INTEGER): AsyncGenerator<Block, void, undefined> {
    // A peer starts at its last block.
    if (from >= this.height) this.guard.recheck()
    return this.metrics.trackStream(this.chain.tail.follow(from, to, signal))
  }

  /** Calls `announced` with each signed block whose write starts, until aborted. These blocks may never become durable. */
  announce(announced: (block: Block) => void, signal: AbortSignal): void {
    this.chain.onWriting(announced, signal)
  }

  /**
   * Yields the blocks that a remote client requests in a signed DELIVER_SEEK_INFO envelope, for as long as the client
   * is authorized.
   *
   * @param onAuthenticated called with the client's identity once its signature is verified
   * @throws OrderError (on the first read) ORDER_FORBIDDEN, ORDER_BLOCK_NOT_FOUND, ...
   */
  deliverTo(
    envelope: Uint8Array,
    signal: AbortSignal,
    onAuthenticated?: (reader: Identity) => void,
  ): AsyncGenerator<Block, void, undefined> {
    return this.metrics.trackStream(this.deliveries.forClient(envelope, signal, onAuthenticated))
  }

  /** Returns a durable block. `config` selects the latest config block. */
  async block(at: number | 'newest' | 'oldest' | 'config'): Promise<Block | undefined> {
    const { store } = this
    if (typeof at === 'number') return store.get(at)
    const newest = await store.get(at === 'oldest' ? 0 : this.height - 1)
    return at === 'config' && newest !== undefined ? store.get(tipOf(newest).lastConfig) : newest
  }

  status(): OrderingCondition {
    const { config, tip } = this.chain
    const { halted } = this
    const { inFlight } = this.broadcasts
    const { standing } = this.service
    return {
      channel: this.channel,
      consensusType: config.ordering.consensusType,
      height: this.height,
      tip: tip.number,
      configSequence: config.sequence,
      inFlight: { envelopes: inFlight.count, bytes: inFlight.bytes },
      halted: halted && { code: halted instanceof HeddleError ? halted.code : halted.name, message: halted.message },
      damage: this.store.damage?.message,
      isMaintenance: config.ordering.maintenance,
      notReadyReason: halted === undefined ? (this.service.notReadyReason ?? this.broadcasts.signerProblem) : undefined,
      recovery: this.guard.status,
      conflict: conflictIn(halted),
      consensus: {
        ...this.service.status(),
        hasLostState: standing?.hasLostState === true,
        needsReadmission: standing?.needsReadmission === true,
      },
    }
  }

  private async *encoded(
    from: RemoteNode,
    message: Uint8Array,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const blocks = this.deliveries.forNode(from, message, signal)
    for await (const block of this.metrics.trackStream(blocks)) yield block.encode()
  }
}
