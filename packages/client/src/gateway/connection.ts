import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import type { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import type { Block } from '@heddle/api/ledger'

/** Collects a line for each node that fails or is slow during a call. An array of strings is one. */
export interface ProblemList {
  push(problem: string): void
}

/** What the calls of all steps have. */
interface StepCall {
  /** If the step times out, its error lists these. */
  readonly problems?: ProblemList | undefined
  /** The W3C trace context of the caller's span. A node must not trust it to be well-formed. */
  readonly traceparent?: string | undefined
}

/** A signed proposal, ready to send. */
export interface ProposalCall extends StepCall {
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
  /** Ends a hold, or the wait for a turn at an endorser, without the cost of a signal for each call. */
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
export interface SubmitCall extends StepCall {
  readonly channel: string
  readonly transactionId: string
  readonly payload: Uint8Array
  readonly signature: Uint8Array
  /** Whether it is enough that an orderer has queued the envelope, as Fabric's clients expect. Default: it must be in a block. */
  readonly acceptsQueued?: boolean
  /** Whether the caller will ask for the commit status next, so that the connection may have the peer push it. */
  readonly awaitsStatus?: boolean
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
export interface StatusCall extends StepCall {
  readonly channel: string
  readonly transactionId: string
  /** The caller's SerializedIdentity. The caller must be a reader of the channel. */
  readonly identity: Uint8Array
  /** Signs the request, for a connection that does not authenticate the caller in another way. */
  readonly sign?: (request: Uint8Array) => Promise<Uint8Array>
  /** The signature of the request, if it was signed offline. It takes the place of `sign`. */
  readonly signature?: Uint8Array | undefined
  /** What `submit` resolved with, if the transaction was submitted over this connection. */
  readonly receipt?: unknown
}

/** The position at which an event stream starts. */
export interface EventPosition {
  /** The first block. If undefined, the stream starts with the next block to be committed. */
  readonly startBlock?: number | undefined
  /** The stream starts after this transaction, whichever block it is in. If the peer does not have it yet, the stream waits for it. */
  readonly afterTransactionId?: string | undefined
  /** The hash of the block before `startBlock`, if the listener has seen it. */
  readonly previousHash?: Uint8Array | undefined
}

/** A request for a channel's events or blocks. */
export interface EventsCall extends EventPosition {
  readonly channel: string
  /** The caller's SerializedIdentity. The caller must be a reader of the channel. */
  readonly identity: Uint8Array
  /** Signs the request, for a connection that does not authenticate the caller in another way. */
  readonly sign?: (request: Uint8Array) => Promise<Uint8Array>
  /**
   * The position that the listener has reached. A peer waits until it has come that far, and fails with EVENTS_WRONG_LEDGER if its blocks
   * differ or the orderers have fewer.
   */
  readonly seen?: string | undefined
  /** A stream of chaincode events may call this when it has yielded all events before a block, and any stream when it has chosen its start. */
  readonly onProgress?: (nextBlock: number, previousHash?: Uint8Array) => void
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
  /**
   * Whether the other end is a relay, which must not obtain more than the application has asked for. The client then signs one proposal for
   * each call, whatever the relay answers.
   */
  readonly isRelayed?: boolean
  /** Called when a gateway over this connection is closed. */
  gatewayClosed?(): void
  evaluate(call: ProposalCall, signal: AbortSignal | undefined): Promise<ChaincodeResponse>
  endorse(call: ProposalCall, signal: AbortSignal | undefined): Promise<PreparedTransaction>
  /** Resolves with a receipt for `commitStatus`, which means nothing to the caller. */
  submit(call: SubmitCall, signal: AbortSignal | undefined): Promise<unknown>
  commitStatus(call: StatusCall, cancellation: Cancellation | undefined): Promise<CommitOutcome>
  chaincodeEvents(call: EventsCall & { readonly chaincode: string }, signal: AbortSignal): AsyncIterable<ChaincodeEvent>
  blocks(call: EventsCall, signal: AbortSignal): AsyncIterable<Block>
  /** Only a peer of the gateway's own organization serves this stream, because others hold different collections. */
  blocksWithWriteSets(call: EventsCall, signal: AbortSignal): AsyncIterable<BlockWithWriteSets>
  /**
   * Reads the block `startBlock`, or else at least the header of the newest block. Resolves with undefined if the peer refuses.
   *
   * A listener needs this to fix its start. If a connection has it, its listeners therefore resume after EVENTS_UNAVAILABLE.
   */
  readBlock?(call: EventsCall, signal: AbortSignal): Promise<Block | undefined>
}
