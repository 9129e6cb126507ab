import type { Block } from '../model/block.ts'
import type { EnvelopeView } from '../model/envelope-view.ts'
import type { Cost } from '../model/transaction-cost.ts'
import type { Environment } from './environment.ts'
import type { Lifecycle } from './lifecycle.ts'
import type { Recovery, RecoveryStanding, Tip } from './recovery.ts'

export type { Tip }

/** The result of ordering an envelope: the durable block that contains it. */
export interface Ordered {
  readonly blockNumber: number
  /** Set by the host if it already had the envelope. Anybody can send a copy, so this result does not show who the caller is. */
  readonly isCopy?: true
}

/** An entry in the consenter mapping of a Byzantine fault tolerant (BFT) channel. */
export interface ConsenterInfo {
  /** The id that block signatures carry. Ids are distinct and may have gaps. */
  readonly id: number
  readonly mspId: string
  /** The SerializedIdentity that the configuration names. The node may have renewed its certificate since; see `findConsenter`. */
  readonly identity: Uint8Array
  readonly host: string
  readonly port: number
}

/** The part of a channel's configuration that an ordering plugin needs. It is immutable, and decoded once per configuration. */
export interface OrderingConfig {
  readonly sequence: number
  readonly consensusType: string
  /** The metadata of the ConsensusType message, in the plugin's own format. */
  readonly consensusMetadata: Uint8Array
  readonly maintenance: boolean
  readonly batchSize: { readonly maxMessageCount: number; readonly absoluteMaxBytes: number; readonly preferredMaxBytes: number }
  /** The channel's BatchTimeout, in milliseconds. */
  readonly batchTimeout: number
  /**
   * The consenters of a BFT channel, in mapping order. A channel is a BFT channel if it has the capability V3_0, a
   * consenter mapping, and a BlockValidation policy that requires exactly a quorum of that mapping. Otherwise this is empty.
   */
  readonly consenters: readonly ConsenterInfo[]
  /** The number of consenters that must sign a block of a BFT channel, and 0 on any other channel. */
  readonly quorum: number
}

/** An envelope that passed the ingress filters under the configuration `configSequence`. */
export interface Submission {
  readonly envelope: EnvelopeView
  /** The size that counts toward batch limits: the payload plus the signature, in bytes. */
  readonly size: number
  /** The cost of the envelope. Pass it to the block cutter. */
  readonly cost: Cost
  readonly configSequence: number
}

/**
 * A config update that the host has validated and applied. `envelope` is the CONFIG envelope to order, and `next` the
 * configuration in it.
 */
export interface ConfigSubmission extends Submission {
  readonly next: OrderingConfig
  /** Whether the administrators want the update even if it costs the channel its quorum. The host refuses any other such update. */
  readonly isForced?: boolean
}

/** The envelopes of one block. A config envelope must be alone in its batch. */
export interface Batch {
  /**
   * Pass views when they are available (as on a leader); the block then keeps them, and this process does not decode
   * the envelopes again.
   */
  readonly envelopes: readonly (Uint8Array | EnvelopeView)[]
  /** Whether the only envelope is a config envelope. */
  readonly isConfig: boolean
}

/** Stands for a batch that this orderer does not have. */
export interface BatchDigest {
  /** The data hash of the batch's block. */
  readonly dataHash: Uint8Array
  readonly isConfig: boolean
}

/**
 * Groups envelopes into batches, in arrival order, according to the channel's batch size. `T` is whatever the plugin
 * uses to represent an envelope. The cutter has no timer: the plugin calls `cut` when the batch timeout expires.
 */
export interface BlockCutter<T> {
  /** The number of items in the pending batch. */
  readonly pending: number
  readonly pendingBytes: number
  /** The first item of the pending batch. */
  readonly oldest: T | undefined
  /**
   * Adds an item and returns the batches that are now complete: zero, one or two, in order. If `pending` is 0
   * afterward, the item is in the last of them.
   *
   * @param size the `size` of the item's submission, in bytes
   * @param cost the `cost` of the item's submission. Without it, only the batch size bounds the work that a block causes on peers.
   */
  ordered(item: T, size: number, cost?: Cost): readonly (readonly T[])[]
  /** Removes and returns the pending batch, which may be empty. */
  cut(): readonly T[]
}

