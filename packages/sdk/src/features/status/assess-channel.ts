// The assessment of a channel, which `heddle status`, the probes, the metrics and the explorer all show.

import { PROPOSAL_TIME_WINDOW_MS } from '@heddle/api/internal/endorsement/limits'
import { isInTimeWindow } from '@heddle/core/internal/endorse/proposal'
import { isFarBehind } from '@heddle/core/internal/node/far-behind'
import { chaincodeStatuses, endorsementFindings } from './assess-endorsement.ts'
import type {
  ChannelFinding,
  ChannelNode,
  ChannelObservation,
  ChannelStatus,
  EndorsementForecast,
  FindingKind,
  ForecastPeer,
  StatusCaller,
} from './channel-status.ts'
import { credible, differenceOf, isSilent, isWitnessed, namesOf, orders, selfOf } from './channel-status.ts'
import { REPORTED_PROBLEMS } from './node-progress.ts'
import { areOrderersBehind, lostQuorum, quorumOf } from './recovery-advice.ts'
import { adviceFor, hasFoundFork, type NodeFindingKind } from './remedies.ts'
import { describeAdvice } from './remedy-steps.ts'

/** One problem of one node. */
interface Fault extends Pick<ChannelFinding, 'problem' | 'reason' | 'isClaim'> {
  readonly kind: NodeFindingKind
  readonly node: ChannelNode
}

/**
 * The problems with which a node still orders, commits and endorses. Any other problem stops it. Validation ignores the dates of a
 * certificate, and a node whose certificate the transport refuses does not respond.
 */
const HARMLESS: ReadonlySet<FindingKind> = new Set([
  'block_damaged',
  'certificate_expired',
  'certificate_not_yet_valid',
  'height_claimed',
])
/** The problems that keep a peer from endorsing, but not from committing. */
const UNFIT_TO_ENDORSE: ReadonlySet<FindingKind> = new Set(['wrong_clock', 'certificate_invalid', 'listed_certificate_invalid'])
/** The problems with which a peer still endorses, although its state may differ from that of the others. */
const STALE: ReadonlySet<FindingKind> = new Set(['busy', 'catching_up', 'stalled', 'no_orderer', 'maintenance', 'diverged'])

/** Any other remedy is in vain while the nodes have different chains. Maintenance mode or a stall may end only once the channel orders. */
const RANKS: Partial<Record<FindingKind, number>> = {
  diverged: -3,
  orderers_behind: -2,
  state_lost: -2,
  recovering: -1,
  maintenance: 1,
  stalled: 1,
}

/**
 * Derives the status of a channel from what a node has observed.
 *
 * @param now the observer's clock, in milliseconds since 1970
 * @param caller default: a client of the observer's organization
 */
