import { setTimeout as sleep } from 'node:timers/promises'
import { HeddleError } from '@heddle/sdk'
import type { BroadcastEndpoint } from '@heddle/sdk/host'
import { eventually } from '../support/eventually.ts'
import { type OpenLinks, proxyLinks } from './links.ts'
import { type Layout, SlowNetwork } from './network.ts'

/** An envelope that has no outcome after this time counts as unknown. */
const OUTCOME_TIMEOUT_MS = 120_000
const RECOVERY_ENVELOPES = 5

export interface Experiment extends Layout {
  /** The orderers to which the client sends each envelope. A gateway sends to all on BFT, and to any one on Raft. */
  readonly sendTo: 'all' | 'leader' | 'follower'
  readonly envelopeBytes: number
  /** How long each load lasts. */
  readonly seconds: number
}

/** What became of a steady load. The capacity is the leader's uplink divided by its followers. */
interface Phase {
  readonly ordered: number
  /** Those of them that at most f consenters accepted. A gateway cannot tell that from a lie, and reports an unknown outcome. */
  readonly unconfirmed: number
  /** The envelopes that no orderer has reported as ordered. */
  readonly refused: number
  /** The orderers' errors that do not tell the client to retry, by code. */
  readonly failures: Readonly<Record<string, number>>
  /** The bytes ordered per second, from the first envelope to the last outcome, as a fraction of the capacity. */
  readonly throughput: number
  /** The bytes sent between orderers, as a multiple of one copy of the ordered envelopes for each follower. */
  readonly copies: number
}

export interface Measurement {
  readonly experiment: Experiment
  /** The phases with a load of once and of three times the capacity. */
  readonly full: Phase
  readonly overload: Phase
  /** A few envelopes after the overload, one after the other. */
  readonly recovery: Pick<Phase, 'ordered' | 'refused' | 'failures'> & { readonly slowestMs: number }
  readonly leaderChanges: number
  /** The envelopes that every orderer has added to its chain during the three phases. */
  readonly stored: number
}

/** Counts the outcomes of envelopes. */
class Outcomes {
  ordered = 0
  orderedBytes = 0
  unconfirmed = 0
  refused = 0
  readonly failures: Record<string, number> = {}

  async send(network: SlowNetwork, orderers: readonly BroadcastEndpoint[], bytes: number): Promise<void> {
    const envelope = await network.envelope(bytes)
    const signal = AbortSignal.timeout(OUTCOME_TIMEOUT_MS)
    const answers = await Promise.allSettled(orderers.map((orderer) => orderer.broadcast(envelope, signal)))
    const errors: unknown[] = answers.flatMap((answer) => (answer.status === 'rejected' ? [answer.reason] : []))
    for (const error of errors) {
      if (!(error instanceof HeddleError)) throw error
      if (error.duty !== 'retry') this.failures[error.code] = (this.failures[error.code] ?? 0) + 1
    }
    const successes = orderers.length - errors.length
    if (successes === 0) {
      this.refused++
      return
    }
    this.ordered++
    this.orderedBytes += envelope.bytes.length
    if (successes <= (orderers.length - 1) / 3) this.unconfirmed++
  }
}

/** Runs an experiment on orderer processes. It sees only what a client, the links and the metrics show. */
export async function measure(experiment: Experiment, openLinks: OpenLinks = proxyLinks, keep = false): Promise<Measurement> {
  const network = await SlowNetwork.open(experiment, openLinks)
  try {
    await network.start(...network.orderers)
    const orderers = await warmedUp(network, experiment)
    const storedBefore = await storedOnAll(network)
    const leaderChanges = async () =>
      Math.max(...(await network.ordererMetrics(`heddle_${experiment.ordering}_leader_changes_total`)))
    const changesBefore = await leaderChanges()
    const full = await offer(network, orderers, experiment, 1)
    const overload = await offer(network, orderers, experiment, 3)
    const recovery = Object.assign(new Outcomes(), { slowestMs: 0 })
    for (let i = 0; i < RECOVERY_ENVELOPES; i++) {
      const start = performance.now()
      await recovery.send(network, orderers, experiment.envelopeBytes)
      recovery.slowestMs = Math.max(recovery.slowestMs, performance.now() - start)
    }
    const stored = (await storedOnAll(network)) - storedBefore
    return { experiment, full, overload, recovery, stored, leaderChanges: (await leaderChanges()) - changesBefore }
  } finally {
    await network.close(keep)
  }
}

