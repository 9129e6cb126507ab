import { decodeChaincodeHeaderExtension } from '@heddle/api/internal/model/proposal-codec'
import { finish, type Steps } from '@heddle/api/internal/model/steps'
import type { ActionView, EnvelopeView, NsRwSet, TxRwSet } from '@heddle/api/ledger'
import { TxValidationCode } from '@heddle/api/ledger'
import { DecodeError, HeaderType, proposalHash, transactionId } from '@heddle/api/model'
import { limitBehind } from './errors.ts'
import { exceededRwSetLimit, mayExceedLimits } from './rwset-limits.ts'

/**
 * The result of the checks that need only a transaction's bytes. Each check runs only if the previous ones passed; the
 * codes are Fabric's.
 */
export interface TransactionStructure {
  readonly view: EnvelopeView
  /** Set if the envelope or its headers are malformed, so that there is no creator whose signature could be verified. */
  readonly header: TxValidationCode | undefined
  /** Set if the transaction body is malformed. A bad creator signature takes precedence. */
  readonly body: TxValidationCode | undefined
  readonly isConfig: boolean
  /** Set for a well-formed endorser transaction. */
  readonly endorsed: EndorsedTransaction | undefined
  /** The protocol limit that made a check fail, if one did. */
  readonly limit?: string
}

/** An endorser transaction whose outer structure is well-formed. */
export interface EndorsedTransaction {
  readonly txId: string
  readonly action: ActionView
  /** Set if the endorsed payload is malformed. A duplicate transaction ID takes precedence. */
  readonly results: TxValidationCode | undefined
  /** The chaincode that was called. */
  readonly chaincode: string
  readonly rwset: TxRwSet
  /** The called chaincode, then every other one that is written to, in the order of the read-write set. */
  readonly written: readonly string[]
}

const Code = TxValidationCode
const NO_RWSET: TxRwSet = Object.freeze({ namespaces: [] })

/**
 * Checks the structure of a transaction. The result is cached on the view, which the peers of one process share.
 * Malformed bytes never make it throw.
 *
 * Fabric: core/common/validation/msgvalidation.go, then the first half of
 * core/committer/txvalidator/v20/plugindispatcher/dispatcher.go.
 */
export function checkStructure(view: EnvelopeView): TransactionStructure {
  return view.once(finishedStructure)
}

/** Like {@link checkStructure}, for a caller that must not block the event loop. Only the result for a small transaction is cached. */
export function* checkStructureInSteps(view: EnvelopeView): Steps<TransactionStructure> {
  const structure = view.bytes.length <= SMALL_TRANSACTION_BYTES ? checkStructure(view) : yield* structureOf(view)
  yield view.bytes.length / CHECKED_BYTES_PER_STEP
  return structure
}

const SMALL_TRANSACTION_BYTES = 64 * 1024
/** An ordinary transaction is faster, and one that consists of tiny elements is about ten times slower. */
const CHECKED_BYTES_PER_STEP = 256

const finishedStructure = (view: EnvelopeView): TransactionStructure => finish(structureOf(view))

/** The limit that the checks of the current transaction have reached. They stop at the first failure, and never pause after it. */
let reachedLimit: string | undefined

function* structureOf(view: EnvelopeView): Steps<TransactionStructure> {
  reachedLimit = undefined
  const header = decoded(Code.INVALID_OTHER_REASON, () => void view.payload) ?? headerCode(view)
  const body = header === undefined ? bodyCode(view) : undefined
  const isConfig = header === undefined && view.type === HeaderType.CONFIG
  const endorsed = header === undefined && body === undefined && !isConfig ? yield* checkResults(view) : undefined
  const structure = { view, header, body, isConfig, endorsed }
  return reachedLimit === undefined ? structure : { ...structure, limit: reachedLimit }
}

function bodyCode(view: EnvelopeView): TxValidationCode | undefined {
  if (view.type === HeaderType.CONFIG) return view.data.length === 0 ? Code.INVALID_CONFIG_TRANSACTION : undefined
  return view.type === HeaderType.ENDORSER_TRANSACTION ? endorserCode(view) : Code.UNSUPPORTED_TX_PAYLOAD
}

function headerCode(view: EnvelopeView): TxValidationCode | undefined {
  const payload = decoded(Code.BAD_PAYLOAD, () => void view.hasHeader)
  if (payload !== undefined) return payload
  if (!view.hasHeader) return Code.BAD_COMMON_HEADER
  return decoded(Code.BAD_COMMON_HEADER, () => {
    const { type, epoch } = view.channelHeader
    const { nonce, creator } = view.signatureHeader
    const known = type === HeaderType.ENDORSER_TRANSACTION || type === HeaderType.CONFIG || type === HeaderType.CONFIG_UPDATE
    return known && epoch === 0 && nonce.length > 0 && creator.length > 0 ? undefined : Code.BAD_COMMON_HEADER
  })
}