export function assessChannel(observed: ChannelObservation, now: number, caller?: StatusCaller): ChannelStatus {
  const offset = caller?.time === undefined ? agreedClockOffset(observed.nodes) : caller.time - now
  const isOwnCaller = (caller?.mspId ?? observed.mspId) === observed.mspId
  const nodes = observed.nodes.map((node) => ({
    ...node,
    clockOffset: node.clockOffset === undefined ? undefined : node.clockOffset - offset,
    reason: isOwnCaller || isSilent(node) ? node.reason : undefined,
  }))
  const observation = { ...observed, nodes }
  const { channel, observer, gateway } = observation
  const self = selfOf(observation)
  const height = believedHeight(observation)
  const faults = new Map<ChannelNode, Fault[]>(nodes.map((node) => [node, faultsOf(node, observation, height, now + offset)]))
  const kindsOf = (node: ChannelNode) => faults.get(node)!.flatMap(({ kind }) => (HARMLESS.has(kind) ? [] : kind))
  // An orderer ignores the time of a transaction, but refuses a client whose certificate has expired by its clock. The observer's
  // certificate stands in for those of its clients.
  const refusesClients = ({ role, clockOffset = 0 }: ChannelNode): boolean =>
    role === 'orderer' && now + offset < (self?.expiresAt ?? 0) && now + offset + clockOffset >= self!.expiresAt!
  const works = (node: ChannelNode): boolean => kindsOf(node).every((kind) => UNFIT_TO_ENDORSE.has(kind)) && !refusesClients(node)

  const ready = nodes.filter((node) => orders(node) && works(node))
  const canOrder = hasQuorum(observation, ready)
  const common = channelFaults(observation, canOrder)
  const peers = nodes.filter((node) => node.role === 'peer' && !isSilent(node))
  // A gateway whose own peer has halted uses another in its process. An orderer need not be able to reach any peer.
  const committers =
    self?.role === 'peer' ? peers.filter((peer) => peer === self || (peer.isLocal && kindsOf(self).includes('halted'))) : peers
  const isBlocked = isPaused(observation) || areOrderersBehind(observation) || common.length > 0
  const canSubmit = canOrder && !isBlocked && (peers.length === 0 || committers.some(works))
  const endorsers = nodes.flatMap(({ identity, ...node }, i) =>
    identity === undefined ? [] : { ...node, identity, condition: conditionOf(node, kindsOf(nodes[i]!)) },
  )
  const forecasts = gateway?.forecast(endorsers) ?? []
  const chaincodes = chaincodeStatuses(forecasts, canSubmit)

  const findings = [
    ...grouped([...[...faults.values()].flat(), ...common], observation, canOrder),
    ...endorsementFindings(forecasts, observation),
  ].sort((a, b) => (RANKS[a.kind] ?? 0) - (RANKS[b.kind] ?? 0))
  if (!canOrder && findings.length === 0) findings.push(...grouped(noConsenter(nodes), observation, false))
  return {
    channel,
    observer,
    height,
    canCommit:
      chaincodes.length === 0
        ? canSubmit
        : chaincodes.flatMap((each) => [each, ...each.collections]).some(({ canCommit }) => canCommit),
    chaincodes,
    caveats: [
      // Those who monitor a channel often may only read it, so this does not change the verdict.
      ...(caller?.maySubmit?.() === false ? ['the Writers policy or the ACL of peer/Propose does not let this user submit'] : []),
      ...caveatsOf(observation, ready, forecasts),
    ],
    nodesAgree: !nodes.some((node) => differs(node) || hasFoundFork(node)),
    nodes: nodes.map((observedNode) => {
      const { identity: _identity, chaincodes: _chaincodes, ...node } = observedNode
      const { problem, isClaim = false } =
        faults.get(observedNode)![0] ??
        (gateway?.readOnlyReason ? undefined : common.find((each) => each.node === observedNode)) ??
        {}
      return { ...node, behind: node.height === undefined ? undefined : Math.max(0, height - node.height), problem, isClaim }
    }),
    findings,
    ownFindings: ownFindings(observation, findings, faults),
  }
}

/** Returns by how much the median of the organizations' clocks is ahead of the observer's. Listing more nodes gains a member no weight. */
function agreedClockOffset(nodes: readonly ChannelNode[]): number {
  const median = (values: readonly number[]): number => {
    const sorted = values.toSorted((a, b) => a - b)
    const [low = 0, high = 0] = [sorted[(sorted.length - 1) >> 1], sorted[sorted.length >> 1]]
    return Math.abs(low) <= Math.abs(high) ? low : high
  }
  const timed = nodes.filter(({ clockOffset }) => clockOffset !== undefined)
  const organizations = [...Map.groupBy(timed, ({ mspId }) => mspId).values()]
  return median(organizations.map((own) => median(own.map(({ clockOffset }) => clockOffset!))))
}

/**
 * Whether the observer reaches enough ready consenters. One is enough unless they may lie, because it is ready only while it has a leader
 * or its log. Under BFT, a consenter that only the observer cannot reach counts if f + 1 ready ones reach it.
 */
function hasQuorum({ nodes, bft }: ChannelObservation, ready: readonly ChannelNode[]): boolean {
  if (bft === undefined) return ready.length > 0
  const isReached = ({ name }: ChannelNode): boolean =>
    ready.filter(({ unreachable }) => unreachable?.includes(name) === false).length > bft.faults
  return ready.length + nodes.filter((node) => orders(node) && isSilent(node) && isReached(node)).length >= bft.quorum
}

function conditionOf({ isLocal, problem }: ChannelNode, all: readonly FindingKind[]): ForecastPeer['condition'] {
  // A gateway knows the peers of its own process by their current certificates.
  const isRelevant = (kind: FindingKind): boolean => !HARMLESS.has(kind) && !(isLocal && kind === 'listed_certificate_invalid')
  // A difference between the chains hides the problem that the peer reports.
  const kinds = [...all, ...(problem === undefined ? [] : [reportedKind(problem)])].filter(isRelevant)
  if (kinds.some((kind) => kind !== 'wrong_clock' && !STALE.has(kind))) return 'unavailable'
  return kinds.includes('wrong_clock') ? 'refuses' : kinds.length > 0 ? 'stale' : 'ready'
}

