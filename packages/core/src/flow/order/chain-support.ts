import type { IdentityProvider, OrderingService } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'
import type { Signer } from '@heddle/api/identity'
import { DEFAULT_IN_FLIGHT_CAPACITY } from '@heddle/api/internal/ordering/limits'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { EnvelopeView } from '@heddle/api/ledger'
import { SerializedIdentity } from '@heddle/api/model'
import type { ChannelHost, Consenter } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { RemoteNode } from '@heddle/api/transport'
import type { Awaitable, Environment } from '@heddle/api/utilities'
import { scaledToMemory } from '@heddle/api/utilities'
import { signerProblemOf } from '../../channel/block/block-signers.ts'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { consensusIdentity } from '../../channel/config/raft-consenters.ts'
import { limitRefusal } from '../validate/reached-limits.ts'
import { CatchUp } from './catch-up.ts'
import { ConfigProcessor } from './config-processor.ts'
import { deadlineRefusal } from './deadline-refusal.ts'
import { InFlightEnvelopes } from './in-flight-envelopes.ts'
import { IngressFilters } from './ingress-filters.ts'
import type { MigrationSupport } from './migration/epoch.ts'
import { OrderedChain, type OrderedChainEvents } from './ordered-chain.ts'
import { PluginHost } from './plugin-host.ts'
import { checkQuorumRemains } from './quorum-guard.ts'
import { ChannelRecovery } from './recovery/channel-recovery.ts'
import type { RecoveryOptions } from './recovery/recovery-record.ts'

/** What an orderer's channel knows about the other nodes, and its limits. */
export interface OrderingOptions extends RecoveryOptions {
  /** Returns the names of the channel's orderers under a config, including this one. Default: only this one. */
  readonly members?: (config: ChannelConfig) => readonly string[]
  /** Returns the names of the peers that may have the channel, or with a config those of its newest members. Default: none. */
  readonly peers?: (config?: ChannelConfig) => readonly string[]
  /** Whether consensus receives the messages of a node that is not a member, such as a follower. Default: no. */
  readonly acceptsMessagesFrom?: (node: string) => boolean
  /** Returns the SerializedIdentity of another orderer. Default: unknown until that orderer sends a message. */
  readonly identityOf?: (member: string) => Uint8Array | undefined
  /** Returns the `tlsKey` of an orderer in this process. */
  readonly tlsKeyOf?: (member: string) => string | undefined
  /** Whether to refuse transactions beyond a protocol limit, which Fabric's peers would judge differently. Default: no. */
  readonly isSharedWithFabric?: boolean
  /** Default: the orderer has one plugin, and rejects a change of consensus type. */
  readonly migration?: MigrationSupport
  /** The total `queueWeight` of the envelopes in flight. */
  readonly capacity?: number
  /** Called when a config block was decided or fetched, before the next decision. */
  readonly onConfig?: (next: ChannelConfig) => void
}

export interface ChainSupportDeps extends OrderingOptions {
  readonly channel: string
  /** Holds at least the genesis block. The chain is its only writer; the caller closes it. */
  readonly store: BlockStore
  readonly consenter: Consenter
  readonly provider: IdentityProvider
  /** Signs blocks and config envelopes. */
  readonly signer: Signer
  readonly environment: Environment
}

/** Receives the events of a chain. */
export type ChainListener = OrderedChainEvents & Pick<OrderingService, 'adopted'>

export const OrderingOptionsToken = coreToken<OrderingOptions>('OrderingOptions')
export const ChainSupportToken = coreToken<ChainSupport>('ChainSupport')

/**
 * What the ordering service and the broadcast path of one channel share: the chain, the ingress filters and the envelopes in flight.
 * It plays the part of Fabric's `multichannel.ChainSupport`.
 */
export class ChainSupport {
  readonly filters: IngressFilters
  readonly configs: ConfigProcessor
  readonly inFlight: InFlightEnvelopes
  readonly catchUp: CatchUp
  readonly recovery: ChannelRecovery
  /** What the ordering plugin may see and do. */
  readonly channelHost: ChannelHost
  /** The number of envelopes that are in the ingress filters. */
  ingress = 0
  /** Set by the ordering host, which is created after the ordering service and before that is started. */
  listener: ChainListener | undefined
  /** See `ConfigProcessorDeps.divergence`. It is set once the orderer compares its chain with others. */
  divergence = async (): Promise<string | undefined> => undefined
  /** See `ConfigProcessorDeps.capabilityProblem`. It is set together with `divergence`. */
  capabilityProblem = async (_capability: string, _isForced: boolean): Promise<string | undefined> => undefined
  private signer:
    | { readonly config: ChannelConfig; readonly identity: Uint8Array; readonly problem: string | undefined }
    | undefined