function endorserCode(view: EnvelopeView): TxValidationCode | undefined {
  if (transactionId(view.nonce, view.creator) !== view.txId) return Code.BAD_PROPOSAL_TXID
  return decoded(Code.INVALID_ENDORSER_TRANSACTION, () => {
    const actions = view.data.length === 0 ? [] : view.transaction.actions
    const action = actions[0]
    if (action === undefined || actions.length !== 1) return Code.INVALID_ENDORSER_TRANSACTION
    const { nonce, creator } = action.signatureHeader
    const isWellFormed =
      nonce.length > 0 &&
      creator.length > 0 &&
      action.hasAction &&
      action.chaincodeProposalPayload.length > 0 &&
      view.channelHeaderBytes.length > 0 &&
      isProposalHash(action, proposalHash(view.channelHeaderBytes, action.header, action.chaincodeProposalPayload))
    return isWellFormed ? undefined : Code.INVALID_ENDORSER_TRANSACTION
  })
}

function isProposalHash(action: ActionView, hash: Uint8Array): boolean {
  return Buffer.compare(action.proposalHash, hash) === 0
}

function* checkResults(view: EnvelopeView): Steps<EndorsedTransaction> {
  const action = view.transaction.actions[0]!
  const { txId } = view
  const broken = (results: TxValidationCode): EndorsedTransaction => {
    return { txId, action, results, chaincode: '', rwset: NO_RWSET, written: [] }
  }
  let chaincode: string | undefined
  const extension = decoded(Code.BAD_HEADER_EXTENSION, () => {
    chaincode = decodeChaincodeHeaderExtension(view.channelHeader.extension).chaincodeId?.name
    return undefined
  })
  if (extension !== undefined) return broken(extension)
  // Protobuf does not distinguish an absent extension from an empty one.
  const response = decoded(Code.BAD_RESPONSE_PAYLOAD, () =>
    action.hasExtension ? void action.chaincodeAction : Code.BAD_RESPONSE_PAYLOAD,
  )
  if (response !== undefined) return broken(response)
  const fault = yield* rwsetFault(action)
  reachedLimit = fault?.limit
  if (fault !== undefined) return broken(Code.BAD_RWSET)
  const called = calledChaincode(action, chaincode)
  if (typeof called === 'number') return broken(called)
  const written = writtenChaincodes(called, action.rwset())
  if (written === undefined) return broken(Code.ILLEGAL_WRITESET)
  return { txId, action, results: undefined, chaincode: called, rwset: action.rwset(), written }
}

/** Decodes the read-write set. Returns undefined if it is well-formed and within the limits. */
function* rwsetFault(action: ActionView): Steps<{ readonly limit: string | undefined } | undefined> {
  try {
    for (const namespace of (yield* action.rwsetInSteps()).namespaces) {
      const limit = mayExceedLimits(namespace) ? yield* exceededRwSetLimit(namespace) : undefined
      if (limit !== undefined) return { limit }
    }
    return undefined
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    return { limit: limitBehind(error) }
  }
}

/** Returns the chaincode name on which header, action and event agree, or else a validation code. */
function calledChaincode(action: ActionView, inHeader: string | undefined): string | TxValidationCode {
  const inAction = action.chaincodeAction.chaincodeId
  if (inHeader === undefined || inAction === undefined) return Code.INVALID_OTHER_REASON
  if (inHeader === '' || inHeader !== inAction.name || inAction.version === '') return Code.INVALID_CHAINCODE
  if (action.events.length > 0) {
    const event = decoded(Code.INVALID_OTHER_REASON, () =>
      action.event.chaincodeId === inHeader ? undefined : Code.INVALID_OTHER_REASON,
    )
    if (event !== undefined) return event
  }
  return inHeader
}

/** Returns undefined if a namespace occurs twice. */
function writtenChaincodes(called: string, rwset: TxRwSet): string[] | undefined {
  const namespaces = new Set<string>()
  const written = [called]
  for (const nsRwSet of rwset.namespaces) {
    if (namespaces.has(nsRwSet.namespace)) return undefined
    namespaces.add(nsRwSet.namespace)
    if (nsRwSet.namespace !== called && isWritten(nsRwSet)) written.push(nsRwSet.namespace)
  }
  return written
}

function isWritten({ kv, collections }: NsRwSet): boolean {
  if (kv.writes.length > 0 || kv.metadataWrites.length > 0) return true
  return collections.some(({ hashed }) => hashed.hashedWrites.length > 0 || hashed.metadataWrites.length > 0)
}

/** Returns the result of `check`, or `code` if it throws a DecodeError. */
function decoded(code: TxValidationCode, check: () => unknown): TxValidationCode | undefined {
  try {
    return check() as TxValidationCode | undefined
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    reachedLimit = limitBehind(error)
    return code
  }
}
