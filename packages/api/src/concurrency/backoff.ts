import type { Random } from '../ports/random.ts'

/** Keeps the factor finite however long the failures last. */
const MAX_DOUBLINGS = 32

/** Returns the exponential backoff for a zero-based retry number: `initialMs` for retry 0, doubling each time up to `maxMs`. */
export function backoffDelay(retry: number, initialMs: number, maxMs = Number.POSITIVE_INFINITY): number {
  return Math.min(maxMs, initialMs * 2 ** Math.min(retry, MAX_DOUBLINGS))
}

/** Returns between half and all of `delayMs`, so that nodes that failed together do not retry together. Draws one random number. */
export function withJitter(delayMs: number, random: Pick<Random, 'float'>): number {
  return delayMs * (0.5 + random.float() / 2)
}
