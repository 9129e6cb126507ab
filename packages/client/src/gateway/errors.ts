import { errorFamily } from '@heddle/api/internal/model/errors'
import type { Trace } from '@heddle/api/internal/model/trace'
import type { ErrorData } from '@heddle/api/utilities'
import type { Conflict } from './connection.ts'

/** The error of one node that rejected or failed a request, as listed in `data.details` of the errors below. */
export interface ErrorDetail {
  /** The name of the node. A Fabric gateway gives its address instead. */
  readonly node: string
  readonly mspId: string
  /** The code of the node's own error, if it had one. */
  readonly code?: string
  readonly message: string
}

/** The codes in an `ErrorDetail` of a node that has not answered, as opposed to one that has turned the request down. */
export const NOT_REACHED = /^(TRANSPORT_(UNREACHABLE|CLOSED|ABORTED|(PEER_)?REFUSED)|NODE_STOPPED)$/

/** The phrases of Fabric and of Heddle for a transaction ID that a chaincode is still working on. */
const STILL_RUNNING = /txid: \w+\(.*\) exists|is already in flight in chaincode/

/** Returns whether an endorser has refused a proposal because its chaincode is still running one with the same ID. */
export function isStillRunning({ data }: { readonly data: ErrorData }): boolean {
  const { status, details = [] } = data as StepErrorData
  return status === undefined && details.some(({ message }) => STILL_RUNNING.test(message))
}

/** The data attached to the error of a transaction step. Each field is present only if it is known. */
export interface StepErrorData extends ErrorData {
  readonly transactionId?: string
  readonly details?: readonly ErrorDetail[]
  /** The status of the chaincode's response, if the chaincode rejected the call. */
  readonly status?: number
  /** What the chaincode did before it rejected the call, if the network has `debug.traces`. */
  readonly trace?: Trace
}

/** The stage of an endorsement: the `first` simulation, on which the plan is based, or the `others` that the plan requires. */
export type EndorseStage = 'first' | 'others'

/** The data attached to a {@link CommitError}. */
export interface CommitErrorData extends ErrorData {
  readonly transactionId: string
  readonly blockNumber: number
  /** The TxValidationCode. `status` is its name. */
  readonly code: number
  readonly status: string
  readonly conflict?: Conflict | undefined
}

/** Returns the last node's error as a message suffix, for a request that no node accepted. */
export function reasonOf(details: readonly ErrorDetail[]): string {
  const last = details.at(-1)
  return last === undefined ? '' : `: ${last.message}`
}

/** A client cannot find out which peer to call, or as whom. Nothing was sent. */
export class ConnectError extends errorFamily('ConnectError', {
  CONNECT_BAD_ARGUMENT: {
    duty: 'fix-input',
    meaning: 'The target or an option of `connect` is malformed, or names a file, organization or peer that does not exist.',
  },
  CONNECT_NO_SERVICE: {
    duty: 'fix-config',
    meaning: "No peer of the organization has an address under 'services', or the network has not been started.",
  },
  CONNECT_NO_IDENTITY: { duty: 'fix-input', meaning: "The user's certificate or key is missing or unusable." },
}) {}

