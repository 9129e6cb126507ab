// The recording of a run, which the text timeline and the page both show. Times are virtual milliseconds.

/** What became of a message on its way to one receiver. With neither `time` nor `lost`, the receiver had not read it when the run ended. */
export interface Delivery {
  readonly to: string
  time?: number
  /** Why it did not arrive. */
  lost?: string
}

/** A node at one moment. */
export interface NodeSnapshot {
  /** `up`, `down`, `paused` and so on. */
  readonly process: string
  readonly faults: readonly string[]
  readonly role?: string
  /** The term or round, in a few characters. */
  readonly period?: string
  readonly notReadyReason?: string | undefined
  readonly status?: string
}

export interface DiagramEvent {
  readonly time: number
  /** A node, or another actor such as the network. */
  readonly actor: string
  readonly type: 'message' | 'arrival' | 'state' | 'save' | 'sync' | 'event' | 'block' | 'client' | 'log' | 'violation'
  readonly text: string
  /** Set for what says nothing new, such as a heartbeat or a repeated message that has no effect. It is hidden by default. */
  isRoutine?: boolean
  /** For a message or its late arrival, the first word of the message. */
  readonly kind?: string
  readonly deliveries?: Delivery[]
  readonly snapshot?: NodeSnapshot
  /** For a save, the last things that the node's disk now has. */
  readonly saved?: string
  /** For a sync, when it ends. */
  end?: number
}

/** The nodes and events of a simulated run, ready to be drawn. */
export interface Diagram {
  readonly title: string
  readonly nodes: readonly { readonly name: string; readonly isFaulty: boolean }[]
  /** In the order in which they happened. If the run has failed, the last one is the violation. */
  readonly events: readonly DiagramEvent[]
  /** The start of the period that leads to the violation. */
  readonly from: number
  /** For a liveness failure, the envelopes without an answer. The period is then the stall. */
  readonly unanswered?: readonly string[] | undefined
  /** The number of events that were left out to bound the size. */
  readonly omitted: number
  /** Whether times are the numbers of steps, as in a schedule of the fuzzer. */
  readonly isInSteps?: boolean
}