/** Returns the orderers to which the client sends, once an envelope has been ordered. */
async function warmedUp(network: SlowNetwork, { ordering, sendTo, envelopeBytes }: Experiment): Promise<BroadcastEndpoint[]> {
  const orderers = await network.connect()
  await eventually('an envelope is ordered', async () => orderers[0]!.broadcast(await network.envelope(envelopeBytes)))
  const leader = await network.leader(ordering)
  return sendTo === 'all' ? orderers : orderers.filter(({ node }) => (node === leader) === (sendTo === 'leader')).slice(-1)
}

/** Returns the number of envelopes in the chain, once all orderers have them. */
function storedOnAll(network: SlowNetwork): Promise<number> {
  return eventually('all orderers have the same envelopes', async () => {
    const counts = await network.ordererMetrics('heddle_order_envelopes_total')
    return new Set(counts).size === 1 && counts[0]!
  })
}

/** Sends envelopes at a multiple of the capacity, whatever their outcomes are. */
async function offer(
  network: SlowNetwork,
  orderers: readonly BroadcastEndpoint[],
  experiment: Experiment,
  load: number,
): Promise<Phase> {
  const { megabits, envelopeBytes, seconds } = experiment
  const followers = experiment.orderers - 1
  const capacity = (megabits * 1e6) / 8 / followers
  const intervalMs = (1000 * envelopeBytes) / (load * capacity)
  const outcomes = new Outcomes()
  const sending: Promise<void>[] = []
  const sentBefore = network.links.sentBytes()
  const start = performance.now()
  for (let dueMs = 0; dueMs < seconds * 1000; dueMs += intervalMs) {
    const earlyMs = start + dueMs - performance.now()
    if (earlyMs > 0) await sleep(earlyMs)
    sending.push(outcomes.send(network, orderers, envelopeBytes))
  }
  await Promise.all(sending)
  const elapsed = Math.max(seconds, (performance.now() - start) / 1000)
  // The copies for the slowest follower count too.
  await storedOnAll(network)
  const { ordered, orderedBytes, unconfirmed, refused, failures } = outcomes
  const copies = (network.links.sentBytes() - sentBefore) / (orderedBytes * followers)
  return { ordered, unconfirmed, refused, failures, throughput: orderedBytes / elapsed / capacity, copies }
}

/** Returns a table in Markdown. Cells with two figures give those for the full load and for three times that load. */
export function formatTable(measurements: readonly Measurement[]): string {
  const head = [
    'Ordering',
    'Uplink',
    'Sent to',
    'Envelope',
    'Committed',
    'Bytes sent',
    'Refused',
    'Unconfirmed',
    'Failed',
    'Leader changes',
    'Latency afterward',
  ]
  const rows = measurements.map(({ experiment, full, overload, recovery, leaderChanges }) => {
    const both = (cell: (phase: Phase) => string | number): string => `${cell(full)}, ${cell(overload)}`
    return [
      `${experiment.ordering} × ${experiment.orderers}`,
      `${experiment.megabits} Mbit/s`,
      experiment.sendTo,
      `${experiment.envelopeBytes / 1000} kB`,
      both(({ throughput }) => `${Math.round(100 * throughput)}%`),
      both(({ copies }) => `${copies.toFixed(2)} ×`),
      both(({ refused }) => refused),
      both(({ unconfirmed }) => unconfirmed),
      both(({ failures }) => Object.values(failures).reduce((sum, count) => sum + count, 0)),
      leaderChanges,
      `${Math.round(recovery.slowestMs)} ms`,
    ]
  })
  return [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n')
}
