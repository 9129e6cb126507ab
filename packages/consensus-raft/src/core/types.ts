/**
 * Public types of the Raft core, a synchronous state machine with no promises, timers or randomness of its own.
 *
 * In each iteration of its event loop, the driver does the following:
 *
 * core.receive(message, now) / core.propose(...) / core.tick(now) / core.persisted(sequence, now) / ...   (any number)
 *     const effects = core.take(now)
 *     if (effects !== undefined) perform them as {@link Effects} requires
 *     arm one timer for core.deadline (a timer that fires early is harmless, so it need not be postponed)
 *
 * T is the election timeout. Sources: Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm
 * (Extended Version)", 2014, cited by section (5.1 to 7); Ongaro's dissertation "Consensus: Bridging Theory and
 * Practice", 2014 (3.10 leadership transfer, 9.6 pre-vote); and etcd-io/raft.
 */

/**
 * The id of a member: a positive safe integer, where 0 means none.
 *
 * An id identifies a *log*, not a machine, and is never reused. A machine that lost its disk rejoins under a new id;
 * see {@link Restored.bootstrap} and `membership.ts`.
 */
export type MemberId = number

/**
 * The cluster configuration. All lists are sorted and free of duplicates.
 *
 * While `outgoing` is not empty the configuration is *joint* (section 6): elections and commits need a majority of both `voters`
 * and `outgoing`. Learners receive the log but are in no quorum. An id in `outgoing` and `learners` is being demoted.
 */
export interface Membership {
  readonly voters: readonly MemberId[]
  readonly outgoing: readonly MemberId[]
  readonly learners: readonly MemberId[]
  /**
   * The incarnation with which each voter joined, sorted by id; absent if none is known. Initial members that the first
   * leader had not seen are omitted. Votes and acknowledgements from any other incarnation of an id are ignored.
   */
  readonly incarnations?: readonly (readonly [id: MemberId, incarnation: number])[]
}

/** The desired result of a membership change. The core determines the steps. */
export interface MembershipTarget {
  readonly voters: readonly MemberId[]
  readonly learners: readonly MemberId[]
}

/**
 * - `normal`: a batch.
 * - `config`: a config envelope, with the new membership if it changes.
 * - `empty`: a no-op: the first entry of a term (5.4.2), the exit from a joint configuration, or a membership-only
 * change.
 *   The state machine only advances its applied index.
 */
export type EntryKind = 'normal' | 'config' | 'empty'

/** An immutable log entry. The log, messages and effects share the same object. */
export interface Entry {
  readonly index: number
  readonly term: number
  readonly kind: EntryKind
  /** Opaque to the core; empty if kind is `empty`. */
  readonly payload: Uint8Array
  /** The complete membership from this entry on, or undefined if the entry does not change it. */
  readonly membership: Membership | undefined
}

/** Replaces all entries up to `index`. It contains no blocks: `data` names a block, and the blocks are pulled separately. */
export interface Snapshot {
  readonly index: number
  readonly term: number
  /** Membership as of `index`. */
  readonly membership: Membership
  /** Opaque to the core, at most a few kilobytes. */
  readonly data: Uint8Array
}

/** The persistent state other than the log (figure 2). `commit` only speeds up a restart. */
export interface HardState {
  readonly term: number
  /** The candidate that this node voted for in `term`, or 0. */
  readonly vote: MemberId
  readonly commit: number
}

export const MESSAGE_TYPES = [
  'append',
  'append-result',
  'heartbeat',
  'heartbeat-result',
  'snapshot',
  'pre-vote',
  'pre-vote-result',
  'vote',
  'vote-result',
  'timeout-now',
  'bootstrap-probe',
  'bootstrap-probe-result',
  'disown',
  'restart-probe',
  'restart-probe-result',
] as const

/**
 * | type | sender | fields used, besides from, to, term and incarnation |
 * | --- | --- | --- |
 * | `append` | leader | `index`, `logTerm` of the entry before `entries`; `entries`, `commit` |
 * | `append-result` | follower | `index`: the match index; with `reject`, the rejected index, and `hint`, `logTerm` to retry at |
 * | `heartbeat` | leader | `commit` (at most the follower's match index) |
 * | `heartbeat-result` | follower | none |
 * | `snapshot` | leader | `snapshot` |
 * | `pre-vote`, `vote` | candidate | `index`, `logTerm` of its last entry; `term` it campaigns for; `context` 1 for a transfer |
 * | `pre-vote-result`, `vote-result` | voter | `reject`; `term`: the candidate's if granted, the voter's if rejected |
 * | `timeout-now` | leader | none; the receiver campaigns immediately (3.10) |
 * | `bootstrap-probe` | initial member | `hint`: its {@link Restored.fingerprint} |
 * | `bootstrap-probe-result` | any | `index` of its last entry; `context`: the receiver's incarnation as it saw it, or 0; `hint` |
 * | `restart-probe` | restarted member | none |
 * | `restart-probe-result` | any | `commit`; `index`: the receiver's match index, from a leader; `hint`, `logTerm` of its last entry |
 * | `disown` | any | `context`: the receiver's incarnation, which is rejected because its id belongs to another log |
 */
