import type { Disk } from './disk.ts'
import type { Awaitable } from './lifecycle.ts'
import type { Logger } from './logger.ts'
import type { Random } from './random.ts'

/**
 * What the host gives a leader-based protocol, for one channel on one orderer.
 *
 * Messages and the state are plain data: JSON values, in which any value may also be a `Uint8Array`. The host never calls the protocol
 * from within one of these methods. After the protocol has stopped, they do nothing.
 */
export interface LeaderHost<Message = unknown, State = unknown> {
  /** The name of this orderer. */
  readonly node: string
  /** The sorted names of the orderers that vote, including this one. They are fixed, unless `heddle channel recover` has excluded some. */
  readonly members: readonly string[]
  /** The index of the last batch that this node has committed or fetched, or 0. The protocol continues from it after a restart. */
  readonly lastIndex: number
  /** The term in which that batch was proposed, or 0. */
  readonly lastTerm: number
  /** What the protocol saved last before this start, if anything. */
  readonly state: State | undefined
  /**
   * True if this node may have voted and has forgotten it, because its disk was lost or restored. It stays true across restarts until the
   * first `save`. It is false if no member has a state, as on a new channel and after `heddle channel recover`.
   */
  readonly hasLostState: boolean
  /** For a protocol that needs more than `save`: a folder that belongs to this channel and genesis hash alone. Backups omit it. */
  readonly storage: { readonly disk: Disk; readonly folder: string }
  readonly logger: Logger
  /** The only source of randomness under which a simulation is repeatable. */
  readonly random: Random

  /**
   * Replaces the saved state atomically, with the value that it has at the call. The state is written only after the batches up to
   * `lastIndex` are durable, so neither it nor a log of the protocol needs them afterward. Calls resolve in order. If the disk
   * fails, the channel halts and the promise never settles.
   */
  save(state: State): Promise<void>
  /** Sends a message to a member, which may be this node. Messages to others may be lost, delayed, repeated or reordered. */
  send(to: string, message: Message): void
  /** Runs `task` after `delay` milliseconds. It replaces a timer of the same name, and a delay of Infinity cancels that. */
  setTimer(name: string, delay: number, task: () => Awaitable<void>): void
  /**
   * Says which member leads a term, or with undefined that none is known. The host forwards envelopes to the leader, and calls
   * `propose` there. Terms are positive integers that increase with each leader. No term has two leaders, and a node that has stopped
   * leading a term, or has restarted, does not lead it again.
   */
  setLeader(leader: string | undefined, term: number): void
  /**
   * Reports that the members have agreed on a batch. Every node must report the same batches under the same consecutive indexes, each
   * once, and those of one term in the order of their proposal. An index that the host already has from a fetch or an earlier run is
   * ignored. A report that breaks a rule halts the channel with ORDER_PROTOCOL_VIOLATION before its block is signed.
   */
  commit(index: number, batch: Uint8Array): void
  /**
   * Fetches, in the background, the batches that a member has committed and this node lacks. `lastIndex` grows as they arrive. Nothing
   * happens if that member is unreachable, so call it again for as long as this node is behind.
   */
  catchUp(member: string): void
}

/** A leader-based consensus protocol, for one channel on one orderer. An error from any method or timer halts the channel there. */
export interface LeaderProtocol<Message = unknown> {
  /** Messages arrive only after it has finished. */
  start(): Awaitable<void>
  /**
   * Starts to agree on a batch, which the protocol must treat as opaque. It is called only on the leader. The first batch of a term
   * has no envelopes, and no other follows until it is committed. A protocol may drop a batch only if it stops leading.
   */
  propose(batch: Uint8Array): Awaitable<void>
  /** Handles a message from a member. The host does not check its shape, and does not wait for one call before it makes the next. */
  receive?(from: string, message: Message): Awaitable<void>
  /**
   * Called when fetched batches have advanced `lastIndex`. That can happen at any time, even on a node that believes it leads: another
   * leader has then committed batches, which may differ from those that this one has proposed.
   */
  caughtUp?(): Awaitable<void>
  /** Tells `heddle status` of a loss that outlasts a `save`: the protocol has not yet made up for the votes that this node has forgotten. */
  readonly hasLostState?: boolean
  /** Returns JSON data for operators, which the host adds to its own. */
  status?(): Readonly<Record<string, unknown>>
  /** Releases what the protocol holds besides timers. It must not wait for `save`. */
  stop?(): Awaitable<void>
}
