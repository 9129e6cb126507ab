import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { ProblemList } from '@heddle/client/internal/gateway/connection'

/** The steps of a transaction on the nodes, in the order of the pipeline. */
export const STEP_NAMES = [
  'gateway evaluate',
  'gateway endorse',
  'call endorser',
  'hold',
  'evaluate',
  'endorse',
  'chaincode',
  'distribute private data',
  'gateway submit',
  'call orderer',
  'order',
  'commit',
  'validate',
  'fetch private data',
  'store',
] as const

/** The name of a step of a transaction on a node. */
export type StepName = (typeof STEP_NAMES)[number]

/** A request about one transaction. Its fields may come from a caller that is not authenticated. */
export interface StepRequest {
  readonly transactionId: string
  /** The W3C trace context of the caller. */
  readonly traceparent?: string | undefined
  /** Takes a line whenever the step turns out to wait for something else. */
  readonly problems?: ProblemList | undefined
  /** The organization of the client, once that is authenticated. */
  readonly clientMspId?: string | undefined
}

/** Ends a step in which a chaincode has responded with an error. */
export const REFUSED = Symbol('REFUSED')

/** Work in progress. */
export interface Step {
  /** The trace context for the requests that the step makes. It must never enter anything that is signed or stored. */
  readonly traceparent: string | undefined
  /** @param subject the name of the node or chaincode that is called */
  child(name: StepName, subject?: string): Step
  /** Only the first call counts. */
  end(error?: unknown): void
}

/** The step `commit`, which all transactions of a block share. */
export interface BlockStep extends Step {
  /** Ends the step, with the ID and the validation code of each transaction. */
  committed(transactionIds: readonly string[], codes: Uint8Array): void
}

/** One step in a {@link Timeline}. */
export interface TimelineStep {
  readonly node: string
  readonly name: StepName
  /** The node or chaincode that was called. */
  readonly subject?: string | undefined
  /** 1 for a child step, which follows its parent in the list, and otherwise 0. */
  readonly depth: number
  /** In milliseconds since the first step of the timeline began. */
  readonly start: number
  /** In milliseconds. */
  readonly duration: number
  readonly isRunning: boolean
  /** The code of the error that has ended it. */
  readonly error?: string | undefined
}

/** Where a recent transaction has spent its time. */
export interface Timeline {
  readonly transactionId: string
  /** Undefined if the peer has not committed the transaction. */
  readonly blockNumber?: number | undefined
  /** The name of its validation code, if the peer has committed it. */
  readonly status?: string | undefined
  /** Empty if the transaction is unknown or too old. */
  readonly steps: readonly TimelineStep[]
  /** The steps that a committed transaction has had, but that are not shown, such as `order` or `commit on peer0.org2`. */
  readonly missing: readonly string[]
  /** The nodes that did not answer. Those of Fabric and of 0.5 never do. */
  readonly silent: readonly string[]
}

/**
 * Extension point: measures the steps of the transactions of one channel on one node. It must not throw or delay a step, and must bound
 * what it keeps. A step may outlast its parent, or never end.
 */
export interface StepRecorder {
  begin(name: StepName, request: StepRequest): Step
  beginCommit(blockNumber: number): BlockStep
  /** Returns what a member of an organization may know of a transaction's steps, on this node and the others. */
  timeline(transactionId: string, callerMspId: string): Promise<Timeline>
}

export const StepRecorderToken = coreToken<StepRecorder>('StepRecorder')

export const NO_STEP: BlockStep = { traceparent: undefined, child: () => NO_STEP, end() {}, committed() {} }

export const NO_STEP_RECORDER: StepRecorder = {
  begin: () => NO_STEP,
  beginCommit: () => NO_STEP,
  timeline: async (transactionId) => ({ transactionId, steps: [], missing: [], silent: [] }),
}

/** Ends a step when its work does, and returns the work. */
export function during<T>(step: Step, work: Promise<T>): Promise<T> {
  work.then(
    () => step.end(),
    (error: unknown) => step.end(error),
  )
  return work
}