export type MessageType = (typeof MESSAGE_TYPES)[number]

/**
 * An immutable message between two cores. Every field is always present (0, false, empty or undefined if unused), so
 * all messages have the same shape. Numbers are non-negative safe integers.
 */
export interface Message {
  readonly type: MessageType
  readonly from: MemberId
  readonly to: MemberId
  readonly term: number
  /** Incarnation of the sender's log; see {@link RaftOptions.incarnation}. */
  readonly incarnation: number
  readonly index: number
  readonly logTerm: number
  readonly commit: number
  readonly hint: number
  readonly context: number
  readonly reject: boolean
  readonly entries: readonly Entry[]
  readonly snapshot: Snapshot | undefined
}

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader'

/** Times are in milliseconds and sizes in bytes. An invalid option throws {@link RaftOptionsError}. */
export interface RaftCoreOptions {
  readonly id: MemberId
  /**
   * A random positive safe integer, chosen when the log is created and stored with it. Every message carries it. A member that
   * sees a second incarnation of an id knows that the sender lost its disk, drops the message and replies `disown`.
   */
  readonly incarnation: number
  /** T. Election timeouts are drawn from [T, 2T). Default 600: six missed heartbeats, and failover within 2.2 T. */
  readonly electionTimeout?: number
  /** Heartbeat interval. Default 100. Must be less than `electionTimeout`. */
  readonly heartbeat?: number
  /** Maximum number of unacknowledged append messages per follower. Default 256. */
  readonly maxInflight?: number
  /** Maximum unacknowledged payload bytes per follower. Default 16 MiB, which a transport can queue. At least `maxMessageBytes`. */
  readonly maxInflightBytes?: number
  /** Maximum payload bytes per append message; a larger entry is sent alone. Default 1 MiB. */
  readonly maxMessageBytes?: number
  /** Uncommitted payload bytes above which a leader rejects proposals, unless nothing is uncommitted. Default 64 MiB. */
  readonly maxUncommittedBytes?: number
  /** Default true (dissertation 9.6): a partitioned node does not disrupt the cluster when it reconnects. */
  readonly preVote?: boolean
  /** Default true: a leader steps down after T without a quorum, and followers with a live leader ignore vote requests. */
  readonly checkQuorum?: boolean
}

/** The state read from disk, or the initial state. */
export interface Restored {
  /** Omit it if none was ever written; never fabricate one. Default: term 0, vote 0, commit at the snapshot's index. */
  readonly hardState?: HardState
  /**
   * The last durable snapshot. All initial members start with index 0, term 0 and the same membership. A node that
   * joins later omits it and gets the membership from the leader.
   */
  readonly snapshot?: Snapshot
  /** Durable entries after the snapshot, contiguous. */
  readonly entries?: readonly Entry[]
  /**
   * The index that the state machine has durably applied, from the last block's metadata. Default: the snapshot's index. Later
   * committed entries are delivered again. If blocks were pulled from other nodes it may exceed the log and is then capped, so
   * applying must be idempotent by block number. Candidates must still reach the uncapped index to get a vote.
   */
  readonly applied?: number
  /**
   * How an initial member with no entries and no hard state starts. It cannot tell a first start from a lost disk, and
   * after losing its disk it must never use its old id, because it may have voted or acknowledged entries.
   *
   * - `trust` (default): the caller guarantees that this id was never used.
   * - `probe`: the core runs a bootstrap probe first. If the probe fails, {@link Effects.disowned} is set, and the node
   * must
   *   rejoin under a new id (see `membership.ts`).
   */
  readonly bootstrap?: 'trust' | 'probe'
  /**
   * Identifies the content of the snapshot from which members bootstrap, if they do not start at index 0. Members with
   * different fingerprints do not form a cluster. Set it only while the member has no history beyond that snapshot. Default 0.
   */
  readonly fingerprint?: number
  /** Starts the first election as soon as the bootstrap probe has finished, rather than an election timeout later. */
  readonly isUrgent?: boolean
  /**
   * Whether the log was read from a disk that may have been restored from an older copy. The core then runs a restart
   * probe and participates once all members have responded or T has passed. Default false.
   */
  readonly restarted?: boolean
}

/**
 * A batch to write in this order: snapshot, entries, hard state. The core can restart from any prefix of that sequence,
 * but a crash must never preserve a later part without the earlier ones.
 */
