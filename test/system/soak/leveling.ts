import { percentile } from '@heddle/testkit/benchmark'

/** How a series is judged. */
interface LevelingRule {
  /** The percentile, from 0 to 1, that stands for a third of the run. */
  readonly percentile: number
  /** The allowed growth, as a share of the middle third's value. */
  readonly share: number
  /** The growth that is always allowed, in the unit of the series. */
  readonly slack: number
}

/** The series that must level off. */
export const RULES = {
  // V8 enlarges its young generation in steps, at any time.
  residentMiB: { percentile: 0.5, share: 0.1, slack: 32 },
  heapMiB: { percentile: 0.5, share: 0.1, slack: 4 },
  descriptors: { percentile: 0.5, share: 0, slack: 4 },
  // Times depend on what else the machine does, so they are judged by their better samples, and loosely.
  cpuMsPerTransaction: { percentile: 0.25, share: 0.5, slack: 0 },
  blockMs: { percentile: 0.25, share: 0.5, slack: 2 },
  endorseMs: { percentile: 0.25, share: 0.5, slack: 2 },
  submitP50Ms: { percentile: 0.25, share: 0.5, slack: 5 },
  queryP50Ms: { percentile: 0.25, share: 0.5, slack: 2 },
} satisfies Record<string, LevelingRule>

/** The values of a series in the three thirds of a run, and the verdict. */
export interface Leveling {
  readonly thirds: readonly [number, number, number]
  /** The greatest value of the last third that counts as level. */
  readonly limit: number
  readonly isLevel: boolean
}

/** A series has leveled off if its last third exceeds its middle third by no more than the rule allows. The first is warm-up. */
export function judgeLeveling(series: readonly number[], rule: LevelingRule): Leveling {
  const third = (i: number): number =>
    percentile(series.slice(Math.round((i * series.length) / 3), Math.round(((i + 1) * series.length) / 3)), rule.percentile)
  const thirds = [third(0), third(1), third(2)] as const
  const limit = thirds[1] + Math.max(rule.slack, thirds[1] * rule.share)
  return { thirds, limit, isLevel: thirds[2] <= limit }
}
