// The assessment of a channel, which `heddle status`, the probes, the metrics and the explorer all show.

import { isFarBehind } from '../far-behind.ts'
import type { ChannelFinding, ChannelNode, ChannelObservation, ChannelStatus, FindingKind } from './channel-status.ts'
import { differenceOf, selfOf } from './channel-status.ts'
import { REPORTED_PROBLEMS } from './node-progress.ts'
import { divergenceRemedy, hasFoundFork, remedyFor } from './remedies.ts'

type Finding = Omit<ChannelFinding, 'nodes'>

/** The problems that leave a node able to order or commit. */
const HARMLESS: ReadonlySet<FindingKind | undefined> = new Set([undefined, 'block_damaged'])

/**
 * Derives the status of a channel from what a node has observed.
 *
 * @param now in milliseconds since 1970, for the certificates
 */
export function assessChannel(observation: ChannelObservation, now: number): ChannelStatus {
  const { channel, observer, bft, nodes } = observation
  const height = believedHeight(observation)
  const found = new Map(nodes.map((node) => [node, findingOf(node, observation, height, now)]))
  const works = (node: ChannelNode): boolean => HARMLESS.has(found.get(node)?.kind)
  const peers = nodes.filter(({ role, height }) => role === 'peer' && height !== undefined)
  const consenters = nodes.filter(orders)
  const lostBlocks = orderersBehind(observation)
  const hasQuorum = consenters.filter(works).length >= (bft?.quorum ?? 1)
  const findings = [...grouped(found), ...lostBlocks].sort((a, b) => rankOf(a) - rankOf(b))
  if (!hasQuorum && findings.length === 0) findings.push(noConsenter(channel, nodes))
  return {
    channel,
    observer,
    height,
    // An orderer need not be able to reach any peer.
    canCommit: hasQuorum && !isPaused(observation) && lostBlocks.length === 0 && (peers.length === 0 || peers.some(works)),
    nodesAgree: !nodes.some((node) => differs(node) || hasFoundFork(node)),
    nodes: nodes.map((node) => {
      const { problem, isClaim = false } = (orders(node) ? lostBlocks[0] : undefined) ?? found.get(node) ?? {}
      return { ...node, behind: node.height === undefined ? undefined : Math.max(0, height - node.height), problem, isClaim }
    }),
    findings,
    ownFindings: ownFindings(observation, found),
  }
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

/** Whether a node takes part in consensus. A follower cannot make itself one by saying so, if the config names the consenters. */
function orders({ role, isFollower, isConsenter }: ChannelNode): boolean {
  return role === 'orderer' && isFollower !== true && isConsenter !== false
}

/** Any other remedy is in vain while the nodes have different chains. Maintenance mode or a stall may end only once the channel orders. */
function rankOf({ kind }: ChannelFinding): number {
  return kind === 'diverged' ? -1 : kind === 'maintenance' || kind === 'stalled' ? 1 : 0
}

/** Whether the most advanced consenters are in maintenance mode. Those of release 0.2 do not say so, and look as if they could order. */
function isPaused({ nodes, bft }: ChannelObservation): boolean {
  const consenters = nodes.filter(orders)
  const top = Math.max(...consenters.map(({ height = 0 }) => height))
  const paused = consenters.filter(({ problem, height }) => problem === REPORTED_PROBLEMS.maintenance && height === top)
  return paused.length > (bft?.faults ?? 0)
}

function differs(node: ChannelNode): boolean {
  return differenceOf(node) !== undefined
}

/** Returns the worst problem of a node. */
function findingOf(node: ChannelNode, observation: ChannelObservation, height: number, now: number): Finding | undefined {
  const { channel, mspId, nodes } = observation
  const isForeign = node.mspId !== mspId
  const finding = (kind: Exclude<FindingKind, 'diverged'>, problem: string, isClaim = isForeign): Finding => ({
    kind,
    problem,
    remedy: remedyFor(kind, channel, node),
    isClaim,
  })
  const { problem, expiresAt } = node
  const difference = differenceOf(node)
  if (node.height === undefined) return finding('no_response', 'no response', false)
  if (difference !== undefined) {
    const what = difference.result === 'other-block' ? 'another chain' : 'another commit hash'
    return {
      kind: 'diverged',
      problem: difference.block === undefined ? what : `${what} from block ${difference.block} on`,
      remedy: divergenceRemedy(observation, node),
      isClaim: isForeign && !difference.isProved,
    }
  }
  if (expiresAt !== undefined && expiresAt < now) return finding('certificate_expired', 'certificate expired')
  if (problem !== undefined) return finding(reportedKind(problem), problem)
  if (node.isListedCertificateInvalid === true)
    return finding('listed_certificate_invalid', 'listed with a revoked certificate', false)
  if (node.isConsenter === true && node.isFollower === true) return finding('not_consenter', 'not a consenter')
  // Orderers send no blocks to peers during maintenance.
  const isCutOff = node.role === 'peer' && nodes.some((each) => orders(each) && each.problem === REPORTED_PROBLEMS.maintenance)
  if (node.isStalled === true && !isCutOff) return finding('stalled', 'stalled')
  return isFarBehind(node.height, height) ? finding('catching_up', 'far behind') : undefined
}

function reportedKind(problem: string): keyof typeof REPORTED_PROBLEMS | 'other' {
  const kinds = Object.keys(REPORTED_PROBLEMS) as (keyof typeof REPORTED_PROBLEMS)[]
  return kinds.find((kind) => problem.startsWith(REPORTED_PROBLEMS[kind])) ?? 'other'
}

/** Joins the nodes that have the same problem. */
function grouped(found: ReadonlyMap<ChannelNode, Finding | undefined>): ChannelFinding[] {
  const all = [...found].flatMap(([{ name }, finding]) => (finding === undefined ? [] : { name, finding }))
  return [...Map.groupBy(all, ({ finding }) => `${finding.problem}\n${finding.remedy}`).values()].map((same) => ({
    ...same[0]!.finding,
    nodes: same.map(({ name }) => name),
    isClaim: same.every(({ finding }) => finding.isClaim),
  }))
}

/** A peer gets only blocks that a consenter has stored, and it reads its own height before it asks them for theirs. */
function orderersBehind(observation: ChannelObservation): ChannelFinding[] {
  const { channel, nodes, mspId } = observation
  const self = selfOf(observation)
  const orderers = nodes.filter((node) => orders(node))
  if (self?.role !== 'peer' || orderers.length === 0) return []
  // One that reports a problem may be fetching the blocks already.
  const lacks = (node: ChannelNode): boolean =>
    node.height !== undefined && node.height < self.height! && node.problem === undefined && !differs(node)
  if (!orderers.every(lacks)) return []
  return [
    {
      kind: 'orderers_behind',
      nodes: orderers.map(({ name }) => name),
      problem: `fewer blocks than ${self.name}`,
      remedy: remedyFor('orderers_behind', channel, self),
      isClaim: orderers.every((node) => node.mspId !== mspId),
    },
  ]
}

function noConsenter(channel: string, nodes: readonly ChannelNode[]): ChannelFinding {
  const orderers = nodes.filter(({ role }) => role === 'orderer')
  return {
    kind: 'not_consenter',
    nodes: orderers.map(({ name }) => name),
    problem: 'too few take part in consensus',
    remedy: remedyFor('not_consenter', channel, orderers[0] ?? nodes[0]!),
    isClaim: false,
  }
}

function ownFindings(
  observation: ChannelObservation,
  found: ReadonlyMap<ChannelNode, Finding | undefined>,
): ChannelStatus['ownFindings'] {
  const self = selfOf(observation)
  if (self === undefined) return []
  const { nodes } = observation
  const own = found.get(self)
  const findings: ChannelStatus['ownFindings'][number][] = []
  // What the node reports itself, it knows without the others.
  if (
    (own?.kind === 'not_consenter' && self.problem === undefined) ||
    (own?.kind === 'stalled' && nodes.some(({ chain }) => chain?.result === 'longer'))
  )
    findings.push({ kind: own.kind, problem: own.problem, remedy: own.remedy })
  const other = nodes.find((node) => differs(node) && !found.get(node)!.isClaim && standsAlone(self, node, nodes))
  if (other === undefined) return findings
  const { problem, remedy } = found.get(other)!
  return [...findings, { kind: 'diverged', problem: `${other.name} has ${problem}`, remedy }]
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