/** A block that is not decided yet, reduced to what its signatures cover. */
export interface BlockDraft {
  readonly header: { readonly number: number; readonly previousHash: Uint8Array; readonly dataHash: Uint8Array }
  /** The hash of the header. It does not cover `metadata`. */
  readonly headerHash: Uint8Array
  /** The encoded OrdererBlockMetadata, which holds the number of the last config block and the consenter metadata. */
  readonly metadata: Uint8Array
}

/** A consenter's signature over a block. A peer takes any quorum of these as proof that the block is final. */
export interface BlockSignature {
  /** The id of the consenter. */
  readonly consenter: number
  /** The 24 random bytes of the signature's IdentifierHeader. */
  readonly nonce: Uint8Array
  readonly signature: Uint8Array
}

/** A batch that consensus has agreed on, from which the host assembles a block. */
export interface Decision {
  readonly batch: Batch
  /** Plugin state to store in the block's signed OrdererBlockMetadata. The plugin reads it from `tip` after a restart. */
  readonly consenterMetadata: Uint8Array
  /**
   * The required block number. A decision at or below the tip is ignored, which makes replay idempotent; on a BFT
   * channel, the channel halts with ORDER_CONFLICTING_DECISION if that decision differs from the stored block. Default: the next number.
   */
  readonly number?: number
  /**
   * A quorum of signatures over the draft of this block. They are required on a BFT channel and not allowed on any other,
   * where the host signs its own copy of the block.
   */
  readonly signatures?: readonly BlockSignature[]
}

/** The result of `decide`. */
export interface Decided {
  readonly number: number
  /** The new block, or undefined if the chain already had a block with this number and the decision was ignored. */
  readonly block: Block | undefined
  /** Resolves when the block is on stable storage, and rejects if the channel halts first. It is safe to leave a rejection unhandled. */
  readonly durable: Promise<void>
}

/** Live load counters for a channel on this node, which a plugin can use to adapt its batching. */
export interface OrderingLoad {
  /** The number of envelopes that are in the ingress filters. */
  readonly ingress: number
  /** The number of envelopes whose outcome is pending, including those counted in `ingress`. */
  readonly inFlight: number
  /** The number of blocks that are decided but not yet durable. */
  readonly blocks: number
}

/** The identity and current state of a channel on one orderer. */
export interface OrdererChannelInfo {
  readonly channel: string
  /** The name of this node. */
  readonly node: string
  /** The SerializedIdentity of this node. */
  readonly identity: Uint8Array
  readonly environment: Environment
  /** The current configuration. It changes as soon as a config block is decided. */
  readonly config: OrderingConfig
  /** The last decided block, which may not be durable yet. */
  readonly tip: Tip
  /**
   * The number of the block that this plugin must treat as the genesis block: 0, or the config block at which a migration handed the
   * channel to it. The tip has no consenter metadata at that block.
   */
  readonly genesisNumber: number
  /**
   * The header hash of block `genesisNumber`. It distinguishes chains with the same channel name, and also the periods in which one
   * plugin orders a channel. After a migration, a plugin must not use state that it stored under another hash.
   */
  readonly genesisHash: Uint8Array
  /** The configuration in block `genesisNumber`. */
  readonly genesisConfig: OrderingConfig
  /** What this node has lost, if anything, and how to compare its chain with those of other nodes. */
  readonly recovery: Recovery
}

/** Turns ordered envelopes into blocks. Every ordering plugin needs this role. */
export interface BlockProducer {
  readonly load: OrderingLoad
  /** Creates a block cutter that always follows the batch size of the current configuration. */
  cutter<T>(): BlockCutter<T>
  /**
   * Creates, signs and stores the next block. Calls must be made in block order, but need not wait for earlier blocks
   * to become durable. A config batch takes effect before this returns.
   *
   * On a BFT channel, the signatures must satisfy the BlockValidation policy that precedes the block. Those that did not
   * come from `signBlock` or pass `verifyBlockSignature` are verified before the block is stored. Invalid ones are
   * dropped, and the channel halts if no quorum remains.
   *
   * @throws OrderError ORDER_DECISION_GAP, ORDER_BAD_DECISION (also for a block that peers would refuse), ORDER_HALTED, or
   * ORDER_HANDED_OVER after a migration
   */
  decide(decision: Decision): Decided
  /** Stops the channel on this node. Use it for broken invariants and disk failures. With ORDER_CHAIN_DIVERGED, it also stops serving blocks. */
  halt(reason: Error): void
}

