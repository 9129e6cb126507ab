import { type Logger, sleep } from '@heddle/api/utilities'
import type { ChannelHost } from '@heddle/consensus-kit'
import { type BlockFollower, uniqueNumber } from '@heddle/consensus-kit'
import { RECOVERY_WARNING_TIMEOUTS } from '../limits.ts'
import type { StoredLog, WriteAheadLog } from '../log/write-ahead-log.ts'
import {
  blockMetadata,
  type ConsenterSet,
  EXCLUDED,
  initialConsenterIds,
  type RaftMember,
  readBlockMetadata,
} from '../membership/consenters.ts'
import type { ChannelOptions } from '../membership/metadata-rules.ts'
import type { StateReport } from '../messages/recovery-message.ts'
import type { ClusterLink } from '../ordering/cluster-link.ts'
import type { ConsenterIds } from '../ordering/entry-payload.ts'
import { decodeSnapshotData, encodeSnapshotData, fingerprintOf } from '../ordering/snapshot-data.ts'
import { type LogStart, type Reports, rejoinState } from './rejoin.ts'

export interface LogRecoveryDeps {
  readonly host: ChannelHost
  readonly log: WriteAheadLog
  readonly link: ClusterLink
  readonly follower: BlockFollower
  readonly logger: Logger
  readonly options: ChannelOptions
  readonly consenters: () => ConsenterSet
  /** Returns this node's entry in `consenters`, if the configuration lists it. */
  readonly own: () => RaftMember | undefined
  /** The log with which the node has started, if any. */
  readonly formerLog: StoredLog | undefined
  /** Resolves when the blocks up to the tip are durable, and rejects if they cannot be stored. */
  readonly chainDurable: () => Promise<void>
}

/** The term in which the log of a majority recovery starts. It has no leader. */
export const RECOVERY_TERM = 1

/**
 * Returns whether a node whose folder may be a copy goes on with its log. A majority has the entry of the chain's last block, so if
 * orderers were only moved, those that must rejoin are a minority.
 */
export function keepsLog({ recovery, tip }: ChannelHost, stored: StoredLog | undefined, own: RaftMember | undefined): boolean {
  if (!recovery.isCopy || recovery.lost !== undefined) return false
  if (own === undefined) return true
  const lastIndex = stored?.entries.at(-1)?.index ?? stored?.snapshot?.index ?? 0
  return stored?.identity.member === own.id && lastIndex >= (readBlockMetadata(tip)?.raftIndex ?? 0)
}

/**
 * Returns whether a node that has no log for a channel must have lost one. That takes a write-ahead log that is damaged or blank as a whole.
 * A node removes a single channel's log itself when a recovery excludes it. If it then counted as restored, and its chain named no other
 * consenter, it would start a second history.
 *
 * @param id the node's consenter id, or 0
 */
export function hasLostLog(host: ChannelHost, id: number, log: WriteAheadLog, wasDamaged: boolean): boolean {
  const { recovery, tip, genesisConfig } = host
  // Before Raft's first block, a channel may be new to this node. If it is not, the others say so when it probes them.
  if (id === 0 || readBlockMetadata(tip) === undefined) return false
  if (wasDamaged) return true
  // A new node also has blocks and no log, as has one that was restored or imported, or that has just joined from a config block.
  const mayHaveJoined = tip.number === tip.lastConfig && !initialConsenterIds(genesisConfig).ids.includes(id)
  return log.wasBlank && !recovery.wasEmpty && !recovery.isPending && !mayHaveJoined
}

/** How a recovery ends: with a new log, or with whatever log the node has. */
type Outcome = (LogStart & { readonly id: number }) | 'unchanged'

/**
 * Gives a node a log from which it can safely participate, after a restore or the loss of a majority. The node follows the chain meanwhile.
 *
 * A restored node rejoins a working cluster under its old id; see `rejoinState`. Without a working cluster, the survivors agree on the
 * longest chain and start a new log from it. They take new ids, so that nothing that an old id has promised or sent matters any more, and
 * give the lost consenters the id {@link EXCLUDED}. The next block records these ids, which needs no config update and therefore no
 * signature of a lost organization. A consenter that an earlier recovery excluded survives like any other, unless it is named as lost again.
 *
 * A new id depends only on the last block and the consenter's position, never on a log or on who else survives. So survivors with the same
 * chain and the same lost nodes always agree, and no two consenters get the same id. A recovery that is repeated before any block gives
 * a consenter the same id again. That is safe like a first start, because the bootstrap probe needs every survivor to have a new log.
 */
