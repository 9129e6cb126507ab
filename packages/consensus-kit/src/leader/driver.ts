// The lower half of `orderingFromLeader`, for a protocol that has its own formats for batches and messages.

import type { EnvelopeView } from '@heddle/api/ledger'
import type { ChannelHost, ConfigSubmission, Decided, Decision, RecoveryStanding, Tip } from '@heddle/api/ordering-service'
import type { Timers } from '@heddle/api/utilities'
import type { BlockFollower } from './block-follower.ts'
import type { PipelineMessage } from './pipeline-messages.ts'

/** The envelopes that the leader wants in one block. */
export interface BatchProposal {
  readonly term: number
  /** The number of that block, if the earlier proposals of the term are committed too. */
  readonly number: number
  readonly envelopes: readonly EnvelopeView[]
  /** Set if the only envelope is a config envelope. */
  readonly config: ConfigSubmission | undefined
}

/** The pace of a protocol, from which the host derives its own timeouts. Durations are in milliseconds. */
export interface LeaderTiming {
  readonly heartbeat: number
  readonly electionTimeout: number
  /** The number of proposals that may be uncommitted at a time. */
  readonly maxInflightBlocks: number
}

/** What the host does for a {@link LeaderDriver}. */
export interface LeaderPipeline {
  /** Its clock runs even if the network's is manual. */
  readonly host: ChannelHost
  /** The host uses the names `expiry`, `follow`, `forward`, `leaderless` and `retry`. */
  readonly timers: Timers
  readonly follower: BlockFollower
  /** Reports the node that leads a term, or that none is known. A new leader must commit an entry without a block first. */
  setLeader(leader: string | undefined, term: number): void
  /**
   * Reports the next committed entry. Terms never decrease, and the entries of one term are a prefix of its proposals.
   *
   * @param decision omitted if the entry has no block, or if the chain has it already
   * @throws OrderError as `ChannelHost.decide` does; ORDER_PROTOCOL_VIOLATION
   */
  commit(term: number, decision?: Decision): Decided | undefined
  /** Resolves when the last block that was committed or fetched since the start is durable. */
  chainDurable(): Promise<void>
  /** Retries what `propose` or `admitConfig` has deferred, without waiting for the next heartbeat. */
  resume(): void
  /** Reports that this node takes no part in consensus any more. It then follows the chain. */
  leave(reason: string): void
  /** Handles a message that the driver of another consenter has sent for its host. Returns false if it is outdated. */
  receive(from: string, message: PipelineMessage): boolean
  /** Stops the driver and halts the channel. */
  fail(error: Error): void
}

/** A leader-based protocol on one channel of one node. */
export interface LeaderDriver {
  readonly timing: LeaderTiming
  /** Whether a proposal is committed without waiting for a disk or a node. Batches then grow only while a block is written. */
  readonly isInstant?: boolean
  /** False if this node only follows the chain. */
  readonly isConsenter: boolean
  /** Why this node cannot take envelopes, whichever node leads. */
  readonly unavailableReason: string | undefined
  /** See `OrderingService.standing`. */
  readonly standing?: RecoveryStanding | undefined
  start(): Promise<void>
  /** Hands over the leadership before a stop. */
  resign?(): Promise<void>
  stop(): Promise<void>
  /** Starts consensus on a batch, and must not commit it before it returns. Returning false defers the batch. */
  propose(proposal: BatchProposal): boolean
  /**
   * Decides whether a config update may be proposed now.
   *
   * @throws OrderError to refuse it
   */
  admitConfig?(config: ConfigSubmission): 'now' | 'later'
  /** Sends a message of the host to another orderer. It may be lost. */
  send(to: string, message: PipelineMessage): void
  /** Replaces `ChannelHost.backlog`, for a driver that may send through another node. */
  backlog?(to: string): number
  receive(from: string, message: Uint8Array, identity: Uint8Array): void
  /** Called when a config block was committed, before the next proposal. */
  configured?(): void
  /** Called when a block was fetched. */
  adopted(tip: Tip, durable: Promise<void>): void
  /** Called after a long time without a leader. */
  leaderless?(): void
  status(): Readonly<Record<string, unknown>>
}
