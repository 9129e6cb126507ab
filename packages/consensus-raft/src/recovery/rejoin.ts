import type { HardState, Membership, Snapshot } from '../core/types.ts'
import type { LogReport } from '../messages/recovery-message.ts'

/** The state from which a consenter starts a new log. */
export interface LogStart {
  readonly snapshot: Snapshot
  readonly hardState?: HardState
  /** The incarnation by which the others know the consenter, if they do. */
  readonly incarnation?: number | undefined
}

/** The first and the latest report of one consenter since this node started. */
export interface Reports {
  readonly first: LogReport
  readonly latest: LogReport
}

/** What a rejoining consenter knows besides the reports. */
export interface RejoinFacts {
  /** Whether any other consenter knows a leader. */
  readonly hasLeader: boolean
  /** The members that were neither leader nor candidate at some time after this node started, and before any report was requested. */
  readonly idle: readonly number[]
  /** The term in the log that this node gives up, if it has one under the same id. */
  readonly formerTerm: number | undefined
}

interface Position {
  readonly term: number
  readonly index: number
}

const compare = (a: Position, b: Position): number => a.term - b.term || a.index - b.index
const endOf = ({ lastTerm, lastIndex }: LogReport): Position => ({ term: lastTerm, index: lastIndex })

/**
 * Returns a state that keeps every promise that a restored consenter may have forgotten, so that it can participate under its old id.
 * Otherwise it returns the ids of the members that have yet to report, which is none if only a commit is missing.
 *
 * - Votes: a candidate persists its term before it requests votes. The node takes the highest reported term and counts its vote in that
 *   term as cast.
 * - Acknowledgements: the node can only have acknowledged entries of some leader's log. It starts from a committed snapshot that is at or
 *   beyond the end of every reported log, as if a leader had sent it.
 *
 * Both need a report from *every* other member. A quorum is not enough, because the candidate or leader may be outside it.
 *
 * The exception is an idle member, since two that rejoin would otherwise wait for each other. It no longer counts votes or acknowledgements
 * from before. Whatever it has won or committed with them took a majority, so a later report of any other majority shows that term and entry.
 *
 * @param consenters the ids of the channel's consenters according to the chain
 * @param reports by consenter id
 */
export function rejoinState(
  self: number,
  consenters: readonly number[],
  reports: ReadonlyMap<number, Reports>,
  { hasLeader, idle, formerTerm = 0 }: RejoinFacts,
): LogStart | { readonly waitingFor: readonly number[] } {
  const latest = [...reports.values()].map((each) => each.latest)
  // The chain may not show the newest membership change yet.
  const newest = latest.toSorted((a, b) => compare(endOf(a), endOf(b))).at(-1)
  const others = [...new Set([...consenters, ...(newest?.members ?? [])])].filter((id) => id !== self)
  const snapshot = latest
    .flatMap(({ applied }) => applied ?? [])
    .sort(compare)
    .at(-1)
  const hasMajority = snapshot !== undefined && isMajority(snapshot.membership, reports)
  const waitingFor = others.filter((id) => !reports.has(id) && !(hasMajority && idle.includes(id)))
  if (waitingFor.length > 0 || snapshot === undefined) return { waitingFor }
  // Of two members, neither commits alone. The other is in every quorum, so its own log protects all committed entries.
  const isProtected = others.length === 1 && !hasLeader
  if (!isProtected && [...reports.values()].some(({ first }) => compare(endOf(first), snapshot) > 0)) return { waitingFor }
  return {
    snapshot,
    hardState: { term: Math.max(formerTerm, ...latest.map(({ term }) => term)), vote: self, commit: snapshot.index },
    incarnation: latest.find(({ incarnation }) => incarnation !== 0)?.incarnation,
  }
}

/** During a membership change, it takes a majority of both the old and the new voters. */
function isMajority({ voters, outgoing }: Membership, reports: ReadonlyMap<number, Reports>): boolean {
  return [voters, outgoing].every((ids) => ids.length === 0 || 2 * ids.filter((id) => reports.has(id)).length > ids.length)
}
