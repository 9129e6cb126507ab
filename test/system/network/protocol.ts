/** A request to a node process. */
export type NodeRequest = { readonly id: number } & (
  | { readonly op: 'stop' }
  | { readonly op: 'state'; readonly channel: string }
  | { readonly op: 'heights'; readonly channel: string }
  /** Waits until the peers have committed this many blocks. */
  | { readonly op: 'reach'; readonly channel: string; readonly height: number }
)

/** A request without its ID, which the caller assigns. */
export type NodeRequestBody = NodeRequest extends infer Q ? (Q extends NodeRequest ? Omit<Q, 'id'> : never) : never

/** The state of a peer at its height. */
export interface PeerState {
  readonly height: number
  readonly commitHash: string
  readonly contentHash: string
  /** The ID and validation code of every transaction, in ledger order. */
  readonly transactions: readonly (readonly [string, number])[]
}

export interface NodeResponse {
  /** The ID of the request, or 0 for an unsolicited message. */
  readonly id: number
  readonly started?: true
  readonly state?: PeerState
  readonly heights?: readonly number[]
  readonly height?: number
  readonly error?: string
}