export class LogRecovery {
  private readonly deps: LogRecoveryDeps
  private nonce: number
  /** Both by certificate, because the ids change. */
  private readonly states = new Map<string, StateReport>()
  private readonly logs = new Map<string, Reports>()
  /** The certificates of the consenters that were not participating at some time before all reports in `logs` were requested. */
  private readonly idle = new Set<string>()
  /** The consenter ids after a majority recovery, once this node has the longest chain. */
  private agreedPlan: ConsenterIds | undefined
  private waitingFor: readonly string[] = []
  /** Whether the node is carrying out an operator's request. Otherwise, excluded consenters do not count. */
  isRequested: boolean

  constructor(deps: LogRecoveryDeps) {
    this.deps = deps
    this.isRequested = deps.host.recovery.lost !== undefined
    this.nonce = uniqueNumber(deps.host.environment)
  }

  get plan(): ConsenterIds | undefined {
    return this.agreedPlan
  }

  get reason(): string {
    return `this orderer is recovering, and waits for ${this.waitingFor.join(', ') || 'the other consenters'}`
  }

  handleReport({ certificate }: RaftMember, report: StateReport): void {
    if (report.nonce !== this.nonce) return
    this.states.set(certificate, report)
    const { log } = report
    const known = this.logs.get(certificate)
    if (log !== undefined) this.logs.set(certificate, { first: known?.first.id === log.id ? known.first : log, latest: log })
  }

  /** Resolves with the new log, or with undefined if the node keeps what it has or `signal` aborts. */
  async run(signal: AbortSignal): Promise<StoredLog | undefined> {
    const { host, log, follower } = this.deps
    const outcome = await this.decide(signal)
    if (outcome === undefined) return undefined
    follower.pause()
    let stored: StoredLog | undefined
    if (outcome !== 'unchanged') {
      const { id, snapshot, hardState, incarnation = uniqueNumber(host.environment) } = outcome
      const identity = { channel: host.channel, genesis: host.genesisHash, member: id, incarnation }
      // The snapshot replaces the entries of the fetched blocks, so those blocks must be durable first.
      await this.deps.chainDurable()
      if (log.channels.includes(host.channel)) await log.remove(host.channel)
      await log.create(identity, { snapshot, ...(hardState && { hardState }) })
      stored = { identity, hardState, snapshot, entries: [] }
    }
    await host.recovery.complete()
    return stored
  }

  private async decide(signal: AbortSignal): Promise<Outcome | undefined> {
    const { host, logger } = this.deps
    const { recovery } = host
    if (recovery.lost !== undefined) {
      const outcome = await this.poll(signal, () => this.restart(recovery.lost!))
      if (outcome !== 'unchanged' || !recovery.isRestored) return outcome
      this.agreedPlan = undefined
      this.isRequested = false
    }
    logger.info({}, 'this orderer was restored; it asks all other consenters for their state before it votes')
    let hasLongestChain = false
    return this.poll(signal, async () => {
      if (this.self === undefined) return undefined
      if (this.others().length > 0) return this.rejoin()
      if (hasLongestChain) return this.restart([])
      // A single consenter has no cluster to rejoin. The fetched blocks may add consenters, however.
      await recovery.confirmAlone(signal)
      hasLongestChain = true
      return undefined
    })
  }

  /** Asks the other consenters for their state until `evaluate` has an outcome. */
  private async poll(
    signal: AbortSignal,
    evaluate: () => Promise<Outcome | undefined> | Outcome | undefined,
  ): Promise<Outcome | undefined> {
    const { host, link, logger, options } = this.deps
    const { clock } = host.environment
    let logged = ''
    // Counted in polls, so that a pause of this process does not pass for silence of the others.
    for (let waited = options.heartbeat; !signal.aborted; waited += options.heartbeat) {
      const asked = this.self === undefined ? [] : this.others().flatMap((other) => link.names.search(other) ?? [])
      for (const name of asked) link.sendTo(name, { kind: 'state-request', nonce: this.nonce })
      await sleep(clock, options.heartbeat, signal)
      // Consenters that are believed to be lost get an election timeout to report a leader.
      if (signal.aborted || (waited < options.electionTimeout && this.others().length > 0)) continue
      const outcome = await evaluate()
      if (outcome !== undefined) return signal.aborted ? undefined : outcome
      if (waited < RECOVERY_WARNING_TIMEOUTS * options.electionTimeout || this.self === undefined || logged === this.reason)
        continue
      logged = this.reason
      // Silence may be a partition, so only a view of all nodes can tell what is safe.
      logger.warn({}, `${logged}; the status of the channel shows why, and how to continue`)
    }
    return undefined
  }

