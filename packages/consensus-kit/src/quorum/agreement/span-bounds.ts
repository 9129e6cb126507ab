// A span is the heights that one instance of a protocol agrees on: a single one, or several if the protocol is chained. Its bounds follow
// from the chain alone, so that a consenter which has only fetched blocks knows them too.

import type { Tip } from '@heddle/api/ordering-service'
import { CHAINED_SPAN_BLOCKS, MAX_VOTE_LEAD } from '../limits.ts'

/** Returns the first height of the span that continues a chain. A config block ends its span. */
export function firstOfSpan({ number, lastConfig }: Pick<Tip, 'number' | 'lastConfig'>, isChained: boolean): number {
  return 1 + (isChained ? Math.max(lastConfig, number - (number % CHAINED_SPAN_BLOCKS)) : number)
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
export function mayVote(floor: number, tip: Pick<Tip, 'number' | 'lastConfig'>, isChained: boolean): boolean {
  return floor <= firstOfSpan(tip, isChained)
}
