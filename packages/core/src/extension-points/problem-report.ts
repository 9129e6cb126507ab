import { coreToken } from '@heddle/api/internal/ports/tokens'

/**
 * Extension point: returns the worst problem of a peer's channel in a few words, or an empty string. Gateways then prefer other peers.
 * Other organizations read it, so it must not name a path or a backend. It must not wait, and must not throw.
 */
export type ProblemReport = () => string

export const ProblemReportToken = coreToken<ProblemReport>('ProblemReport')

export const NO_PROBLEM_REPORT: ProblemReport = () => ''