function caveatsOf(
  observation: ChannelObservation,
  ready: readonly ChannelNode[],
  forecasts: readonly EndorsementForecast[],
): string[] {
  const { nodes, gateway } = observation
  const heard = nodes.filter((node) => !isSilent(node))
  const about = (names: readonly string[], text: (list: string) => string) => (names.length === 0 ? [] : text(names.join(', ')))
  const isPartial = ready.some(({ isConsenter }) => isConsenter) && ready.length < quorumOf(observation)
  const unasked = heard.filter(({ role, chaincodes }) => gateway !== undefined && role === 'peer' && chaincodes === undefined)
  const stale = new Set(forecasts.flatMap(({ canEndorse, peers }) => (canEndorse ? peers : [])))
  return [
    gateway === undefined ? 'endorsement was not checked, which takes a peer of this release that can read its state' : [],
    gateway?.isComplete === false ? 'the channel has too many chaincodes or collections to check them all' : [],
    about(namesOf(isPartial ? ready : []), (list) => `the quorum of orderers rests on the word of ${list}`),
    about(
      namesOf(heard.filter(({ clockOffset }) => clockOffset === undefined)),
      (list) => `clocks and private data were not checked on ${list} (Fabric does not report them)`,
    ),
    about(namesOf(unasked), (list) => `it is not known which chaincodes run on ${list}`),
    about([...stale], (list) => `transactions need ${list}, whose state may be outdated`),
    about(
      namesOf(heard.filter((node) => node.missingPrivateData?.length)),
      (list) => `transactions may fail if they read the private data that is missing on ${list}`,
    ),
  ].flat()
}

/**
 * Returns the greatest height that a node of the observer's organization has, or that enough consenters report. A consenter counts only if it
 * has proved a block that the observer lacks. Enough are f + 1 under BFT; otherwise two, or one if the channel has at most two.
 */
export function believedHeight({ nodes, mspId, bft }: ChannelObservation): number {
  const heights = (of: (node: ChannelNode) => boolean): number[] =>
    nodes.flatMap((node) => (of(node) ? (node.height ?? []) : [])).sort((a, b) => b - a)
  const doubted = bft?.faults ?? (nodes.filter(orders).length > 2 ? 1 : 0)
  const own = heights((node) => node.mspId === mspId && !differs(node))
  const reported = heights((node) => orders(node) && node.chain?.result === 'longer')
  return Math.max(own[0] ?? 0, reported[doubted] ?? 0)
}

/** Whether the leader or the most advanced consenters are in maintenance mode. */
function isPaused({ nodes, bft }: ChannelObservation): boolean {
  const consenters = nodes.filter(orders)
  const top = Math.max(...consenters.map(({ height = 0 }) => height))
  const paused = consenters.filter(
    ({ problem, height, isLeader }) => problem === REPORTED_PROBLEMS.maintenance && (height === top || isLeader),
  )
  return paused.length > (bft?.faults ?? 0)
}

function differs(node: ChannelNode): boolean {
  return differenceOf(node) !== undefined
}

/**
 * Returns the problems of a node, the worst first.
 *
 * @param now the clients' clock
 */
function faultsOf(node: ChannelNode, observation: ChannelObservation, height: number, now: number): Fault[] {
  const isForeign = node.mspId !== observation.mspId
  const fault = (kind: NodeFindingKind, problem: string, isClaim = isForeign): Fault => ({ kind, node, problem, isClaim })
  if (isSilent(node)) return [{ ...fault('no_response', 'no response', false), reason: node.reason }]
  const { expiresAt = Infinity, validFrom = 0, clockOffset = 0, timeWindow = PROPOSAL_TIME_WINDOW_MS, recovery } = node
  const minutes = Math.max(1, Math.round(Math.abs(clockOffset) / 60_000))
  const main = mainFault(node, observation, height)
  return [
    main && { ...fault(main.kind, main.problem), ...main },
    !isInTimeWindow(clockOffset, timeWindow) && {
      ...fault('wrong_clock', 'wrong clock'),
      reason: `about ${minutes} min ${clockOffset < 0 ? 'behind' : 'ahead'}`,
    },
    node.isCertificateInvalid && fault('certificate_invalid', 'certificate revoked or not accepted', false),
    node.isListedCertificateInvalid &&
      !node.isCertificateInvalid &&
      fault('listed_certificate_invalid', 'listed with a revoked certificate', false),
    expiresAt < now && fault('certificate_expired', 'certificate expired'),
    validFrom > now && fault('certificate_not_yet_valid', 'certificate not yet valid'),
    recovery?.claim &&
      fault('height_claimed', `${recovery.claim.node} claims ${recovery.claim.height} blocks without proof`, true),
  ].filter((each) => typeof each === 'object')
}

