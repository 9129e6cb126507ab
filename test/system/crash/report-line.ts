/** A block as a peer has committed it. */
export interface SeenBlock {
  readonly number: number
  readonly hash: string
  /** The commit hash from the block's metadata, in hex. */
  readonly commitHash: string
  /** The ID and validation code of each transaction, in order. */
  readonly transactions: readonly (readonly [txId: string, code: number])[]
}

/** The state of a peer at its height. */
export interface SeenState {
  readonly height: number
  readonly halted: string | undefined
  readonly commitHash: string
  readonly contentHash: string
  /** The counter values, as chaincode reads them on this peer. */
  readonly counters: Readonly<Record<string, number>>
}

/** What the process under test reports to the campaign, as one JSON array per line. */
export type ReportLine =
  /** The network is running, and the orderer has this many blocks. */
  | readonly ['started', height: number]
  | readonly ['block', peer: string, block: SeenBlock]
  | readonly ['state', peer: string, state: SeenState]
  /** Everything that was found at startup has been reported. */
  | readonly ['examined']
  /** A transaction is about to be sent. The line has what is needed to resend it, and the counter that it increments. */
  | readonly ['sending', txId: string, organization: string, counter: string | null, transaction: string]
  /** The orderer acknowledged the transaction. */
  | readonly ['ordered', txId: string]
  /** The gateway's peer reported its commit status. */
  | readonly ['committed', txId: string, blockNumber: number, code: number]
  | readonly ['configured', blockNumber: number]
  /** A call failed with this code. The transaction's outcome is unknown. */
  | readonly ['refused', code: string]
  | readonly ['fault', code: string, message: string]

/** The child's options, passed as JSON in its only argument. */
export interface ProcessOptions {
  readonly folder: string
  /** The mutation: syncs succeed without writing. */
  readonly ignoreSync: boolean
  readonly seed: string
  /** The first block to report. */
  readonly from: number
  /** Whether the child exits after reporting what it found. */
  readonly examineOnly: boolean
  /** The transactions with an unknown outcome, to be resent. */
  readonly resend: readonly { readonly organization: string; readonly transaction: string }[]
}
