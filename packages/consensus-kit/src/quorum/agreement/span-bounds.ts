// A span is the heights that one instance of a protocol agrees on: a single one, or several if the protocol is chained. Its bounds follow
// from the chain alone, so that a consenter which has only fetched blocks knows them too. The exception is a recovery, which ends a span early.

import type { Tip } from '@heddle/api/ordering-service'
import { CHAINED_SPAN_BLOCKS, MAX_VOTE_LEAD } from '../limits.ts'

type ChainEnd = Pick<Tip, 'number' | 'lastConfig'>
type Logged = readonly { readonly height: number }[]

/**
 * Returns the first height of the span that continues a chain. A config block ends its span.
 *
 * @param records those of the vote log, which alone know of a span that a recovery has begun
 */
export function firstOfSpan({ number, lastConfig }: ChainEnd, isChained: boolean, records: Logged = []): number {
  const first = 1 + (isChained ? Math.max(lastConfig, number - (number % CHAINED_SPAN_BLOCKS)) : number)
  return records.reduce((latest, { height }) => (height > latest && height <= number + 1 ? height : latest), first)
}

/** Returns the last height that a span may have. */
export function lastOfSpan(first: number, isChained: boolean): number {
  return isChained ? Math.ceil(first / CHAINED_SPAN_BLOCKS) * CHAINED_SPAN_BLOCKS : first
}

/** Returns the lowest height, at or after `height`, at which a span begins. A config block can make one begin sooner. */
export function firstVotedHeight(height: number, isChained: boolean): number {
  return lastOfSpan(height - 1, isChained) + 1
}

/** Returns the lowest height at which a span may begin for a consenter that has lost its votes, and has since fetched the chain up to `tip`. */
export function floorAfterLoss(tip: number): number {
  return tip + 1 + MAX_VOTE_LEAD
}

/** Returns whether a consenter that knows its votes only from the height `floor` on may vote in the span that continues a chain. */
export function mayVote(floor: number, tip: ChainEnd, isChained: boolean, records: Logged = []): boolean {
  return floor <= firstOfSpan(tip, isChained, records)
}
