import type { Clock, Timers } from '@heddle/api/utilities'
import type { RaftCore } from '../core/raft-core.ts'
import type {
  CoreStatus,
  DropReason,
  Effects,
  Entry,
  Membership,
  MembershipTarget,
  Message,
  Persist,
  ProposeResult,
  RoleState,
  Snapshot,
} from '../core/types.ts'
import type { WriteAheadLog } from '../log/write-ahead-log.ts'

/** Callbacks through which a replica reports to its owner. */
interface ReplicaEvents {
  send(message: Message): void
  role(role: RoleState): void
  membership(membership: Membership): void
  committed(entries: readonly Entry[]): void
  /** Must bring the chain up to the snapshot, then call `installed` or `installFailed`. */
  install(snapshot: Snapshot): void
  disowned(): void
  /** The node must stop: its log failed or a safety invariant was violated. */
  failed(error: Error): void
}

export interface ReplicaDeps {
  readonly core: RaftCore
  readonly log: WriteAheadLog
  readonly channel: string
  readonly clock: Clock
  readonly timers: Timers
  readonly events: ReplicaEvents
}

/**
 * Drives a Raft core: feeds it events and performs its effects. Events that arrive together form one step, with one set of
 * messages and one log record. Behavior depends only on the order of events, and the replica waits only for the disk.
 */
export class Replica {
  private readonly deps: ReplicaDeps
  private readonly core: RaftCore
  private scheduled = false
  private stopped = false

  constructor(deps: ReplicaDeps) {
    this.deps = deps
    this.core = deps.core
  }

  /** Call once, when the owner is ready to receive events. */
  start(): void {
    this.wake()
  }

  get status(): CoreStatus {
    return this.core.status
  }

  receive(message: Message): DropReason | undefined {
    if (this.stopped) return 'silent'
    return this.step(() => this.core.receive(message, this.now))
  }

  propose(payloads: readonly Uint8Array[]): ProposeResult | undefined {
    return this.step(() => this.core.propose(payloads, this.now))
  }

  proposeConfig(payload: Uint8Array, target: MembershipTarget | undefined): ProposeResult | undefined {
    return this.step(() => this.core.proposeConfig(payload, target, this.now))
  }

  transfer(): ProposeResult | undefined {
    return this.step(() => this.core.transfer(0, this.now))
  }

  /** Reports that the blocks of all entries up to `index` are durable. */
  applied(index: number): void {
    this.step(() => this.core.applied(index))
  }

  installed(index: number): void {
    this.step(() => this.core.installed(index, this.now))
  }

  installFailed(index: number): void {
    this.step(() => this.core.installFailed(index))
  }

  unreachable(member: number): void {
    this.step(() => this.core.unreachable(member))
  }

  /** Compacts the log up to an applied index, first in the write-ahead log and then in memory. */
  async compact(index: number, data: Uint8Array, retain: number): Promise<void> {
    const { log, channel } = this.deps
    if (this.stopped) return
    try {
      const snapshot = this.core.snapshotAt(index, data)
      await log.compact(channel, snapshot)
      if (!this.stopped) this.step(() => this.core.compact(snapshot, retain))
    } catch (error) {
      this.fail(error)
    }
  }

  /** Performs the pending effects, so that a leadership transfer is still sent, and stops. */
  stop(): void {
    if (!this.stopped) this.run()
    this.stopped = true
  }

  private get now(): number {
    return this.deps.clock.monotonic()
  }

  private step<T>(task: () => T): T | undefined {
    if (this.stopped) return undefined
    try {
      return task()
    } catch (error) {
      this.fail(error)
      return undefined
    } finally {
      this.wake()
    }
  }

  private wake(): void {
    if (this.scheduled || this.stopped) return
    this.scheduled = true
    queueMicrotask(() => {
      this.scheduled = false
      this.run()
    })
  }

  private run(): void {
    if (this.stopped) return
    try {
      for (let effects = this.core.take(this.now); effects !== undefined; effects = this.core.take(this.now)) {
        this.perform(effects)
        if (this.stopped) return
      }
    } catch (error) {
      this.fail(error)
      return
    }
    this.deps.timers.set('raft', this.core.deadline, () => this.step(() => this.core.tick(this.now)))
  }

  private perform({ persist, messages, committed, install, role, membership, disowned }: Effects): void {
    const { events } = this.deps
    if (persist !== undefined) this.persist(persist)
    for (const message of messages) events.send(message)
    // Report the role first, because it determines how the entries are handled.
    if (role !== undefined) events.role(role)
    if (membership !== undefined) events.membership(membership.membership)
    if (committed.length > 0) events.committed(committed)
    if (install !== undefined) events.install(install)
    if (disowned) events.disowned()
  }

  private persist({ sequence, hardState, snapshot, entries }: Persist): void {
    const { log, channel } = this.deps
    log.append(channel, { hardState, snapshot, entries }).then(
      () => this.step(() => this.core.persisted(sequence, this.now)),
      (error) => this.fail(error),
    )
  }

  private fail(error: unknown): void {
    if (this.stopped) return
    this.stopped = true
    this.deps.events.failed(error instanceof Error ? error : new Error(String(error)))
  }
}