export interface Persist {
  /** Increases by one per batch. Call {@link RaftCore.persisted} once this batch and all earlier ones are durable. */
  readonly sequence: number
  /** Changed hard state, or undefined. */
  readonly hardState: HardState | undefined
  /** Replaces the entire log: drop every entry and continue after `snapshot.index`. */
  readonly snapshot: Snapshot | undefined
  /**
   * Contiguous entries, which replace any stored entries from `entries[0].index` on. The core never truncates a
   * committed entry; it throws {@link RaftInvariantError} instead.
   */
  readonly entries: readonly Entry[]
  /** False if only `commit` changed. No fsync is needed then, and `persisted` may be called immediately. */
  readonly sync: boolean
}

/** The current role, term and leader. `leader` is 0 if unknown. */
export interface RoleState {
  readonly role: Role
  readonly term: number
  readonly leader: MemberId
}

/**
 * The result of `take`, comparable to etcd's `Ready`. The driver must follow these rules:
 *
 * 1. `messages` may be sent immediately, before `persist` is durable, so a leader replicates while it writes. The core
 * holds
 *    back votes, vote requests and append responses until `persisted`. Messages may be lost, duplicated or reordered.
 * 2. Write `persist` batches in sequence order; several may be in flight. After a failed write, stop the node: never
 * retry
 *    and never call `persisted`.
 * 3. `committed` entries are durable locally and on a quorum. Apply them in order, then call `applied`. Each is
 * delivered
 *    once per start.
 * 4. For `install`, pull and durably store the blocks up to the snapshot, then call `installed(index)`. Only then does
 * the
 * core adopt and acknowledge the snapshot, so a crash cannot leave a log that refers to missing blocks. On failure,
 * call
 *    `installFailed(index)`; the leader resends the snapshot.
 */
export interface Effects {
  readonly persist: Persist | undefined
  readonly messages: readonly Message[]
  readonly committed: readonly Entry[]
  readonly install: Snapshot | undefined
  /** Set when role, term or leader changed since the last `take`. */
  readonly role: RoleState | undefined
  /** Set when the current membership changed, whether or not its entry is committed (section 6). */
  readonly membership: { readonly index: number; readonly membership: Membership } | undefined
  /** True once, when this node learns that its id belongs to a lost log. The core stops participating permanently. */
  readonly disowned: boolean
}

/** Why a proposal was rejected. Nothing was appended, so a retry is safe. */
export type RejectionReason =
  /** Retry at `leader`, if it is not 0. */
  | 'not-leader'
  /** A leadership transfer is in progress; retry at the new leader. */
  | 'transferring'
  /** {@link RaftOptions.maxUncommittedBytes} reached; retry after the next commit. */
  | 'too-much-uncommitted'
  /** Another membership change is in progress. */
  | 'change-pending'
  /** The leader has not committed an entry of its own term yet, so it may not know of a pending change; retry after the next commit. */
  | 'leader-too-new'
  /** The target has no voters, a duplicate id, or an id that is not a positive safe integer. */
  | 'invalid-membership'
  /** An empty list of payloads, or an empty payload. */
  | 'empty-proposal'
  /** The transferee is not a voter, or is this node. */
  | 'invalid-target'

export type ProposeResult =
  /** Appended starting at `index`. The proposal succeeds only if the entry committed at that index has this term. */
  | { readonly accepted: true; readonly index: number; readonly term: number }
  | { readonly accepted: false; readonly reason: RejectionReason; readonly leader: MemberId }

/** Why a message was dropped, as a metric label. Stale messages are normal on a network with delays. */
export type DropReason =
  | 'wrong-receiver'
  | 'malformed'
  | 'unknown-sender'
  | 'stale-term'
  | 'leased'
  | 'impossible-index'
  | 'unexpected'
  | 'not-leader'
  | 'second-leader'
  | 'amnesiac-sender'
  | 'silent'

export type ProgressState = 'probe' | 'replicate' | 'snapshot'

/** The leader's view of a member. */
export interface PeerStatus {
  readonly id: MemberId
  readonly state: ProgressState
  /** The highest index known to be durable at the member. */
  readonly match: number
  readonly next: number
  /** Whether the member has responded since the last quorum check. */
  readonly active: boolean
}

/** A point-in-time status for operators, metrics and tests. */
export interface CoreStatus extends RoleState {
  readonly id: MemberId
  readonly vote: MemberId
  readonly commit: number
  readonly applied: number
  readonly firstIndex: number
  readonly lastIndex: number
  readonly lastTerm: number
  /** The highest locally durable index. */
  readonly stable: number
  readonly uncommittedBytes: number
  readonly membership: Membership
  readonly membershipIndex: number
  /** The target of the leadership transfer in progress, or 0. */
  readonly transferTo: MemberId
  /** Why the node does not participate: a bootstrap probe (`survey`), a restart probe (`returning`), or a lost log. */
  readonly silent: 'no' | 'survey' | 'returning' | 'disowned'
  /** Number of elections that this node started, not counting pre-votes. */
  readonly elections: number
  /** All members including this node, sorted by id. Empty unless this node is the leader. */
  readonly peers: readonly PeerStatus[]
}
