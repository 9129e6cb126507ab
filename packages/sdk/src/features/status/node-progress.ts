// What a peer or orderer tells the other members of a channel about itself. None of it is proved.

import type { HeddleError } from '@heddle/api'
import { parsePeerAt } from '@heddle/api/internal/model/address'
import type { ScrubStatus } from '../upkeep/scrub/scrubber.ts'
import type { NodeDetails } from './channel-status.ts'
import { MAX_REASON_CHARS, MAX_REPORTED_NAMES } from './limits.ts'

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
  /** `time` is its clock, in milliseconds since 1970. */
  readonly details?: (NodeDetails & { readonly time: number }) | undefined
}

/** The words for each problem that a node reports, the worst first. Nodes of other releases rely on them. */
export const REPORTED_PROBLEMS = {
  disk_full: 'disk full',
  starting: 'starting',
  halted: 'halted',
  backend_unavailable: 'waiting for its database',
  not_consenter: 'must be added again',
  cannot_order: 'cannot order',
  maintenance: 'maintenance mode',
  busy: 'writing a snapshot',
  catching_up: 'catching up',
  block_damaged: 'damaged block',
} as const

/** The parts of a channel's status that can show a problem, on a peer or an orderer. */
export interface ChannelCondition {
  readonly halted: { readonly code: string; readonly message: string } | undefined
  readonly damage: string | undefined
  readonly isMaintenance: boolean
  readonly notReadyReason?: string | undefined
  readonly consensus?: { readonly needsReadmission?: boolean }
  readonly catchingUp?: object | undefined
  readonly busy?: string | undefined
}

/** Returns what a node tells other members about its worst problem. Error messages stay private, since they name paths and backends. */
export function reportedProblem(channel: ChannelCondition, isBackendDown: boolean, isDiskFull = false): string {
  if (isDiskFull) return REPORTED_PROBLEMS.disk_full
  if (channel.halted !== undefined) return haltedProblem(channel.halted.code)
  if (isBackendDown) return REPORTED_PROBLEMS.backend_unavailable
  if (channel.consensus?.needsReadmission === true) return REPORTED_PROBLEMS.not_consenter
  if (channel.notReadyReason !== undefined) return REPORTED_PROBLEMS.cannot_order
  if (channel.isMaintenance) return REPORTED_PROBLEMS.maintenance
  if (channel.busy !== undefined) return REPORTED_PROBLEMS.busy
  if (channel.catchingUp !== undefined) return REPORTED_PROBLEMS.catching_up
  // A node works in spite of a damaged block, so that must not hide a problem that stops it.
  return channel.damage === undefined ? '' : REPORTED_PROBLEMS.block_damaged
}

/** Returns the words with which a node reports a halt. */
export function haltedProblem(code: string): string {
  return `${REPORTED_PROBLEMS.halted} (${code})`
}

/** Returns the explanation of that problem, which a node gives to its own organization. */
export function reportedReason(channel: ChannelCondition, backendReason?: string): string | undefined {
  return channel.halted?.message ?? backendReason ?? channel.notReadyReason ?? channel.busy ?? channel.damage
}

/** Returns what may be shown of another node's problem. Operators read it beside its remedy, so no free text may get there. */
export function knownProblem(problem: string): string {
  const isKnown = ['', ...Object.values(REPORTED_PROBLEMS)].includes(problem) || /^halted \(\w{1,50}\)$/.test(problem)
  return isKnown ? problem : 'an unknown problem'
}

/**
 * Returns what may be shown of a node's details. Of another organization's text, only names that the observer knows remain.
 *
 * @param known the names of the channel's nodes, and `@MSPID` for each of its organizations
 */
export function knownDetails(details: NodeDetails, isOwn: boolean, known: ReadonlySet<string>): NodeDetails {
  const { reason, timeWindow, unreachable, missingPrivateData = [], recovery, conflict, hasLostState, hasExternalLog } = details
  const nameOf = (name: string): string => (known.has(name) || (isOwn && isPlainWord(name)) ? name : 'an unknown node')
  // An orderer knows some peers only by an anchor's address. To choose a chain, their organization is enough.
  const holderOf = (name: string): string => {
    const mspId = parsePeerAt(name)?.mspId
    return nameOf(name) !== name && known.has(`@${mspId}`) ? `a peer of ${mspId}` : nameOf(name)
  }
  const list = (names: readonly string[], shown = nameOf) => [...new Set(names.slice(0, MAX_REPORTED_NAMES).map(shown))]
  return {
    reason: (isOwn && reason?.slice(0, MAX_REASON_CHARS)) || undefined,
    scrubbedAt: details.scrubbedAt || undefined,
    scrubFindings: details.scrubFindings ? (isOwn && details.scrubFindings.slice(0, MAX_REASON_CHARS)) || 'damage' : undefined,
    timeWindow,
    unreachable: unreachable && list(unreachable),
    missingPrivateData: list(missingPrivateData, (name) => (isOwn ? name : 'a collection')),
    recovery: recovery && {
      ...recovery,
      lost: list(recovery.lost),
      waitingFor: list(recovery.waitingFor),
      claim: recovery.claim && { node: nameOf(recovery.claim.node), height: recovery.claim.height },
    },
    conflict: conflict && { block: conflict.block, nodes: list(conflict.nodes, holderOf) },
    hasLostState,
    hasExternalLog,
    isSharedWithFabric: details.isSharedWithFabric,
    requireTwoPrivateCopies: details.requireTwoPrivateCopies,
    pluginCapability: details.pluginCapability && isPlainWord(details.pluginCapability) ? details.pluginCapability : undefined,
  }
}

/** Whether a name may be part of a command. Organizations choose names, so it must mean nothing to a shell or an option parser. */
export function isPlainWord(word: string): boolean {
  return /^[\w@][\w@.:%-]{0,499}$/.test(word)
}

/** Returns what a node reports of its scrub. */
export function scrubDetails(scrub: ScrubStatus | undefined): NodeDetails {
  return { scrubbedAt: scrub?.lastPassAt, scrubFindings: scrub && [...scrub.found, ...scrub.lastFound].join(' | ') }
}

/** The words for the failures of a request that say more than silence does, by error code. */
export const REFUSALS = {
  TRANSPORT_PEER_REFUSED: 'its certificate is rejected',
  TRANSPORT_REFUSED: 'it rejects the connection',
  TRANSPORT_NO_SERVICE: 'it is starting, or has not joined the channel',
} as const

/** Returns why a node did not respond. The node may have chosen the error, so its message is not used. */
export function silenceReason({ code, data: { reason } }: HeddleError): string | undefined {
  if (!Object.hasOwn(REFUSALS, code)) return undefined
  const cause = typeof reason === 'string' && /^[A-Z0-9_]{1,40}$/.test(reason) ? `: ${reason}` : ''
  return REFUSALS[code as keyof typeof REFUSALS] + cause
}