/** The client was used incorrectly, or could not start the call. */
export class GatewayError extends errorFamily('GatewayError', {
  GATEWAY_CLOSED: { duty: 'fix-input', meaning: 'The gateway or its network is closed. Open a new one.' },
  GATEWAY_REVERTED: {
    duty: 'fix-input',
    meaning:
      'The network was reverted to a snapshot while the call was in flight, and the call left nothing on the ledger. Await calls before `revert`.',
  },
  GATEWAY_BAD_ARGUMENT: {
    duty: 'fix-input',
    meaning: 'An argument of a client call has the wrong type or format. The message names it.',
  },
  GATEWAY_BAD_RESULT: {
    duty: 'fix-chaincode',
    meaning:
      'The call succeeded, but its result is not in the format of the typed contract. Check the name and version of the chaincode.',
  },
  IDEMPOTENCY_KEY_REUSED: {
    duty: 'fix-input',
    meaning:
      'The idempotency key belongs to a transaction with another function, other arguments or other transient data, or 100 transactions with it were invalid. Use a new key for each operation.',
  },
  TRANSACTION_ALREADY_COMMITTED: {
    duty: 'fix-input',
    meaning:
      'The transaction is on the ledger, but the peer has pruned its block. `data.blockNumber` is set if the peer still knows that it was valid. Do not repeat the operation with a new key; ask a peer that has the block.',
  },
  GATEWAY_OVERLOADED: {
    duty: 'retry',
    meaning: 'The queue of waiting calls in this process is full, and nothing was sent. Await some calls before making more.',
  },
  GATEWAY_UNKNOWN_CHANNEL: {
    duty: 'fix-input',
    meaning: 'No node behind this gateway has joined the channel. `data.channels` lists the available channels.',
  },
  GATEWAY_NO_SIGNER: {
    duty: 'fix-input',
    meaning: 'The identity has no signer. Sign the digest externally and pass the signature to `withSignature`.',
  },
  GATEWAY_SIGNER_FAILED: {
    duty: 'retry',
    meaning:
      "The identity's signer, such as a hardware device, failed or did not return bytes. `cause` is its error. Nothing was sent.",
  },
}) {}

/** A query failed. Nothing was written. */
export class EvaluateError extends errorFamily('EvaluateError', {
  EVALUATE_REFUSED: {
    duty: 'fix-input',
    meaning: 'The chaincode or the peer rejected the query. `data.details` has the response, and `data.status` the status.',
  },
  EVALUATE_UNAVAILABLE: { duty: 'retry', meaning: 'No peer that may evaluate the query is available.' },
  EVALUATE_TIMEOUT: { duty: 'retry', meaning: 'No peer answered the query in time.' },
}) {
  declare readonly data: StepErrorData
}

/** A proposal did not get the endorsements that it needs. Nothing was ordered. */
export class EndorseError extends errorFamily('EndorseError', {
  ENDORSE_REFUSED: {
    duty: 'fix-input',
    meaning: "A peer or the chaincode rejected the proposal. `data.details` has each endorser's response.",
  },
  ENDORSERS_DISAGREE: {
    duty: 'fix-chaincode',
    meaning:
      'Endorsers computed different results: the chaincode is not deterministic, or their states differ. The message names the first difference, as does `data.difference` if two peers differ.',
  },
  ENDORSE_POLICY_UNSATISFIABLE: {
    duty: 'tell-operator',
    meaning: 'No set of peers known to this gateway can satisfy the endorsement policy.',
  },
  ENDORSE_TRANSIENT_PROTECTED: {
    duty: 'fix-input',
    meaning:
      'The transaction has transient data and uses private data collections, but its policies need an organization that is not a member of them. The gateway did not send it the proposal. To allow that, name the endorsing organizations.',
  },
  ENDORSE_UNKNOWN_ORGANIZATION: {
    duty: 'fix-input',
    meaning: 'A requested endorsing organization is not a member of the channel. Organizations are identified by MSP ID.',
  },
  ENDORSE_WRONG_TRANSACTION: {
    duty: 'tell-operator',
    meaning:
      "The gateway's peer returned a transaction other than the proposed one, so the client did not sign it. Use another peer.",
  },
  ENDORSE_UNAVAILABLE: {
    duty: 'retry',
    meaning: 'Peers required for the endorsement are down or are not catching up. `data.details` names them.',
  },
  ENDORSE_TIMEOUT: { duty: 'retry', meaning: 'The endorsements did not arrive in time; nothing was ordered.' },
}) {
  declare readonly data: StepErrorData & { readonly stage?: EndorseStage }
}