/** Returns the worst problem that a node has with the chain or with consensus. */
function mainFault(
  node: ChannelNode,
  observation: ChannelObservation,
  height: number,
): (Pick<Fault, 'kind' | 'problem'> & Partial<Fault>) | undefined {
  const { mspId, nodes } = observation
  const { problem, reason, recovery } = node
  const difference = differenceOf(node)
  if (difference !== undefined) {
    const what = difference.result === 'other-block' ? 'another chain' : 'another commit hash'
    const witnesses = nodes.filter((each) => differenceOf(each)?.isProved)
    return {
      kind: 'diverged',
      problem: difference.block === undefined ? what : `${what} from block ${difference.block} on`,
      isClaim: node.mspId !== mspId && !(difference.isProved && isWitnessed(witnesses, observation)),
    }
  }
  if (problem === REPORTED_PROBLEMS.cannot_order && recovery !== undefined && node.role === 'orderer')
    return { kind: 'recovering', problem: RECOVERING[recovery.cause], reason: reason ?? waitOf(recovery) }
  const reported = problem === undefined ? undefined : { kind: reportedKind(problem), problem, reason }
  if (reported !== undefined && !HARMLESS.has(reported.kind)) return reported
  if (node.isConsenter === true && node.isFollower === true) return { kind: 'not_consenter', problem: 'not a consenter' }
  const consenters = nodes.filter(orders)
  // Orderers send no blocks to peers during maintenance.
  const paused = consenters.filter((each) => each.problem === REPORTED_PROBLEMS.maintenance)
  if (node.role === 'peer' && credible(paused, observation).length > 0) return reported
  const isCutOff = consenters.every(({ name }) => node.unreachable?.includes(name))
  if (node.role === 'peer' && node.height! < height && isCutOff) return { kind: 'no_orderer', problem: 'reaches no orderer' }
  if (node.isStalled === true) return { kind: 'stalled', problem: 'stalled' }
  return isFarBehind(node.height!, height) ? { kind: 'catching_up', problem: 'far behind' } : reported
}

const RECOVERING = {
  requested: 'recovering on request',
  restored: 'recovering after a restore',
  copied: 'recovering from a copy of its folder',
  empty: 'recovering from an empty ledger',
} as const

function waitOf({ waitingFor, needsHeight }: NonNullable<ChannelNode['recovery']>): string {
  return `it waits for ${needsHeight ? "the peers' height" : waitingFor.join(', ') || 'the other consenters'}`
}

function reportedKind(problem: string): keyof typeof REPORTED_PROBLEMS | 'other' {
  const kinds = Object.keys(REPORTED_PROBLEMS) as (keyof typeof REPORTED_PROBLEMS)[]
  return kinds.find((kind) => problem.startsWith(REPORTED_PROBLEMS[kind])) ?? 'other'
}

/** Returns what stops all transactions although no single node is to blame. */
function channelFaults(observation: ChannelObservation, canOrder: boolean): Fault[] {
  const { nodes, mspId, observer, gateway } = observation
  const each = (some: readonly ChannelNode[], kind: NodeFindingKind, problem: string): Fault[] =>
    some.map((node) => ({ kind, node, problem, isClaim: node.mspId !== mspId }))
  if (gateway?.readOnlyReason !== undefined) return each([selfOf(observation)!], 'read_only', 'only follows the channel')
  const consenters = nodes.filter(orders)
  // The advice for a recovery that has begun covers the cases below.
  const hasBegun = ({ recovery }: ChannelNode): boolean =>
    recovery !== undefined && (recovery.cause === 'requested' || recovery.needsHeight || recovery.waitingFor.length > 0)
  if (!canOrder && credible(consenters.filter(hasBegun), observation).length > 0) return []
  // A consenter that reports a problem may be fetching the blocks already. That does not hold for one that declines envelopes although the
  // channel has a leader or an external log: it knows of the missing blocks, and consensus is not supplying them.
  const couldOrder = consenters.some(({ isLeader, hasExternalLog }) => isLeader || hasExternalLog)
  const isIdle = ({ problem, isStalled, recovery }: ChannelNode): boolean =>
    problem === undefined || isStalled === true || (couldOrder && problem === REPORTED_PROBLEMS.cannot_order && !recovery)
  if (areOrderersBehind(observation) && consenters.every(isIdle))
    return each(
      consenters.filter((node) => !isSilent(node)),
      'orderers_behind',
      `fewer blocks than ${observer}`,
    )
  return canOrder ? [] : each(lostQuorum(observation), 'state_lost', 'too many consenters have lost blocks or votes')
}