  private async rejoin(): Promise<Outcome | undefined> {
    const { host, follower, formerLog, link, logger } = this.deps
    const { id } = this.self!
    const others = this.others()
    if (readBlockMetadata(host.tip) === undefined && others.every(({ certificate }) => this.states.get(certificate)?.isNew))
      return 'unchanged'
    if (host.recovery.isCopy) this.noteIdle(others)
    const reports = new Map<number, Reports>()
    for (const other of others) {
      const found = this.logs.get(other.certificate)
      if (found?.latest.id === other.id) reports.set(other.id, found)
    }
    const ids = others.map((other) => other.id)
    const idle = others.flatMap((other) => (this.idle.has(other.certificate) ? other.id : []))
    const formerTerm = formerLog?.identity.member === id ? formerLog.hardState?.term : undefined
    const state = rejoinState(id, ids, reports, { hasLeader: this.hasLeader, idle, formerTerm })
    this.waitingFor =
      'waitingFor' in state ? state.waitingFor.map((member) => link.names.nameOf(member) ?? `consenter ${member}`) : []
    if ('waitingFor' in state) return undefined
    const block = decodeSnapshotData(state.snapshot.data)?.number ?? 0
    await follower.pull(block).catch((err: unknown) => logger.warn({ err, block }, 'failed to fetch missing blocks'))
    // The fetched blocks may have given this node another id.
    if (host.tip.number < block || this.self?.id !== id) return undefined
    logger.info({ consenter: id, block }, 'the restored orderer has caught up and participates again')
    return { ...state, id }
  }

  /**
   * Records the consenters that answer without a log, as one does that is recovering too. Such a node may have led until just before its
   * answer, so the reports that the others have given so far no longer count.
   */
  private noteIdle(others: readonly RaftMember[]): void {
    for (const { certificate } of others) {
      const state = this.states.get(certificate)
      // A node with a leader or a fingerprint belongs to a majority recovery, or is about to.
      const isIdle = state !== undefined && state.log === undefined && !state.hasLeader && state.fingerprint === 0
      if (!isIdle || this.idle.has(certificate) || this.logs.has(certificate)) continue
      this.idle.add(certificate)
      this.logs.clear()
      this.nonce = uniqueNumber(this.deps.host.environment)
    }
  }

  /** Starts a new log from the chain, once all survivors have the same chain and agree on which consenters are lost. */
  private restart(lost: readonly string[]): Outcome | undefined {
    const { host, logger, consenters } = this.deps
    const { self } = this
    if (self === undefined) return 'unchanged'
    if (this.hasLeader) {
      logger.error({}, 'the channel has a leader, so its majority is not lost; the recovery is canceled')
      return 'unchanged'
    }
    const { consenters: all, ids: old } = consenters()
    const survivors = this.others().filter((other) => !lost.includes(this.nameOf(other)))
    const ids = all.map((each, position) => (each === self || survivors.includes(each) ? old.next + position : EXCLUDED))
    const voters = ids.filter((id) => id !== EXCLUDED)
    this.agreedPlan = { ids, next: old.next + all.length }
    const fingerprint = fingerprintOf(host.tip, this.agreedPlan)
    this.waitingFor = survivors
      .filter(({ certificate }) => this.states.get(certificate)?.fingerprint !== fingerprint)
      .map((other) => `${this.nameOf(other)} to start the same recovery with the same release`)
    if (this.waitingFor.length > 0) return undefined
    logger.warn({ block: host.tip.number, lost }, 'ordering continues from the longest chain with a new Raft log')
    const index = Math.max(readBlockMetadata(host.tip)?.raftIndex ?? 0, 1)
    const data = encodeSnapshotData({ ...host.tip, consenterMetadata: blockMetadata(this.agreedPlan, index) })
    const id = ids[all.indexOf(self)]!
    return { id, snapshot: { index, term: RECOVERY_TERM, membership: { voters, outgoing: [], learners: [] }, data } }
  }

  private get hasLeader(): boolean {
    // The leader of consenters that a recovery has excluded does not lead this channel.
    return this.others().some(({ id, certificate }) => id !== EXCLUDED && this.states.get(certificate)?.hasLeader)
  }

  /** This node, if it counts as a consenter. */
  private get self(): RaftMember | undefined {
    const own = this.deps.own()
    return this.isRequested || own?.id !== EXCLUDED ? own : undefined
  }

  private others(): readonly RaftMember[] {
    const { consenters, link } = this.deps
    const { self } = this
    // An operator cannot give up a node that has no name, so it stays excluded. Two excluded nodes must not assume that of each other.
    const mayReturn = (other: RaftMember) => this.isRequested && (self?.id === EXCLUDED || link.names.search(other) !== undefined)
    return consenters().consenters.filter((each) => each !== self && (each.id !== EXCLUDED || mayReturn(each)))
  }

  private nameOf(consenter: RaftMember): string {
    return this.deps.link.names.search(consenter) ?? consenter.host
  }
}
