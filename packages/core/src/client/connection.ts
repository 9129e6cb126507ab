import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import type { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import type { Block } from '@heddle/api/model'

/** A signed proposal, ready to send. */
export interface ProposalCall {
  readonly channel: string
  readonly transactionId: string
  /** The name of the invoked chaincode. */
  readonly chaincode: string
  /** A serialized protos.Proposal. */
  readonly proposalBytes: Uint8Array
  readonly signature: Uint8Array
  /**
   * The MSP IDs that must endorse, or of which one must evaluate. If undefined, the gateway chooses enough to satisfy
   * the policy.
   */
  readonly organizations: readonly string[] | undefined
  /** Whether the gateway may hold the proposal, and others for its sake. Default: true. */
  readonly avoidConflicts?: boolean | undefined
  /** The milliseconds after which the client gives up. The gateway ends a hold before then. Default: 15,000. */
  readonly timeout?: number | undefined
  /** Ends a hold as the call's signal does, without the cost of a signal. */
  readonly cancellation?: Cancellation | undefined
}

/** A transaction that lacks only the client's signature. */
export interface PreparedTransaction {
  /** The serialized common.Payload that the client signs. */
  readonly payload: Uint8Array
  /** The chaincode's response. */
  readonly response: ChaincodeResponse
  /** The MSP IDs of the endorsers, in the order of the endorsements. */
  readonly endorsers: readonly string[]
}

/** A transaction to be ordered: the payload and signature of its envelope. */
export interface SubmitCall {
  readonly channel: string
  readonly transactionId: string
  readonly payload: Uint8Array
  readonly signature: Uint8Array
  /** Whether it is enough that an orderer has queued the envelope, as Fabric's clients expect. Default: it must be in a block. */
  readonly acceptsQueued?: boolean
}

/** A read conflict: the key that a transaction read, and the transaction that changed it. */
export interface Conflict {
  readonly namespace: string
  /** Empty if a large range changed, because only hashes are recorded for such a range. */
  readonly key: string
  /** The range that was read, after PHANTOM_READ_CONFLICT. An empty end key means the end of the namespace. */
  readonly range?: { readonly startKey: string; readonly endKey: string } | undefined
  /** The version that the endorsers read, or undefined if the key did not exist. */
  readonly read: { readonly blockNumber: number; readonly txNumber: number } | undefined
  /** The current version in the ledger, or undefined if the key was deleted. */
  readonly committed: { readonly blockNumber: number; readonly txNumber: number } | undefined
  /** The transaction that wrote the committed version, or deleted the key. */
  readonly transactionId: string | undefined
}

/** The outcome of an ordered transaction. */
export interface CommitOutcome {
  /** The TxValidationCode. */
  readonly code: number
  readonly blockNumber: number
  /** The details of a read conflict, if they are known. */
  readonly conflict?: Conflict | undefined
}

/** A chaincode event of a valid transaction. */
export interface ChaincodeEvent {
  readonly blockNumber: number
  readonly transactionId: string
  readonly chaincodeName: string
  readonly eventName: string
  readonly payload: Uint8Array
}

/** A request for a transaction's commit status. */
export interface StatusCall {
  readonly channel: string
  readonly transactionId: string
  /** The caller's SerializedIdentity. The caller must be a reader of the channel. */
  readonly identity: Uint8Array
  /** Signs the request, for a connection that does not authenticate the caller in another way. */
  readonly sign?: (request: Uint8Array) => Promise<Uint8Array>
}

/** The position at which an event stream starts. */
export interface EventPosition {
  /** The first block. If undefined, the stream starts with the next block to be committed. */
  readonly startBlock?: number | undefined
  /** The stream starts after this transaction, whichever block it is in. If the peer does not have it yet, the stream waits for it. */
  readonly afterTransactionId?: string | undefined
}

/** A request for a channel's events or blocks. */
export interface EventsCall extends EventPosition {
  readonly channel: string
  /** The caller's SerializedIdentity. The caller must be a reader of the channel. */
  readonly identity: Uint8Array
  /** Signs the request, for a connection that does not authenticate the caller in another way. */
  readonly sign?: (request: Uint8Array) => Promise<Uint8Array>
}

/** A block, with the private write sets that the peer has for it and that the caller may read. */
export interface BlockWithWriteSets {
  readonly block: Block
  readonly writeSets: readonly BlockWriteSet[]
}

/**
 * The interface between a client and a network: the five calls of Fabric's gateway service, plus block streams. An
 * implementation may call a peer in the same process or a remote one. Calls reject with EvaluateError, EndorseError,
 * SubmitError or CommitStatusError.
 */
export interface GatewayConnection {
  readonly channels: readonly string[]
  /** Whether `channels` may be incomplete, so that only the peer can refuse a name. */
  readonly hasUnlistedChannels?: boolean
  /** Called when a gateway over this connection is closed. */
  gatewayClosed?(): void
  evaluate(call: ProposalCall, signal: AbortSignal | undefined): Promise<ChaincodeResponse>
  endorse(call: ProposalCall, signal: AbortSignal | undefined): Promise<PreparedTransaction>
  submit(call: SubmitCall, signal: AbortSignal | undefined): Promise<void>
  commitStatus(call: StatusCall, cancellation: Cancellation | undefined): Promise<CommitOutcome>
  chaincodeEvents(call: EventsCall & { readonly chaincode: string }, signal: AbortSignal): AsyncIterable<ChaincodeEvent>
  blocks(call: EventsCall, signal: AbortSignal): AsyncIterable<Block>
  /** Only a peer of the gateway's own organization serves this stream, because others hold different collections. */
  blocksWithWriteSets(call: EventsCall, signal: AbortSignal): AsyncIterable<BlockWithWriteSets>
}
