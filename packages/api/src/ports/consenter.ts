import type { Lifecycle } from './lifecycle.ts'
import type { OrderedLogProvider } from './ordered-log.ts'
import type { ChannelHost, OrderingConfig, OrderingService, Tip } from './ordering-service.ts'

/** An ordering plugin on one node. It creates an OrderingService for each of the node's channels. */
export interface Consenter extends Lifecycle {
  /**
   * The fault models under which this consenter can order. The host refuses a plugin that declares another one, because a BFT channel
   * needs a quorum of signatures with each decision, and any other channel allows none. Each engine of `@heddle/consensus-kit` sets this.
   * Default: `none` and `crash`.
   */
  readonly faultModels?: readonly OrderingCapabilities['faultModel'][]
  /** The most orderers on which this consenter keeps one chain, whatever its plugin declares. Default: no limit. */
  readonly maxNodes?: number
  /**
   * Creates the service for a channel. A migration needs no further code: the host stops the service after the handover block, which
   * looks like any other config block, and calls `join` again if the channel returns to this plugin.
   */
  join(channel: ChannelHost): OrderingService
  /**
   * Checks, before a migration to this plugin pauses writes, that `join` would work: for example, that an external system is reachable.
   * It must settle when `signal` aborts.
   *
   * @throws any error, whose message is shown to the operator
   */
  preflight?(channel: Pick<ChannelHost, 'channel' | 'config' | 'members'>, signal: AbortSignal): Promise<void>
  /**
   * Checks a config update before it is ordered. Without `previous`, it checks the config from which the plugin would start to order a
   * channel, and may be called before `start`.
   *
   * @throws OrderError if the transition is unsafe, for example if it changes several consenters
   */
  validateMetadata(previous: OrderingConfig | undefined, next: OrderingConfig): void
  /**
   * Removes the plugin's state for a channel that the node has left, so that the node can rejoin from the genesis block
   * as a new member. Omit this method if that is unsafe, for example because a vote would be forgotten; the node then
   * also keeps the channel's blocks.
   */
  forget?(channel: string): Promise<void>
  /**
   * Decodes a message that was passed to `ChannelHost.send`, for a diagram. Only the simulator calls it. The result is data whose
   * `type` is the kind of message, or undefined for bytes that are no message.
   */
  decodeMessage?(genesisHash: Uint8Array, bytes: Uint8Array): object | undefined
  /**
   * Returns whether a node takes part in consensus. One that does not may still join, and follows the chain with `pull`. If the config does
   * not identify each consenter, return true for an empty `identity`. The network's configuration then decides which orderers run the channel.
   */
  isConsenter(config: OrderingConfig, identity: Uint8Array): boolean
  /**
   * For a plugin whose recovery can give up blocks: returns a number that each recovery raises, from the metadata of the tip's block. A
   * starting orderer halts if another node has, in place of one of its blocks, a block of a greater generation than its tip. Returns
   * undefined if the block does not say.
   */
  generationOf?(config: OrderingConfig, tip: Tip): number | undefined
  /** The logs behind a consenter from `orderingFromLog`. Only the conformance suite uses this, to test them directly. */
  readonly logProvider?: OrderedLogProvider
}

/** What an ordering plugin declares about itself. Core checks it before it runs the plugin. */
export interface OrderingCapabilities {
  /**
   * The name stored on the ledger as ConsensusType.type. Fabric uses `solo`, `kafka`, `etcdraft` and `BFT`. Default:
   * the plugin's name.
   */
  readonly consensusType?: string
  readonly faultModel: 'none' | 'crash' | 'byzantine'
  /** Whether the plugin can run on the virtual clock and network of the deterministic simulator. */
  readonly simulable: boolean
  /** The minimum and maximum number of orderers. Omit `max` for no limit. */
  readonly nodes: { readonly min: number; readonly max?: number }
  /**
   * Whether the order is kept outside the orderers, as in a message broker, so that one that has lost blocks builds them again by itself.
   * `heddle channel recover` then refuses the channel. Default: false.
   */
  readonly externalLog?: boolean
  /**
   * Whether a new consenter counts toward the quorum only once it has caught up, so that adding one that does not run yet is safe.
   * Default: false.
   */
  readonly addsLearners?: boolean
}
