import type { DeliverEndpoint } from '@heddle/api/dissemination'
import type { Environment, Timer } from '@heddle/api/utilities'
import type { NetworkStatus } from '../../../network/network.ts'
import type { NetworkServices } from '../../../network/network-host.ts'
import type { CertificateExpiry } from '../../../pki/certificate-renewal.ts'
import type { ChannelObserver } from '../channel-observer.ts'
import type { ChannelStatus } from '../channel-status.ts'
import { differenceOf } from '../channel-status.ts'
import { HEALTH_CHECK_INTERVAL_MS, PROBLEM_REMINDER_MS } from '../limits.ts'
import { OrdererProbe } from './orderer-probe.ts'
import { certificateProblems, type HealthProblem, observedProblems, type ProblemKind, statusProblems } from './problems.ts'

/** A channel of a running peer. The object changes when the peer restarts. */
export interface ProbedChannel {
  readonly node: string
  readonly channel: string
  orderers(): readonly DeliverEndpoint[]
}

type Observer = Pick<ChannelObserver, 'node' | 'channel' | 'status'>

export interface HealthMonitorDeps extends Pick<Environment, 'clock' | 'logger' | 'metrics'> {
  status(): NetworkStatus
  readonly activities: NetworkServices['activities']
  /** Whether a peer counts as starting until it has had as many blocks as an orderer. */
  readonly awaitsOrderers: boolean
  peerChannels(): readonly ProbedChannel[]
  /** Returns the observers of all channels of the running nodes. */
  observers(): readonly Observer[]
  certificates(): readonly CertificateExpiry[]
}

/**
 * The problems that no component logs by itself. Each is logged once it has lasted for `afterMs`, which keeps an ordinary election out
 * of the log.
 */
const LOGGED: Partial<Record<ProblemKind, { readonly afterMs: number; readonly message: string }>> = {
  cannot_order: { afterMs: 10_000, message: 'orderer cannot order transactions; the channel may have lost its quorum' },
  no_orderer: { afterMs: 0, message: 'no orderer serves this peer; it cannot submit transactions and its ledger may be stale' },
  diverged: { afterMs: 0, message: 'node has another chain or commit hash than the other nodes' },
  stalled: { afterMs: 0, message: 'node lacks blocks and does not get them' },
  not_consenter: { afterMs: 10_000, message: 'orderer is a consenter in the channel config, but takes no part in consensus' },
  certificate_expired: { afterMs: 0, message: 'certificate has expired or is not valid yet; check the clock, and renew it' },
}

/** Every migration cuts the peers off for a while, which is no error. */
const MIGRATION_GRACE_MS = 60_000

interface OpenProblem {
  readonly problem: HealthProblem
  /** Monotonic times. */
  readonly since: number
  loggedAt?: number
}

/** Derives the log lines, the metric and the health responses of this process's nodes from one list of problems, so that they agree. */
export class HealthMonitor {
  private readonly deps: HealthMonitorDeps
  private readonly open = new Map<string, OpenProblem>()
  private readonly probes = new Map<ProbedChannel, OrdererProbe>()
  /** The latest result of each observer. */
  private readonly assessments = new WeakMap<Observer, ChannelStatus>()
  private timer: Timer | undefined
  private isStopped = false

  constructor(deps: HealthMonitorDeps) {
    this.deps = { ...deps, logger: deps.logger.child({ subsystem: 'health' }) }
  }

  start(): void {
    if (this.deps.awaitsOrderers) this.probe()
    this.schedule()
  }

  private schedule(): void {
    if (this.isStopped) return
    this.timer = this.deps.clock.setTimer(HEALTH_CHECK_INTERVAL_MS, () => {
      try {
        this.probe()
        for (const observer of this.deps.observers()) void this.assess(observer)
        this.check()
      } catch (err) {
        this.deps.logger.error({ err }, 'health check failed')
      }
      // Probes need the event loop to complete. A manual clock that jumps by a year would otherwise run millions of rounds first.
      queueMicrotask(() => this.schedule())
    })
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
    for (const probe of this.probes.values()) probe.stop()
  }

  /** Returns the current problems, and updates the log and the metric. */
  check(): readonly HealthProblem[] {
    const { status, certificates, clock, metrics } = this.deps
    const network = status()
    for (const { name: node, freeBytes, totalBytes } of [...network.peers, ...network.orderers]) {
      if (freeBytes === undefined || totalBytes === undefined) continue
      metrics.gauge('heddle_disk_free_bytes', "The free space on the file system of a node's ledgers.", { node }).set(freeBytes)
      metrics.gauge('heddle_disk_size_bytes', "The size of the file system of a node's ledgers.", { node }).set(totalBytes)
    }
    const observed = this.deps.observers().flatMap((observer) => this.assessments.get(observer) ?? [])
    const problems = [
      ...statusProblems(network),
      ...certificateProblems(certificates(), clock.now()),
      ...this.cutOff(observed),
      ...this.notYetCurrent(network),
      ...observed.flatMap(observedProblems),
    ]
    for (const { kind, activity } of this.deps.activities)
      problems.push({ kind, node: network.name, reason: `${network.name} is ${activity}` })
    const current = new Map(problems.map((problem) => [`${problem.kind} ${problem.node} ${problem.channel}`, problem]))
    for (const [key, open] of this.open) if (!current.has(key)) this.resolve(key, open)
    for (const [key, problem] of current) this.report(key, problem)
    return problems
  }

