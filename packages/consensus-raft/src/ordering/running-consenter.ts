import type { Logger } from '@heddle/api/utilities'
import type { LeaderPipeline } from '@heddle/consensus-kit'
import { OrderError, type Tip } from '@heddle/consensus-kit'
import { allMembers } from '../core/membership.ts'
import type { RaftCore } from '../core/raft-core.ts'
import type { DropReason, Entry, Message, RoleState, Snapshot } from '../core/types.ts'
import type { LogExtent } from '../driver/open-replica.ts'
import { Replica } from '../driver/replica.ts'
import { STOP_TRANSFER_HEARTBEATS } from '../limits.ts'
import type { WriteAheadLog } from '../log/write-ahead-log.ts'
import type { ConsenterSet } from '../membership/consenters.ts'
import type { ChannelOptions } from '../membership/metadata-rules.ts'
import type { LogReport } from '../messages/recovery-message.ts'
import { Applier } from './applier.ts'
import { RaftError } from './errors.ts'
import { LeaderDuties } from './leader-duties.ts'
import type { RaftMetrics } from './raft-metrics.ts'
import { decodeSnapshotData, encodeSnapshotData } from './snapshot-data.ts'

export interface RunningConsenterDeps extends LogExtent {
  readonly pipeline: LeaderPipeline
  readonly log: WriteAheadLog
  readonly core: RaftCore
  readonly metrics: RaftMetrics
  readonly logger: Logger
  readonly consenters: () => ConsenterSet
  readonly options: () => ChannelOptions
  readonly send: (message: Message) => void
  readonly role: (role: RoleState) => void
  readonly disowned: () => void
  readonly failed: (error: unknown) => void
}

const PROBE_TYPES: readonly Message['type'][] = ['bootstrap-probe', 'bootstrap-probe-result', 'restart-probe']

/** This node as a consenter: runs its replica, turns committed entries into blocks, and takes snapshots. */
export class RunningConsenter {
  readonly id: number
  readonly duties: LeaderDuties
  private readonly deps: RunningConsenterDeps
  private readonly replica: Replica
  private readonly applier: Applier
  /** When each other member last sent a message. */
  private readonly lastSeenAt = new Map<number, number>()
  private snapshotIndex: number
  /** Payload bytes applied since the last snapshot. */
  private bytes: number
  private isStopped = false
  /** Ends the wait in `transferLeadership`. */
  private endTransferWait = (): void => {}

  constructor(deps: RunningConsenterDeps) {
    this.deps = deps
    this.id = deps.core.id
    this.snapshotIndex = deps.snapshotIndex
    this.bytes = deps.bytes
    const { pipeline, consenters } = deps
    const { host, timers } = pipeline
    this.applier = new Applier({
      pipeline,
      appliedIndex: deps.appliedIndex,
      ids: () => consenters().ids,
      durable: (index, tip, bytes) => this.durable(index, tip, bytes),
      failed: deps.failed,
    })
    this.replica = new Replica({
      core: deps.core,
      log: deps.log,
      channel: host.channel,
      clock: host.environment.clock,
      timers,
      events: {
        send: deps.send,
        role: (role) => {
          // Ignore role changes that the replica reports while stopping.
          if (this.isStopped) return
          if (role.role !== 'leader') this.endTransferWait()
          deps.role(role)
          this.duties.watchLearners()
        },
        membership: () => {
          if (this.isStopped) return
          this.duties.watchLearners()
          pipeline.resume()
        },
        committed: (entries) => this.committed(entries),
        install: (snapshot) => void this.install(snapshot),
        disowned: deps.disowned,
        failed: deps.failed,
      },
    })
    this.duties = new LeaderDuties({
      host,
      id: this.id,
      replica: this.replica,
      timers,
      consenters,
      heartbeat: deps.options().heartbeat,
      electionTimeout: deps.options().electionTimeout,
      isAlive: (member) => this.isAlive(member),
    })
  }

  start(): void {
    this.replica.start()
  }

  /** Transfers leadership. Under load it waits briefly for the transferee to catch up, and proposes nothing meanwhile. */
  async transferLeadership(): Promise<void> {
    if (this.replica.transfer()?.accepted !== true) return
    const { peers, lastIndex, transferTo } = this.replica.status
    if (peers.some(({ id, match }) => id === transferTo && match === lastIndex)) return
    const { host, timers } = this.deps.pipeline
    await new Promise<void>((resolve) => {
      this.endTransferWait = resolve
      timers.set(
        'transfer',
        host.environment.clock.monotonic() + STOP_TRANSFER_HEARTBEATS * this.deps.options().heartbeat,
        resolve,
        true,
      )
    })
  }

  stop(): void {
    this.isStopped = true
    this.replica.stop()
    for (const name of ['raft', 'learners']) this.deps.pipeline.timers.cancel(name)
    this.endTransferWait()
  }

  /** Whether a member has sent a message within the last election timeout. */
  isAlive(member: number): boolean {
    const at = this.lastSeenAt.get(member)
    return at !== undefined && this.now - at <= this.deps.options().electionTimeout
  }

  receive(message: Message): DropReason | undefined {
    // A member that is still probing does not count as alive, because it may never participate.
    if (!PROBE_TYPES.includes(message.type) && this.deps.consenters().ids.ids.includes(message.from))
      this.lastSeenAt.set(message.from, this.now)
    return this.replica.receive(message)
  }

