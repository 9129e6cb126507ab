import type { NetworkStatus } from '../../../network/network.ts'
import type { CertificateExpiry } from '../../../pki/certificate-renewal.ts'
import type { ChannelStatus } from '../channel-status.ts'
import { maintenanceRemedy } from '../remedies.ts'

/** The values of the label `problem` of the metric, which docs/guides/monitor-a-network.md explains. */
export const PROBLEM_KINDS = [
  'authority_failed',
  'disk_full',
  'halted',
  'stopped',
  'starting',
  'backend_unavailable',
  'maintenance',
  'cannot_order',
  'not_consenter',
  'diverged',
  'stalled',
  'catching_up',
  'no_orderer',
  'block_damaged',
  'certificate_expired',
] as const

export type ProblemKind = (typeof PROBLEM_KINDS)[number]

/** A condition that keeps a node, or one of its channels, from working properly. */
export interface HealthProblem {
  readonly kind: ProblemKind
  readonly node: string
  readonly channel?: string
  readonly reason: string
  /** Set for a halt that a restart would not end. */
  readonly survivesRestart?: true
  /** Set if an operator's maintenance has caused it. */
  readonly isPlanned?: true
}

/** Returns the problems that the status of the nodes shows. */
export function statusProblems({ peers, orderers, authorities }: NetworkStatus): HealthProblem[] {
  const found: HealthProblem[] = []
  for (const { name: node, failed } of authorities)
    if (failed !== undefined) found.push({ kind: 'authority_failed', node, reason: failed.message })
  for (const { name: node, channels } of orderers)
    for (const { channel, notReadyReason } of channels)
      if (notReadyReason !== undefined)
        found.push({ kind: 'cannot_order', node, channel, reason: `channel ${channel} is not ready to order: ${notReadyReason}` })
  for (const { name: node, channels } of peers)
    for (const { channel, height, catchingUp } of channels)
      if (catchingUp !== undefined) {
        const reason = `channel ${channel} is catching up: it has ${height} of ${catchingUp.ordered} blocks`
        found.push({ kind: 'catching_up', node, channel, reason })
      }
  for (const { name: node, running, starting, notReadyReason, isDiskFull, channels } of [...peers, ...orderers]) {
    if (isDiskFull) found.push({ kind: 'disk_full', node, reason: `the disk of ${node} is full; it resumes when there is room` })
    if (starting !== undefined) found.push({ kind: 'starting', node, reason: `${node} is ${starting}` })
    else if (!running) found.push({ kind: 'stopped', node, reason: `${node} is not running` })
    if (notReadyReason !== undefined) found.push({ kind: 'backend_unavailable', node, reason: notReadyReason })
    for (const { channel, halted, damage, isMaintenance } of channels) {
      if (isMaintenance)
        found.push({
          kind: 'maintenance',
          node,
          channel,
          reason: `channel ${channel} is in maintenance mode; ${maintenanceRemedy(channel)}`,
        })
      // A halt asks for a restart, which cannot succeed on a full disk.
      if (halted !== undefined && !isDiskFull)
        found.push({
          kind: 'halted',
          node,
          channel,
          reason: `channel ${channel} halted: ${halted.message}`,
          ...(halted.code === 'PEER_BLOCK_FATAL' && { survivesRestart: true }),
        })
      if (damage !== undefined)
        found.push({ kind: 'block_damaged', node, channel, reason: `channel ${channel} has a damaged block: ${damage}` })
    }
  }
  return found
}

/** Returns the problems of a node that only its assessment of a channel reveals. */
export function observedProblems({ channel, observer, ownFindings }: ChannelStatus): HealthProblem[] {
  return ownFindings.map(({ kind, problem, remedy }) => ({
    kind,
    node: observer!,
    channel,
    reason: `channel ${channel}: ${problem}; ${remedy}`,
  }))
}

/** Returns a problem for each certificate that is not valid at `now`, in milliseconds since 1970. */
export function certificateProblems(certificates: readonly CertificateExpiry[], now: number): HealthProblem[] {
  return certificates.flatMap(({ node, kind, notBefore, notAfter }) => {
    const problem = (state: string, time: number): HealthProblem => ({
      kind: 'certificate_expired',
      node,
      reason: `the ${kind} certificate of ${node} ${state} ${new Date(time).toISOString()}`,
    })
    if (now < notBefore) return problem('is not valid before', notBefore)
    return notAfter < now ? problem('expired at', notAfter) : []
  })
}