  private async assess(observer: Observer): Promise<void> {
    const { node, channel } = observer
    const { metrics, logger } = this.deps
    try {
      const status = await observer.status()
      // The requests of a node that is stopping fail, which says nothing about the channel.
      if (this.isStopped || !this.deps.observers().includes(observer)) return
      this.assessments.set(observer, status)
      const canCommit = '1 if the channel can commit transactions as far as the node can tell, and 0 if not.'
      metrics.gauge('heddle_channel_can_commit', canCommit, { node, channel }).set(Number(status.canCommit))
      for (const { name: chaincode, collections, ...own } of status.chaincodes)
        for (const { name: collection, canCommit } of [{ name: '', ...own }, ...collections]) {
          const help =
            '1 if transactions of the chaincode, or those that write to its collection, can commit through the peer, and 0 if not.'
          metrics.gauge('heddle_chaincode_can_commit', help, { node, channel, chaincode, collection }).set(Number(canCommit))
        }
      const diverged = status.nodes.filter((each) => differenceOf(each) !== undefined)
      for (const evidence of ['trusted', 'claimed']) {
        const help = 'The nodes that have another block or commit hash than this node.'
        const count = diverged.filter(({ isClaim }) => isClaim === (evidence === 'claimed')).length
        metrics.gauge('heddle_channel_diverged_nodes', help, { node, channel, evidence }).set(count)
      }
    } catch (err) {
      if (!this.isStopped) logger.error({ err, node, channel }, 'failed to assess a channel')
    }
  }

  private probe(): void {
    const channels = new Set(this.deps.peerChannels())
    for (const [channel, probe] of this.probes) {
      if (channels.has(channel)) continue
      probe.stop()
      this.probes.delete(channel)
    }
    for (const channel of channels) {
      const probe = this.probes.get(channel) ?? new OrdererProbe(() => channel.orderers())
      this.probes.set(channel, probe)
      probe.ask()
    }
  }

  /** It ends with `no_orderer`, so that an operator who excludes that problem gets a peer that serves queries. */
  private notYetCurrent({ peers }: NetworkStatus): HealthProblem[] {
    return (this.deps.awaitsOrderers ? this.deps.peerChannels() : []).flatMap((each) => {
      const { node, channel } = each
      const { isCutOff, firstHeight = Number.POSITIVE_INFINITY } = this.probes.get(each) ?? {}
      const status = peers.find(({ name }) => name === node)?.channels.find((found) => found.channel === channel)
      // A halted channel never catches up, and must not keep the peer from serving its others.
      if (isCutOff || status?.halted !== undefined || (status?.height ?? 0) >= firstHeight) return []
      return { kind: 'starting', node, channel, reason: `channel ${channel} has not caught up with an orderer yet` }
    })
  }

  private cutOff(observed: readonly ChannelStatus[]): HealthProblem[] {
    const explain = (node: string, channel: string): Pick<HealthProblem, 'reason' | 'isPlanned'> => {
      const status = observed.find((each) => each.observer === node && each.channel === channel)
      // In maintenance mode the orderers refuse peers, which the probe cannot tell from an outage.
      const maintenance = status?.findings.find(({ kind }) => kind === 'maintenance')
      if (maintenance === undefined) return { reason: `no orderer of channel ${channel} responds` }
      return {
        reason: `the orderers of channel ${channel} send no blocks in maintenance mode; ${maintenance.remedy}`,
        isPlanned: true,
      }
    }
    return this.deps
      .peerChannels()
      .filter((each) => this.probes.get(each)?.isCutOff)
      .map(({ node, channel }) => ({ kind: 'no_orderer', node, channel, ...explain(node, channel) }))
  }

  private report(key: string, problem: HealthProblem): void {
    const now = this.deps.clock.monotonic()
    const open = this.open.get(key) ?? { problem, since: now }
    this.open.set(key, open)
    this.record(problem, 1)
    const { kind, node, channel, reason } = problem
    const logged = LOGGED[kind]
    if (logged === undefined) return
    const afterMs = problem.isPlanned ? MIGRATION_GRACE_MS : logged.afterMs
    if (now < (open.loggedAt === undefined ? open.since + afterMs : open.loggedAt + PROBLEM_REMINDER_MS)) return
    open.loggedAt = now
    this.deps.logger.error({ node, channel, problem: kind, reason }, logged.message)
  }

  private resolve(key: string, { problem, loggedAt }: OpenProblem): void {
    this.open.delete(key)
    this.record(problem, 0)
    const { kind, node, channel } = problem
    // A warning, so that a log at the default level that has the start of a problem also has its end.
    if (loggedAt !== undefined) this.deps.logger.warn({ node, channel, problem: kind }, 'problem has ended')
  }

  private record({ kind, node, channel = '' }: HealthProblem, value: number): void {
    const help = '1 while a node has the problem, and 0 after it has ended.'
    this.deps.metrics.gauge('heddle_node_problem', help, { node, channel, problem: kind }).set(value)
  }
}