  private constructor(
    private readonly deps: ChainSupportDeps,
    readonly chain: OrderedChain,
  ) {
    const { clock, random } = deps.environment
    const filters = new IngressFilters(deps.channel, deps.provider, clock)
    const members = (): readonly string[] => this.members()
    const { self } = deps.environment.transport
    const identityOf = (node: string): Uint8Array | undefined => {
      const identity = node === self ? deps.signer.identity : deps.identityOf?.(node)
      return identity && consensusIdentity(chain.config.ordering, identity, deps.tlsKeyOf?.(node))
    }
    const configs = new ConfigProcessor({
      ...deps,
      clock,
      random,
      filters,
      config: () => chain.config,
      divergence: () => this.divergence(),
      capabilityProblem: (capability, isForced) => this.capabilityProblem(capability, isForced),
      checkQuorum: (current, next) => checkQuorumRemains({ ...deps, members, identityOf }, current, next),
    })
    const mspIdOf = (node: string): string | undefined => {
      const identity = identityOf(node)
      return identity && SerializedIdentity.decode(identity).mspid
    }
    const catchUp = new CatchUp({ ...deps, chain, members, mspIdOf, adopted: (...adopted) => this.listener?.adopted(...adopted) })
    const nodes = (): readonly string[] => [
      ...members(),
      ...(deps.peers?.(chain.config) ?? []),
      ...(deps.unlistedPeers?.() ?? []),
    ]
    const recovery = new ChannelRecovery({
      ...deps,
      chain,
      catchUp,
      nodes,
      members,
      identityOf,
      mspIdOf,
      runs: (consensusType) => deps.migration?.runs(consensusType) ?? true,
    })
    const support = this
    const load = {
      get ingress() {
        return support.ingress
      },
      get inFlight() {
        return support.inFlight.count
      },
      get blocks() {
        return chain.waiting
      },
    }
    this.filters = filters
    this.configs = configs
    this.catchUp = catchUp
    this.recovery = recovery
    this.inFlight = new InFlightEnvelopes(deps.capacity ?? scaledToMemory(DEFAULT_IN_FLIGHT_CAPACITY), clock)
    this.channelHost = new PluginHost({
      ...deps,
      inFlight: this.inFlight,
      chain,
      load,
      filters,
      configs,
      catchUp,
      recovery,
      members,
      identityOf,
    })
  }

  /**
   * Opens the chain at the end of its block store.
   *
   * @throws OrderError ORDER_CHAIN_EMPTY
   */
  static async open(deps: ChainSupportDeps): Promise<ChainSupport> {
    let support: ChainSupport | undefined
    const chain = await OrderedChain.open(
      { ...deps, random: deps.environment.random },
      {
        durable: (blocks) => support?.listener?.durable(blocks),
        configured: (next) => support?.listener?.configured(next),
        halted: (error) => support?.listener?.halted(error),
      },
    )
    support = new ChainSupport(deps, chain)
    return support
  }

  /** Why this orderer must not take envelopes: a block that peers refuse would stop them for good. */
  get signerProblem(): string | undefined {
    const { config } = this.chain
    const { identity } = this.deps.signer
    if (this.signer?.config !== config || this.signer.identity !== identity)
      this.signer = { config, identity, problem: signerProblemOf(config, identity) }
    return this.signer.problem
  }

  /** Returns whether consensus receives the messages of a node. */
  acceptsMessagesFrom(node: string): boolean {
    return this.members().includes(node) || this.deps.acceptsMessagesFrom?.(node) === true
  }

  /** Returns the SerializedIdentity by which consensus knows the sender of a message. */
  senderIdentity({ identity, tlsKey }: RemoteNode): Uint8Array {
    return consensusIdentity(this.chain.config.ordering, identity, tlsKey)
  }

  /** Returns why the orderer refuses a transaction that has passed the filters. Orderers need not agree on this. */
  refusalOf(envelope: EnvelopeView): Awaitable<OrderError | undefined> {
    const { config } = this.chain
    return (
      deadlineRefusal(envelope, this.deps.environment.clock, this.inFlight) ??
      (this.deps.isSharedWithFabric === true ? limitRefusal(envelope, config) : undefined)
    )
  }

  /** Returns the names of the channel's orderers under the current config. */
  members(): readonly string[] {
    return this.deps.members?.(this.chain.config) ?? [this.deps.environment.transport.self]
  }
}