/** The ordering service did not accept a transaction, or it is unknown whether it did. */
export class SubmitError extends errorFamily('SubmitError', {
  SUBMIT_REFUSED: {
    duty: 'fix-input',
    meaning: 'The ordering service rejected the transaction permanently. `data.details` has the reason.',
  },
  SUBMIT_UNAVAILABLE: {
    duty: 'retry',
    meaning: 'No orderer accepted the transaction, so it was not ordered. The same transaction may be submitted again.',
  },
  OUTCOME_UNKNOWN: {
    duty: 'ask-status',
    meaning:
      'An orderer may have accepted the transaction, but did not respond. Resubmit the same transaction or request its commit status. Do not endorse it again, unless the call has an idempotency key.',
  },
  SUBMIT_CHAIN_DIFFERS: {
    duty: 'tell-operator',
    meaning:
      "The orderers put the transaction on a chain that differs from the peers' chain, so no peer will commit it. The orderers lost blocks or were restored from an older backup. After an operator has restored their latest blocks, resubmit the same transaction.",
  },
}) {
  declare readonly data: StepErrorData
}

/** The commit status of a transaction could not be determined. */
export class CommitStatusError extends errorFamily('CommitStatusError', {
  COMMIT_STATUS_TIMEOUT: {
    duty: 'ask-status',
    meaning: 'The transaction was not committed before the timeout, but it may still be. Request the status again.',
  },
  COMMIT_STATUS_REFUSED: {
    duty: 'fix-input',
    meaning: 'The caller may not read this channel: it is not a valid member, or does not satisfy the readers policy.',
  },
  COMMIT_STATUS_UNAVAILABLE: { duty: 'ask-status', meaning: 'No peer can report the status now. Request it again.' },
}) {
  declare readonly data: StepErrorData
}

/** A transaction was ordered but is invalid, so it changed nothing. */
export class CommitError extends errorFamily('CommitError', {
  TRANSACTION_CONFLICT: {
    duty: 'retry',
    meaning:
      'Data that the transaction read was changed before it committed (MVCC_READ_CONFLICT or PHANTOM_READ_CONFLICT). Retry with a new proposal. `data.conflict` names the key, the versions and the writer.',
  },
  TRANSACTION_INVALID: {
    duty: 'fix-input',
    meaning: 'The transaction is on the ledger but invalid; `data.status` names its validation code.',
  },
}) {
  declare readonly data: CommitErrorData
}

/** An event stream or its checkpoint failed. */
export class EventsError extends errorFamily('EventsError', {
  EVENTS_UNAVAILABLE: { duty: 'retry', meaning: 'No peer can serve events now; resume from the last position.' },
  EVENTS_REFUSED: {
    duty: 'fix-input',
    meaning:
      'The caller may not, or may no longer, read this channel: it is not a valid member, or does not satisfy the readers policy.',
  },
  EVENTS_WRONG_LEDGER: {
    duty: 'fix-input',
    meaning:
      'The position of a listener comes from another ledger, or from a history that the ledger no longer has. Connect to the right network, or start again without the position.',
  },
  EVENTS_UNREADABLE: {
    duty: 'fix-input',
    meaning:
      'An event or a record does not fit the typed contract of the listener. Add an upgrade to the contract, or skip the item with `onUnreadable` or by resuming after `data.position`.',
  },
  CHECKPOINT_FAILED: {
    duty: 'tell-operator',
    meaning: 'The checkpoint file cannot be opened or written. The previous checkpoint remains valid.',
  },
  CHECKPOINT_CORRUPT: {
    duty: 'tell-operator',
    meaning: 'The checkpoint file cannot be read; remove it to start from the beginning, or restore it.',
  },
}) {}

/** Returns the chaincode's response, if that is why a call failed. That of the client's own organization counts first. */
export function refusalOf(error: unknown, ownMspId: string) {
  if (!(error instanceof EndorseError || error instanceof EvaluateError) || error.data.status === undefined) return undefined
  const prefix = /^chaincode response -?\d+, /
  const refusals = error.data.details?.filter(({ message }) => prefix.test(message)) ?? []
  const found = refusals.find(({ mspId }) => mspId === ownMspId) ?? refusals[0]
  return found && { message: found.message.replace(prefix, ''), mspId: found.mspId, isOwn: found.mspId === ownMspId }
}
