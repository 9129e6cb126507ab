import type { ChannelHost, Decision, OrderingConfig, Tip } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { type Epoch, withinEpoch } from '@heddle/core/internal/order/epoch'

/** The methods through which a plugin could extend the chain, or help another orderer to do so. */
const FENCED_ASYNC = [
  'recheck',
  'recheckConfig',
  'verify',
  'signBlock',
  'signVote',
  'pull',
  'pullNewest',
] as const satisfies (keyof ChannelHost)[]

/** Returns the transport service for the consensus messages of an epoch, so that no plugin receives those of another. */
export function messageService({ number }: Pick<Epoch, 'number'>): string {
  return number === 0 ? 'order' : `order.${number}`
}

/**
 * Confines an ordering service to one epoch. Its `host` presents the epoch's first block as the genesis block, and refuses to extend
 * the chain once the fence is closed.
 */
export class EpochFence {
  readonly host: ChannelHost
  /** What the plugin sees after the fence has closed. */
  private final: { readonly tip: Tip; readonly config: OrderingConfig } | undefined
  /** The plugin's own metadata for the last block. A handover block may not store it. */
  private metadata: Uint8Array

  /** @param isMember whether an orderer runs the plugin of this epoch */
  constructor(
    private readonly base: ChannelHost,
    readonly epoch: Epoch,
    isMember: (orderer: string) => boolean,
  ) {
    const service = messageService(epoch)
    const { channel, environment } = base
    const overrides: PropertyDescriptorMap = {
      genesisNumber: { value: epoch.number },
      genesisHash: { value: epoch.hash },
      genesisConfig: { value: epoch.config },
      tip: { get: () => this.final?.tip ?? base.tip },
      config: { get: () => this.final?.config ?? base.config },
      members: { get: () => base.members.filter(isMember) },
      decide: { value: (decision: Decision) => this.decide(decision) },
      halt: { value: (reason: Error) => (this.isClosed ? undefined : base.halt(reason)) },
    }
    if (epoch.number > 0) {
      overrides.send = {
        value: (to: string, message: Uint8Array, urgent = false) =>
          environment.transport.send({ to, service, channel, urgent }, message),
      }
      overrides.backlog = { value: (to: string) => environment.transport.backlog({ to, service, channel }) }
    }
    for (const name of FENCED_ASYNC)
      overrides[name] = {
        value: (...args: unknown[]) =>
          this.isClosed ? Promise.reject(this.handedOver()) : Reflect.apply(base[name], base, args),
      }
    // A plugin may wrap its host in a Proxy, which cannot replace the value of a property that is not configurable.
    for (const descriptor of Object.values(overrides)) descriptor.configurable = true
    this.host = Object.create(base, overrides) as ChannelHost
    this.metadata = base.tip.consenterMetadata
  }

  get isClosed(): boolean {
    return this.final !== undefined
  }

  /**
   * Ends the epoch for the plugin.
   *
   * @param last the epoch's last configuration
   */
  close(last: OrderingConfig): void {
    this.final ??= { tip: { ...this.base.tip, consenterMetadata: this.metadata }, config: withinEpoch(last, this.base.config) }
  }

  private decide(decision: Decision) {
    if (this.isClosed) throw this.handedOver()
    this.metadata = decision.consenterMetadata
    return this.base.decide(decision)
  }

  private handedOver(): OrderError {
    const { channel } = this.base
    const { consensusType } = this.epoch.config
    return new OrderError('ORDER_HANDED_OVER', `${consensusType} has handed over channel ${channel}`, { channel, consensusType })
  }
}
