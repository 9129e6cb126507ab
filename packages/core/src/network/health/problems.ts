import type { CertificateExpiry } from '../../pki/certificate-renewal.ts'
import type { NetworkStatus } from '../network.ts'

/** The values of the label `problem` of the metric, which docs/guides/monitor-a-network.md explains. */
export const PROBLEM_KINDS = [
  'authority_failed',
  'halted',
  'stopped',
  'starting',
  'backend_unavailable',
  'cannot_order',
  'catching_up',
  'no_orderer',
  'block_damaged',
  'certificate_expired',
] as const

export type ProblemKind = (typeof PROBLEM_KINDS)[number]

/** A condition that keeps a node, or one of its channels, from working properly. */
export interface Problem {
  readonly kind: ProblemKind
  readonly node: string
  readonly channel?: string
  readonly reason: string
}

/** Returns the problems that the status of the nodes shows. */
export function statusProblems({ peers, orderers, authorities }: NetworkStatus): Problem[] {
  const found: Problem[] = []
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
  for (const { name: node, running, starting, notReadyReason, channels } of [...peers, ...orderers]) {
    if (starting !== undefined) found.push({ kind: 'starting', node, reason: `${node} is ${starting}` })
    else if (!running) found.push({ kind: 'stopped', node, reason: `${node} is not running` })
    if (notReadyReason !== undefined) found.push({ kind: 'backend_unavailable', node, reason: notReadyReason })
    for (const { channel, halted, damage } of channels) {
      if (halted !== undefined)
        found.push({ kind: 'halted', node, channel, reason: `channel ${channel} halted: ${halted.message}` })
      if (damage !== undefined)
        found.push({ kind: 'block_damaged', node, channel, reason: `channel ${channel} has a damaged block: ${damage}` })
    }
  }
  return found
}

/** Returns a problem for each certificate that has expired at `now`, in milliseconds since 1970. */
export function certificateProblems(certificates: readonly CertificateExpiry[], now: number): Problem[] {
  return certificates
    .filter(({ notAfter }) => notAfter < now)
    .map(({ node, kind, notAfter }) => ({
      kind: 'certificate_expired',
      node,
      reason: `the ${kind} certificate of ${node} expired at ${new Date(notAfter).toISOString()}`,
    }))
}