function noConsenter(nodes: readonly ChannelNode[]): Fault[] {
  const orderers = nodes.filter(({ role }) => role === 'orderer')
  const problem = 'too few take part in consensus'
  return (orderers.length > 0 ? orderers : nodes.slice(0, 1)).map((node) => ({
    kind: 'not_consenter',
    node,
    problem,
    isClaim: false,
  }))
}

/** Joins the nodes that are alike in everything that their advice depends on. */
function grouped(faults: readonly Fault[], observation: ChannelObservation, canOrder: boolean): ChannelFinding[] {
  const keyOf = ({ kind, problem, reason, node }: Fault): string => {
    const { role, chain, height, mspId, recovery, conflict, hasLostState } = node
    const variant: Partial<Record<FindingKind, unknown>> = {
      diverged: kind === 'diverged' && adviceFor(kind, [node], observation, canOrder),
      halted: [role, chain === undefined, height, conflict, recovery],
      recovering: recovery,
      cannot_order: hasLostState,
      not_consenter: node.isConsenter,
      listed_certificate_invalid: mspId,
    }
    return JSON.stringify([problem, reason, variant[kind]])
  }
  return [...Map.groupBy(faults, keyOf).values()].map((same) => {
    const { kind, problem, reason } = same[0]!
    const nodes = same.map(({ node }) => node)
    const advice = adviceFor(kind, nodes, observation, canOrder)
    const isClaim = same.every((each) => each.isClaim)
    return { kind, nodes: namesOf(nodes), problem, reason, ...advice, remedy: describeAdvice(advice), isClaim }
  })
}

function ownFindings(
  observation: ChannelObservation,
  findings: readonly ChannelFinding[],
  faults: ReadonlyMap<ChannelNode, readonly Fault[]>,
): ChannelStatus['ownFindings'] {
  const self = selfOf(observation)
  if (self === undefined) return []
  const { nodes } = observation
  const findingOf = (node: ChannelNode) =>
    findings.find(({ kind, nodes }) => kind === faults.get(node)![0]?.kind && nodes.includes(node.name))
  const own = findingOf(self)
  const found: ChannelStatus['ownFindings'][number][] = []
  // What the node reports itself, it knows without the others.
  if (
    (own?.kind === 'not_consenter' && self.problem !== REPORTED_PROBLEMS.not_consenter) ||
    (own?.kind === 'stalled' && nodes.some(({ chain }) => chain?.result === 'longer'))
  )
    found.push({ kind: own.kind, problem: own.problem, remedy: own.remedy })
  const other = nodes.find((node) => differs(node) && !faults.get(node)![0]!.isClaim && standsAlone(self, node, nodes))
  if (other === undefined) return found
  const { problem, remedy } = findingOf(other)!
  return [...found, { kind: 'diverged', problem: `${other.name} has ${problem}`, remedy }]
}

/**
 * Whether no node confirms the observer's side of its difference from `other`. A consenter confirms a peer's blocks, and a peer confirms an
 * orderer's blocks or another peer's commit hash. One diverged node therefore makes no other node unready.
 */
function standsAlone(self: ChannelNode, other: ChannelNode, nodes: readonly ChannelNode[]): boolean {
  const { result, block = 0 } = differenceOf(other)!
  const needsConsenter = self.role === 'peer' && result === 'other-block'
  const canConfirm = (node: ChannelNode): boolean => node !== self && (needsConsenter ? orders(node) : node.role === 'peer')
  const witnesses = nodes.filter((node) => canConfirm(node) && node.chain !== undefined && node.height! > block)
  return witnesses.length > 0 && witnesses.every(differs)
}
