import type { Logger, Random } from '@heddle/api/utilities'

/**
 * Names a block that a leader has proposed. It is opaque: compare values with `===`, and get them only from the host. A vote for
 * `undefined` is a vote for no block, which papers call nil.
 */
export type Value = string & { readonly __brand: 'Value' }

/** A signed statement of one consenter. The host has verified its signature and its shape. */
export interface Vote<Step extends string = string> {
  /** The id of the consenter. */
  readonly signer: number
  readonly step: Step | 'proposal'
  readonly round: number
  readonly value: Value | undefined
  /** A round, at most `round`, that the signer states along with the value: usually the round of the certificate that backs it. */
  readonly lockRound: number | undefined
  readonly signature: Uint8Array
}

/** A vote as its signer sent it, with the votes that it quotes. */
export interface VoteWithProof<Step extends string = string> extends Vote<Step> {
  /** Genuine votes of this height other than proposals, of no later round, and at most one of each signer for a step of a round. They may prove nothing. */
  readonly proof: readonly Vote<Step>[]
}

/** A leader's proposal. The host has the batch, and has validated it. */
export interface Proposal<Step extends string = string> extends VoteWithProof<Step> {
  readonly value: Value
}

/** The votes for one value, or for nil, in one step of one round. They are from a quorum of consenters, or from more. */
export interface Certificate<Step extends string = string> {
  readonly step: Step
  readonly round: number
  readonly value: Value | undefined
  readonly votes: readonly Vote<Step>[]
}

/** What a consenter proposes. */
export interface ProposalDraft<Step extends string = string> {
  /** A value of an earlier round. Default: a new block, which the host builds as soon as envelopes are waiting. */
  readonly value?: Value | undefined
  readonly lockRound?: number | undefined
  /**
   * Votes to quote, at most three times as many as there are consenters. If another consenter first proposed the value, they must
   * include votes for it by f + 1 consenters, as any certificate for it does.
   */
  readonly proof?: readonly Vote<Step>[] | undefined
}

/** What a consenter votes. */
export interface VoteDraft<Step extends string = string> {
  readonly step: Step
  /** Default: the current round. */
  readonly round?: number | undefined
  /** Default: nil. */
  readonly value?: Value | undefined
  readonly lockRound?: number | undefined
  /** Votes to quote, at most three times as many as there are consenters. Each receiver counts them as if their signers had sent them. */
  readonly proof?: readonly Vote<Step>[] | undefined
  /** The only consenter that gets the vote, besides this one. Default: all. */
  readonly to?: number | undefined
}

/**
 * What the host gives a Byzantine protocol, for the agreement on one block. The consenters do not change within it.
 *
 * The protocol may act only while the host is calling one of its methods or timers. The host never calls it from within one of these methods.
 * A call that breaks a rule throws ORDER_PROTOCOL_VIOLATION, and halts the channel on this node before the message is signed, even if the protocol catches the error.
 */
export interface QuorumHost<Step extends string = string, State = unknown> {
  /** The number of the block. */
  readonly height: number
  /** The id of this consenter. */
  readonly self: number
  /** The ids of all consenters, in the order of the channel's consenter mapping. They may have gaps. */
  readonly consenters: readonly number[]
  /** f, the number of Byzantine consenters that the protocol tolerates. */
  readonly faults: number
  /** The size of a quorum: 3 of 4, 4 of 5, 4 of 6, 5 of 7. It is 2f + 1 only if there are 3f + 1 consenters. */
  readonly quorum: number
  /** The consenter that first proposed the previous block. All consenters see the same one. It is undefined if that block names none of `consenters`. */
  readonly previousProposer: number | undefined
  /** The channel's round timeout, in milliseconds. */
  readonly roundTimeout: number
  /** The round that the protocol entered last, also before a restart. It starts at 0. */
  readonly round: number
  /** What the protocol saved last at this height, also before a restart. */
  readonly state: State | undefined
  readonly logger: Logger
  /** The only source of randomness under which a simulation is repeatable. */
  readonly random: Random

  /** Moves to a round, which must not be an earlier one. It cancels all timers, and a proposal that is not built yet. */
  enterRound(round: number): void
  /**
   * Replaces the saved state, which is plain data: JSON values, in which any value may also be a `Uint8Array`. Values, votes and
   * certificates are plain data. The state is durable before any vote from the same call of the protocol, or a later one, leaves the node.
   */
  save(state: State): void
  /**
   * Proposes in the current round, which this consenter must lead. It may do so once, across restarts: ask `hasVoted('proposal')`. If this
   * consenter lacks the batch of the value, the host fetches it first. Until then, `hasVoted` is false, and a further call replaces the proposal.
   */
  propose(draft?: ProposalDraft<Step>): void
  /**
   * Signs a vote, makes it durable, and sends it, also to this consenter. The host repeats it while a block is overdue. A
   * consenter has one vote for each step of a round, across restarts: the same vote again does nothing, and another one is a violation.
   */
  vote(draft: VoteDraft<Step>): void
  /** Returns whether this consenter has voted or proposed in a step, also before a restart. The default round is the current one. */
  hasVoted(step: Step | 'proposal', round?: number): boolean
  /**
   * Reports that the value of a certificate is final. The host then signs the block, which cannot be withdrawn, and passes the certificate
   * on to the other consenters. The protocol keeps running until a quorum has signed, and may repeat the call.
   */
  decide(certificate: Certificate<Step>): void
  /**
   * Runs `task` after `delay` milliseconds. It replaces a timer of the same name, and a delay of Infinity cancels that. Time counts only
   * while envelopes wait that a quorum has, so an idle channel stays in its round. While the envelopes of a proposal are arriving, time
   * stands still for up to four round timeouts per round. The resolution is the channel's heartbeat.
   */
  setTimer(name: string, delay: number, task: () => void): void

