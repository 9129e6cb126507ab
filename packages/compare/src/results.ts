import type { Work } from '@heddle/testkit/simulator'
import type { Scenario } from './scenarios.ts'

/** Commit latencies in milliseconds: from a client's submission until the block is durable on the orderer beside that client. */
export interface Latencies {
  readonly p50: number
  readonly p90: number
  readonly p99: number
  readonly max: number
  /** The 1st to the 100th percentile. */
  readonly percentiles: readonly number[]
}

/** The lowest and the highest value of a figure among the seeds. */
export type Range = readonly [min: number, max: number]

/** One run of a load curve. */
export interface LoadStep {
  readonly load: number
  /** The median latency in milliseconds. */
  readonly p50: number
  /** The transactions divided by the time until the last commit, less the median latency of the first step. It is at most the load. */
  readonly rate: number
  readonly leaderChanges: number
}

/** How a plugin copes with a burst and with a rising load. Loads and rates are in transactions per second. */
export interface LoadCurve {
  /** The number of transactions in the burst: 3,000, or as many as make 32 MB. No step has more. */
  readonly burst: number
  /** The median rate at which it commits the burst. It includes one latency, so distant nodes sustain more. Null if a burst has failed. */
  readonly capacity: number | null
  readonly capacities?: Range
  /** The bytes sent between orderers for each byte ordered, in the worst of the bursts. */
  readonly amplification?: number
  /** The most changes of leader in any burst or step. None of them has a fault. */
  readonly leaderChanges?: number
  /** With the first seed, the load doubles until the plugin is saturated. The last step has at least three times the highest rate until then. */
  readonly steps: readonly LoadStep[]
  /** The load at which the median latency is twice that of the first step, interpolated between two steps. Null if no step has that. */
  readonly risesAt: number | null
  /** The highest rate in any step, and the rate in the last step. Both are missing if a burst or a step has failed. */
  readonly peak?: number
  readonly overloaded?: number
  /** Why a burst or a step has failed, or that the scenario's own load is too high. */
  readonly problem?: string
}

/** The figures for one size of the cluster. */
export interface GrowthStep {
  readonly nodes: number
  /** The median latency in milliseconds, and the work as in `Result`. They are missing if there is a `problem`. */
  readonly p50?: number
  readonly perTransaction?: Work
  readonly amplification?: number
  readonly problem?: string
}

/**
 * One plugin in one scenario. The figures are those of its median seed: by the pause if there are faults, and otherwise by the median
 * latency. If it fails with any seed, the result is that failure, without figures.
 */
export interface Result {
  /** The label of the plugin. */
  readonly plugin: string
  readonly scenario: string
  /** The number of orderers. It is missing if the plugin could not be loaded. */
  readonly nodes?: number
  /** Whether the plugin was left out, because it cannot be loaded or simulated, or does not run on this number of nodes. */
  readonly skipped: boolean
  /** Whether the orderers agreed, and peers could not be deceived, also under the other loads and with the other sizes. It is null if the run did not end. */
  readonly safe: boolean | null
  /** Whether every transaction was committed although the faults lasted. It is null if the run did not get that far. */
  readonly live: boolean | null
  /** Why the plugin was skipped, was not safe or not live, or has figures that cannot be trusted. */
  readonly problem?: string
  readonly latency?: Latencies
  /** With faults: the longest time after they struck in which nothing was committed, in milliseconds. */
  readonly pause?: number
  /** The work of all orderers, divided by the number of transactions. */
  readonly perTransaction?: Work
  /** The bytes sent between orderers for each byte ordered. One copy for each of three followers makes 3. */
  readonly amplification?: number
  /** How much the figures differ among the seeds. */
  readonly spread?: { readonly [figure in 'p50' | 'p99' | 'amplification']: Range } & { readonly pause?: Range }
  /** With faults: for each hundredth of the run, its start and the longest latency of the transactions sent in it, in milliseconds. */
  readonly timeline?: readonly (readonly [sentAt: number, latency: number])[]
  /** Without faults: the same scenario under a rising load. */
  readonly load?: LoadCurve
  /** In the first scenario without faults: the same scenario with each number of nodes. */
  readonly growth?: readonly GrowthStep[]
}

/** The result of `compare`, as JSON data. */
export interface Comparison {
  /** The first of `seeds` consecutive seeds. */
  readonly seed: number
  readonly seeds: number
  readonly scenarios: readonly Scenario[]
  /** One entry for each scenario and plugin, in that order. */
  readonly results: readonly Result[]
  /** What the figures include and leave out, in sentences. */
  readonly model: readonly string[]
}
