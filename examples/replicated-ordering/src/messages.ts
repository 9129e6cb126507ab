/** A batch for one index of the sequence, as the leader of a term has proposed it. */
export interface Slot {
  readonly index: number
  readonly term: number
  readonly batch: Uint8Array
}

/** What a node must remember across a crash. */
export interface State {
  /** The node ignores the leaders of earlier terms. */
  readonly term: number
  /** The last slot that it has accepted. The earlier ones are in its chain. */
  readonly accepted?: Slot | undefined
  /** Whether it has lost its disk, and with that its promises. */
  readonly isRejoining?: boolean
}

/** A node's promise to follow a candidate, with what the candidate must know before it leads. */
export interface Promised {
  readonly type: 'promise'
  readonly term: number
  readonly lastIndex: number
  readonly accepted: Slot | undefined
}

export type Message =
  | { readonly type: 'prepare'; readonly term: number }
  | Promised
  // Without a slot, it is a heartbeat. The slots up to `lastIndex` are committed.
  | { readonly type: 'accept'; readonly term: number; readonly lastIndex: number; readonly slot: Slot | undefined }
  // The index 0 answers a heartbeat.
  | { readonly type: 'accepted'; readonly term: number; readonly index: number }
