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

/** How a plugin copes with a load that doubles from step to step. Loads are in transactions per second. */
export interface LoadCurve {
  readonly steps: readonly { readonly load: number; readonly p50: number }[]
  /** The load at which the median latency is twice that of the scenario, interpolated between two steps. Null if it is beyond the last step. */
  readonly risesAt: number | null
  /** The rate at which it commits a burst of up to 3,000 transactions. It includes one latency, so distant nodes sustain more. Null if it has failed. */
  readonly capacity: number | null
  /** Why the burst or a step has failed, or that the scenario's own load is too high. */
  readonly problem?: string
}

/** The figures for one size of the cluster. */
export interface GrowthStep {
  readonly nodes: number
  /** The median latency in milliseconds, and the work for each transaction. Both are missing if there is a `problem`. */
  readonly p50?: number
  readonly perTransaction?: Work
  readonly problem?: string
}

/** One plugin in one scenario. The figures are missing unless it stayed live. */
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
  /** With faults: for each hundredth of the run, its start and the longest latency of the transactions sent in it, in milliseconds. */
  readonly timeline?: readonly (readonly [sentAt: number, latency: number])[]
  /** Without faults: the same scenario under a rising load. */
  readonly load?: LoadCurve
  /** In the first scenario without faults: the same scenario with each number of nodes. */
  readonly growth?: readonly GrowthStep[]
}

/** The result of `compare`, as JSON data. */
export interface Comparison {
  readonly seed: number
  readonly scenarios: readonly Scenario[]
  /** One entry for each scenario and plugin, in that order. */
  readonly results: readonly Result[]
  /** What the figures include and leave out, in sentences. */
  readonly model: readonly string[]
}
