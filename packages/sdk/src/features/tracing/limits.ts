/** A step that takes this long is logged as a warning. It is more than the 2 s for which Fabric's sample channels wait to fill a block. */
export const SLOW_STEP_MS = 3_000

/** Under overload, every transaction is slow. */
export const MAX_WARNINGS_PER_MINUTE = 20

/** How often a gateway checks what a call is waiting for. */
export const WAIT_CHECK_INTERVAL_MS = 1_000

/** The steps that a node keeps for each channel, without counting their children. A transaction has three on its gateway's peer. */
export const RECENT_STEPS = 10_000

/** Steps that take this long are also kept apart from the others, which at a high rate last only seconds. */
export const NOTABLE_STEP_MS = 500
export const NOTABLE_STEPS = 2_000

/** The children that a step keeps. A contract can call others thousands of times. */
export const MAX_CHILD_STEPS = 32

/** The steps of one node in a timeline, with their children. A client can repeat a proposal without end. */
export const MAX_TIMELINE_STEPS = 200

/** The transactions whose trace a process remembers, so that the spans of their ordering and commit can join it. */
export const KNOWN_TRACES = 10_000

/** How many more requests than its rate allows a node may sample in a row. */
export const SAMPLE_BURST = 200