/** Checks submissions that another orderer has accepted, or that were accepted under an earlier configuration. */
export interface SubmissionChecker {
  /**
   * Returns the submission for an envelope that another orderer has forwarded. It checks what peers require of a block's entries, and the
   * size and cost, but trusts that orderer to have verified the signature. A Byzantine fault tolerant plugin must use `verify` instead.
   *
   * @param isConfig whether the envelope is said to be a config envelope, which must still pass `verify`
   * @throws OrderError, which is ORDER_DUPLICATE_TRANSACTION if the chain already has the transaction
   */
  forwarded(envelope: Uint8Array, isConfig: boolean, configSequence: number): Submission
  /**
   * Reruns the ingress filters if the configuration has changed, and returns the submission with the current sequence.
   *
   * @throws OrderError, which the plugin must pass to the submitter instead of ordering the envelope
   */
  recheck(submission: Submission): Promise<Submission>
  /**
   * Reapplies a config update to the current configuration and returns a new submission. On a BFT channel it accepts an expired
   * certificate, as `verify` does.
   *
   * @param submission its envelope is a CONFIG envelope, or the client's CONFIG_UPDATE envelope from inside one
   * @throws OrderError
   */
  recheckConfig(submission: Submission): Promise<ConfigSubmission>
}

/** Lets a plugin validate what other orderers propose, and find envelopes that are already ordered. */
export interface BlockProposalSupport {
  /**
   * Validates a batch from another orderer against the current configuration and the chain up to the tip, and returns one
   * submission per envelope (a ConfigSubmission for a config batch). A batch of one admits a forwarded envelope.
   *
   * All orderers with the same tip reach the same verdict: unlike ingress, this does not read the clock, so it accepts an
   * expired certificate. It rejects a batch that the block cutter would not have made, and a transaction ID that is
   * repeated in the batch or is in the chain. The plugin must check for repeats of batches that it has not decided yet.
   * On a BFT channel, a signature that this node has verified under the same configuration is not verified again.
   *
   * It also rejects an empty batch, an envelope that fails the ingress filters, a config among transactions, and a config that peers or
   * `validateMetadata` would refuse. It does not check that the next plugin can take over in a migration, which depends on each orderer.
   * A rejection is evidence against the proposer if this node's tip is the proposal's parent, or an ancestor with no config block between.
   *
   * @throws OrderError. ORDER_UNAVAILABLE is not a verdict: this node could not verify the batch, or is behind.
   */
  verify(batch: Batch): Promise<readonly Submission[]>
  /**
   * Returns the number of the block that contains an envelope, once that block is durable, or undefined if the chain
   * does not contain it. The host answers clients' late copies in this way, and never submits them. It knows every transaction of the chain
   * and the last eight config updates. The plugin answers the submissions that it already holds when their block is decided or adopted.
   *
   * @throws OrderError ORDER_DUPLICATE_TRANSACTION if the chain has a different envelope with the same `replayKey`
   */
  blockOf(envelope: EnvelopeView): Promise<number | undefined>
}

/**
 * Signs and verifies for the consenters of a BFT channel, under the configuration that is current at the time of the call.
 * Verification runs in the signature pool, and fails for a consenter that is unknown or revoked.
 */
export interface QuorumSupport {
  /** The size of the longest signature that a message must be able to carry. It is at least 1,024, and the same on all consenters. */
  readonly maxSignatureBytes: number
  /** Returns the name of a consenter's node, for `send`, or undefined if the network has no such node. */
  nodeOf(consenter: ConsenterInfo): string | undefined
  /**
   * Returns the block that `decide` would create from `batch` after `parent`. The parent is the tip, or an undecided
   * descendant of the tip with no config block in between. A digest lets a consenter sign a block that others have
   * decided before it has the batch.
   *
   * @throws OrderError ORDER_BAD_DECISION if an envelope is malformed or `isConfig` is wrong. Only `verify` examines a config.
   */
  draft(
    parent: { readonly number: number; readonly headerHash: Uint8Array },
    batch: Batch | BatchDigest,
    consenterMetadata: Uint8Array,
  ): BlockDraft
  /**
   * Signs a block. Call it only when no other block can be decided at that height, because the signature cannot be
   * withdrawn.
   *
   * @throws OrderError ORDER_UNAVAILABLE if this node is not a consenter
   */
  signBlock(draft: BlockDraft): Promise<BlockSignature>
  verifyBlockSignature(draft: BlockDraft, signature: BlockSignature): Promise<boolean>
  /**
   * Signs a protocol message. The signature can never serve as a block signature. It is bound to the genesis hash, the
   * config sequence and the signer's id; `vote` itself must state the message type, height and round.
   *
   * @throws OrderError ORDER_UNAVAILABLE if this node is not a consenter
   */
  signVote(vote: Uint8Array): Promise<Uint8Array>
  /** Returns whether `signature` is the result of `signVote(vote)` on the consenter with this id. */
  verifyVote(consenter: number, vote: Uint8Array, signature: Uint8Array): Promise<boolean>
}

