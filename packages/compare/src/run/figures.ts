import { percentile } from '@heddle/testkit/benchmark'
import type { Experiment, Measurement, Work } from '@heddle/testkit/simulator'
import type { Range, Result } from '../results.ts'

const TIMELINE_POINTS = 100
/** A problem quotes the errors of a plugin, which may be of any length. */
const MAX_PROBLEM_LENGTH = 400

/** The part of a result that one run gives. */
export interface Figures
  extends Pick<Result, 'safe' | 'live' | 'problem' | 'latency' | 'pause' | 'perTransaction' | 'amplification' | 'timeline'> {
  /** The time of the last commit. */
  readonly endsAt?: number
  readonly leaderChanges?: number
}

/** Rounds to a number of significant digits. */
export function round(value: number, digits = 3): number {
  return Number(value.toPrecision(digits))
}

/** Returns the middle value, or the lower of two. */
export function median(values: readonly number[]): number {
  return percentile(values, 0.5)
}

export function rangeOf(values: readonly number[]): Range {
  return [Math.min(...values), Math.max(...values)]
}

/** Summarizes a run. */
export function figuresOf(measurement: Measurement, { duration }: Experiment): Figures {
  const { safe, live, problem, transactions, faultAt, work, envelopeBytes, leaderChanges } = measurement
  const done = transactions.filter((each): each is [number, number] => each[1] !== null)
  const timeline = faultAt !== undefined && { timeline: timelineOf(done, duration) }
  const always = { safe, live, ...timeline, ...(problem && { problem: problem.slice(0, MAX_PROBLEM_LENGTH) }) }
  if (live !== true) return always
  const latencies = done.map(([, latency]) => latency)
  const percentiles = Array.from({ length: 100 }, (_, i) => round(percentile(latencies, (i + 1) / 100)))
  const perTransaction = Object.entries(work).map(([name, total]) => [name, round(total / done.length)])
  return {
    ...always,
    endsAt: done.reduce((last, [sentAt, latency]) => Math.max(last, sentAt + latency), 0),
    leaderChanges,
    amplification: round(work.bytes / (done.length * envelopeBytes)),
    latency: { p50: percentiles[49]!, p90: percentiles[89]!, p99: percentiles[98]!, max: percentiles[99]!, percentiles },
    ...(faultAt !== undefined && { pause: round(pauseOf(done, faultAt)) }),
    perTransaction: Object.fromEntries(perTransaction) as Work,
  }
}

type Committed = readonly (readonly [sentAt: number, latency: number])[]

/** Counts only the time in which a transaction was waiting, so that a low load does not look like a pause. */
function pauseOf(done: Committed, faultAt: number): number {
  let [longest, lastCommit] = [0, faultAt]
  const byCommit = done.map(([sentAt, latency]) => ({ sentAt, at: sentAt + latency })).sort((a, b) => a.at - b.at)
  let oldest = Number.POSITIVE_INFINITY
  const waitingSince = byCommit.toReversed().map(({ sentAt }) => (oldest = Math.min(oldest, sentAt)))
  for (const { at } of byCommit) {
    longest = Math.max(longest, at - Math.max(lastCommit, waitingSince.pop()!))
    lastCommit = Math.max(lastCommit, at)
  }
  return longest
}

function timelineOf(done: Committed, duration: number): [number, number][] {
  const width = duration / TIMELINE_POINTS
  return [...Map.groupBy(done, ([sentAt]) => Math.floor(sentAt / width))].map(([index, some]) => [
    round(index * width),
    round(some.reduce((longest, [, latency]) => Math.max(longest, latency), 0)),
  ])
}