  /** Returns the leader's proposal for a round, once the host has found its batch valid. Of two proposals, the first one counts. */
  proposal(round: number): Proposal<Step> | undefined
  /** Returns one vote of each consenter that has voted in a step of a round. */
  votes(step: Step, round: number): readonly Vote<Step>[]
  /** Returns the certificate for a step of a round, if a quorum has voted for the same value or for nil. There is at most one. */
  certificate(step: Step, round: number): Certificate<Step> | undefined
  /** Returns the highest round in or after which at least `count` consenters have voted, in any step or in the given one; or -1. */
  roundOf(count: number, step?: Step): number
}

/** What a leader of a chained protocol proposes. The host builds the link. */
export interface LinkDraft<Step extends string = string> extends Omit<ProposalDraft<Step>, 'value'> {
  /** The value to extend, which was proposed in an earlier round. Default: none, for the first link of a chain. */
  readonly parent?: Value | undefined
}

/** The place of a chained value. */
export interface LinkPosition {
  /** The only round in which a correct host delivers it as a proposal. */
  readonly round: number
  /** Undefined for the first link of a chain. */
  readonly parent: Value | undefined
}

/** A leader's proposal in a chained protocol. The host has validated its batch and those of its ancestors. */
export interface ChainProposal<Step extends string = string> extends Proposal<Step>, LinkPosition {}

/**
 * What the host gives a chained protocol, in which a proposal extends a value that need not be final. Such a value is called a link. It has
 * one block, or none if the host only needs more rounds to make earlier blocks final.
 *
 * One instance of the protocol agrees on a span of up to 16 blocks, which a config block ends early. The next instance begins in round 0,
 * without a state, when the span's last block is final. The rules of {@link QuorumHost} apply.
 */
export interface ChainHost<Step extends string = string, State = unknown>
  extends Omit<QuorumHost<Step, State>, 'previousProposer' | 'propose' | 'proposal' | 'decide'> {
  /** The number of the span's first block. */
  readonly height: number
  /**
   * Proposes a new link in the current round, which this consenter must lead. It may do so once, across restarts: ask `hasVoted('proposal')`.
   * The link is built as soon as envelopes are waiting, or at once if its ancestors have a block that is not in the ledger yet. If this
   * consenter lacks an ancestor, the host fetches it first. Until then, `hasVoted` is false, and a further call replaces the proposal.
   */
  propose(draft?: LinkDraft<Step>): void
  /** Returns the leader's proposal for a round, once the host has found it valid. Whether its parent is the right one is for you to check. */
  proposal(round: number): ChainProposal<Step> | undefined
  /**
   * Returns the round and the parent of a value, once the host knows all of its ancestors. The host fetches those of every value for which
   * more than f consenters have voted, and then passes a vote for it to `receive` again.
   */
  linkOf(value: Value): LinkPosition | undefined
  /**
   * Reports that a value and all of its ancestors are final. The host then signs their blocks in order, which cannot be withdrawn. The call
   * may be repeated, also for an older value.
   *
   * @param value the value of the certificate, which is the default, or one of its ancestors
   */
  decide(certificate: Certificate<Step>, value?: Value): void
}

/**
 * A Byzantine agreement protocol. The host creates a new one for each block, or for each span of a chained protocol, and after each restart.
 * Its methods are synchronous, and an error from any of them, or from a timer, halts the channel on this node.
 */
export interface QuorumProtocol<Step extends string = string> {
  /** Returns the id of the consenter that leads a round. It must be the same on all consenters. */
  leaderOf(round: number): number
  /** Begins, or after a restart resumes, `host.round`. */
  start(): void
  /**
   * Called when the host has counted a vote, or has validated a proposal. It may be this consenter's own, and may be of any round up to
   * the one after that which this consenter or f + 1 others have reached. Later votes wait until then. A vote
   * that another one quotes is passed first, with an empty `proof`. A vote may be passed more than once.
   */
  receive(vote: VoteWithProof<Step>): void
  /**
   * Called at most once per round, if envelopes are waiting and its leader is not worth waiting for: it has stopped or been silent for a round
   * timeout, has proposed an invalid batch or two batches, or keeps leaving out an envelope. Without this method, the round ends by its timers.
   */
  leaderFailed?(): void
  /**
   * Whether `leaderFailed` is also called while no envelope waits, so that the next transaction finds a leader. Set it only if a consenter
   * that suspects the leader alone stays in its round, because no timer would bring the others after it. Default: false.
   */
  readonly replacesIdleLeader?: boolean
  /** Returns JSON data for operators, which the host adds to its status as `protocol`. */
  status?(): Readonly<Record<string, unknown>>
}
