import type { Violation } from '../chain-checker.ts'
import type { Diagram } from '../diagram/diagram.ts'
import type { Focus, Plan } from '../plan.ts'

/** A request to a child to run one seed. */
export interface SeedRequest {
  readonly seed: number
  /** Whether to run it twice and compare the traces. */
  readonly twice: boolean
  /** When set, the plan is biased by this focus and concentrated into a third of the time. */
  readonly hunt?: Focus
  /** A plan to run in place of the seed's own. */
  readonly plan?: Plan
  /** Whether to record the run. */
  readonly withDiagram?: boolean
}

/** A child's result for one seed. */
export interface SeedReport {
  readonly seed: number
  readonly violations: readonly Violation[]
  readonly counts: Readonly<Record<string, number>>
  readonly digest: string
  readonly events: number
  /** Virtual milliseconds. */
  readonly time: number
  /** The memory use of the process after the seed. */
  readonly residentBytes: number
  readonly diagram?: Diagram | undefined
}