  /** Reports that the block of an entry was pulled from another orderer. */
  adopted(raftIndex: number, durable: Promise<void>): void {
    this.applier.skipTo(raftIndex, durable)
  }

  /** Returns what a restored consenter must know of this one. A node that is still probing cannot vouch for its own state. */
  report(asker: number): LogReport | undefined {
    const { core, pipeline } = this.deps
    const { id, term, lastIndex, lastTerm, applied, membership, silent } = core.status
    if (silent !== 'no') return undefined
    // The chain may be ahead of the applied entries, as it is after any pull.
    const snapshot = applied === 0 ? undefined : core.snapshotAt(applied, encodeSnapshotData(pipeline.host.tip))
    return {
      id,
      term,
      lastIndex,
      lastTerm,
      members: allMembers(membership),
      incarnation: core.incarnationOf(asker) ?? 0,
      applied: snapshot,
    }
  }

  /** Whether this node is still in its bootstrap probe, and knows no log of a member that would make it disown a new one. */
  awaitsLogOf(member: number): boolean {
    const { core } = this.deps
    return core.status.silent === 'survey' && core.incarnationOf(member) === undefined
  }

  /** Returns the leader's view of a consenter. */
  progressOf(id: number): { readonly match: number; readonly alive: boolean } | undefined {
    const peer = this.replica.status.peers.find((each) => each.id === id)
    return peer && { match: peer.match, alive: id === this.id || this.isAlive(id) }
  }

  /** Logs why there may be no leader. A chain ahead of the log is normal after a pull, but here it suggests lost logs. */
  logLeaderlessCause(): void {
    const { logger } = this.deps
    const { lastIndex, applied, silent } = this.status()
    if (silent === 'survey')
      logger.warn({}, 'this consenter has no Raft log yet; waiting for all other consenters to respond with the same blocks')
    if (lastIndex >= applied) return
    logger.error(
      { code: 'RAFT_LOG_BEHIND_CHAIN', lastIndex, applied },
      'there is no leader and the Raft log ends before the chain; either the orderers with the remaining entries are down or older Raft folders were restored',
    )
  }

  status() {
    const { term, leader, commit, lastIndex, firstIndex, silent, membership, membershipIndex, peers } = this.replica.status
    return {
      term,
      leader,
      commit,
      applied: this.applier.appliedIndex,
      lastIndex,
      firstIndex,
      snapshotIndex: this.snapshotIndex,
      silent,
      membership,
      changing: membership.outgoing.length > 0 || membershipIndex > commit,
      peers,
    }
  }

  private get now(): number {
    return this.deps.pipeline.host.environment.clock.monotonic()
  }

  private committed(entries: readonly Entry[]): void {
    for (const entry of entries) {
      // A config block may have removed this node. Later blocks are then pulled from other orderers.
      if (this.isStopped) return
      this.applier.apply(entry)
      this.deps.metrics.committed(entry.index, this.now)
    }
  }

  private durable(index: number, { number, headerHash, consenterMetadata }: Tip, bytes: number): void {
    if (this.isStopped) return
    this.replica.applied(index)
    this.deps.pipeline.resume()
    this.bytes += bytes
    if (this.bytes < this.deps.options().snapshotInterval) return
    // Pulled blocks can be ahead of the log, which can compact only the entries that it has.
    if (index > this.replica.status.applied) return
    this.bytes = 0
    // Keep the entries since the previous snapshot in memory for followers that are slightly behind.
    const retain = index - this.snapshotIndex
    this.snapshotIndex = index
    this.deps.metrics.snapshots.add()
    void this.replica.compact(index, encodeSnapshotData({ number, headerHash, consenterMetadata }), retain)
  }

  private async install(snapshot: Snapshot): Promise<void> {
    const { pipeline, logger } = this.deps
    const { index, term } = snapshot
    try {
      await this.pullTo(snapshot)
    } catch (err) {
      if (this.isStopped) return
      if (err instanceof RaftError) this.deps.failed(err)
      else {
        logger.warn({ err, index, tip: pipeline.host.tip.number }, 'failed to fetch blocks for snapshot')
        this.replica.installFailed(index)
      }
      return
    }
    if (this.isStopped) return
    this.applier.skipTo(index, Promise.resolve())
    this.snapshotIndex = index
    this.bytes = 0
    this.replica.installed(index)
    pipeline.commit(term)
  }

  /** @throws RaftError if the node must stop; OrderError if the blocks cannot be fetched */
  private async pullTo(snapshot: Snapshot): Promise<void> {
    const { pipeline, logger } = this.deps
    const { host, follower } = pipeline
    const data = decodeSnapshotData(snapshot.data)
    if (data === undefined)
      throw new RaftError('RAFT_ENTRY_UNREADABLE', 'this version cannot decode the snapshot', {
        index: snapshot.index,
      })
    const { number, headerHash } = data
    logger.info({ index: snapshot.index, block: number, tip: host.tip.number }, 'pulling blocks to install a snapshot')
    await follower.pull(number)
    const { tip } = host
    if (tip.number < number) throw new OrderError('ORDER_CATCH_UP_FAILED', `failed to fetch block ${number}`)
    if (tip.number === number && Buffer.compare(tip.headerHash, headerHash) !== 0)
      throw new RaftError('RAFT_NODE_FAILED', `block ${number} differs from the leader's`, { number })
  }
}
