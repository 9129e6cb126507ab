// What a peer or orderer tells the other members of a channel about itself. None of it is proved.

/** How far a node is on a channel. */
export interface NodeProgress {
  readonly height: number
  readonly isLeader: boolean
  /** Its current serialized identity. */
  readonly identity: Uint8Array
  /** Its worst problem, as `reportedProblem` words it. Empty if it has none. */
  readonly problem: string
  /** Whether an orderer only follows the chain. */
  readonly isFollower: boolean
  /** The header hash of its last block. Empty if it does not say. */
  readonly blockHash: Uint8Array
  /** A peer's commit hash after that block. Empty if it does not say. */
  readonly commitHash: Uint8Array
}

/** The words for each problem that a node reports, the worst first. Nodes of other releases rely on them. */
export const REPORTED_PROBLEMS = {
  disk_full: 'disk full',
  halted: 'halted',
  block_damaged: 'damaged block',
  backend_unavailable: 'waiting for its database',
  not_consenter: 'must be added again',
  cannot_order: 'cannot order',
  maintenance: 'maintenance mode',
  catching_up: 'catching up',
} as const

/** The parts of a channel's status that can show a problem, on a peer or an orderer. */
export interface ChannelCondition {
  readonly halted: { readonly code: string } | undefined
  readonly damage: string | undefined
  readonly isMaintenance: boolean
  readonly notReadyReason?: string | undefined
  readonly consensus?: Readonly<Record<string, unknown>>
  readonly catchingUp?: object | undefined
}

/** Returns what a node tells other members about its worst problem. Error messages stay private, since they name paths and backends. */
export function reportedProblem(channel: ChannelCondition, isBackendDown: boolean, isDiskFull = false): string {
  if (isDiskFull) return REPORTED_PROBLEMS.disk_full
  if (channel.halted !== undefined) return `${REPORTED_PROBLEMS.halted} (${channel.halted.code})`
  if (channel.damage !== undefined) return REPORTED_PROBLEMS.block_damaged
  if (isBackendDown) return REPORTED_PROBLEMS.backend_unavailable
  if (channel.consensus?.needsReadmission === true) return REPORTED_PROBLEMS.not_consenter
  if (channel.notReadyReason !== undefined) return REPORTED_PROBLEMS.cannot_order
  if (channel.isMaintenance) return REPORTED_PROBLEMS.maintenance
  return channel.catchingUp === undefined ? '' : REPORTED_PROBLEMS.catching_up
}

/** Returns what may be shown of another node's problem. Operators read it beside its remedy, so no free text may get there. */
export function knownProblem(problem: string): string {
  const isKnown = ['', ...Object.values(REPORTED_PROBLEMS)].includes(problem) || /^halted \(\w{1,50}\)$/.test(problem)
  return isKnown ? problem : 'an unknown problem'
}