/** Fetches blocks that this orderer is missing from other nodes. */
export interface BlockPuller {
  /**
   * Fetches, verifies and stores blocks `from` to `to` (inclusive), calling `OrderingService.adopted` for each.
   *
   * @throws OrderError ORDER_CATCH_UP_FAILED if other nodes could not provide all of them
   */
  pull(from: number, to: number, signal: AbortSignal): Promise<void>
  /**
   * Like `pull`, for all blocks that other nodes have beyond the tip. Resolves with whether there were any.
   *
   * @param node the only node to ask, once. Default: all orderers and peers.
   */
  pullNewest(signal: AbortSignal, node?: string): Promise<boolean>
}

/** Membership of and messaging between the orderers of a channel. */
export interface OrdererCluster {
  /** The names of the channel's orderers, including this one. On a BFT channel, `findConsenter` tells which of them votes. */
  readonly members: readonly string[]
  /** Returns the SerializedIdentity with which an orderer authenticates, if it is known before that orderer connects. */
  identityOf(member: string): Uint8Array | undefined
  /**
   * Sends a message to `OrderingService.receive` for this channel on another orderer. The message may be lost.
   *
   * @param urgent marks a small message, such as a heartbeat, that may overtake others
   */
  send(to: string, message: Uint8Array, urgent?: boolean): void
  /**
   * Returns the bytes of this channel's messages to an orderer, other than urgent ones, that are still on their way. On a slow link, an
   * answer is late because of them and not because of a loss, so do not repeat a message while this is above 0.
   */
  backlog(to: string): number
}

/** Everything that core provides to an ordering plugin for one channel. A component should depend only on the roles that it uses. */
export interface ChannelHost
  extends OrdererChannelInfo,
    BlockProducer,
    SubmissionChecker,
    BlockProposalSupport,
    QuorumSupport,
    BlockPuller,
    OrdererCluster {}

/** Orders one channel on one node. An ordering plugin implements this interface. */
export interface OrderingService extends Lifecycle {
  /**
   * Orders an envelope. Up to 20,000 envelopes or 256 MiB are in flight per channel. Resolves when the envelope is durably ordered under the plugin's fault model and its block is
   * durable on this node.
   *
   * @param signal aborts when all callers have stopped waiting. The host has already answered them, and the plugin may
   * drop the envelope if consensus has not seen it.
   * @throws OrderError with duty `retry` (not ordered), `ask-status` (outcome unknown) or `fix-input` (will never be
   * ordered)
   */
  submit(submission: Submission, signal?: AbortSignal): Promise<Ordered>
  /** Like `submit`, for a config envelope. The host waits for each call to settle before it validates the next config update. */
  configure(submission: ConfigSubmission, signal?: AbortSignal): Promise<Ordered>
  /**
   * Handles a message from another orderer. `identity` is the SerializedIdentity with which the sender authenticated.
   * It must not throw.
   */
  receive(from: string, message: Uint8Array, identity: Uint8Array): void
  /**
   * Called when the host has added a block fetched from another node; the plugin must continue from `tip`. As after
   * `decide`, the block may not be durable yet.
   */
  adopted(tip: Tip, block: Block, durable: Promise<void>): void
  /** Returns JSON data for operators. `heddle status` shows a node with `role: 'leader'` as the leader. */
  status(): Readonly<Record<string, unknown>>
  /** Default: this node has lost nothing. */
  readonly standing?: RecoveryStanding | undefined
  /**
   * Why this node temporarily cannot order, such as `there is no leader`, or undefined if it can. Readiness probes
   * report it. Use `failed` for conditions that do not resolve by themselves.
   */
  readonly notReadyReason?: string | undefined
  /**
   * The milliseconds after which the plugin gives up on a waiting envelope, or blames a leader for it. Under overload, the host accepts
   * only what is likely to be ordered in half of this time. Default: 10,000.
   */
  readonly waitLimit?: number | undefined
  /** Rejects when the service has failed permanently, which halts the channel on this node. */
  readonly failed: Promise<never>
}
