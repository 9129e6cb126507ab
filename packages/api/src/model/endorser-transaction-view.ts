import {
  decodeChaincodeAction,
  decodeChaincodeActionPayload,
  decodeProposalResponsePayload,
  decodeSignatureHeader,
  decodeTransaction,
  readTxRwSet,
} from './hot-codec.ts'
import { ChaincodeEvent } from './messages/chaincode-event.ts'
import type { SignatureHeader } from './messages/common.ts'
import type { ChaincodeAction } from './messages/proposal.ts'
import type { Endorsement, ProposalResponsePayload } from './messages/proposal-response.ts'
import type { ChaincodeActionPayload, TransactionAction } from './messages/transaction.ts'
import { EAGER_ELEMENTS } from './protobuf/compact-reader.ts'
import { lazyList } from './protobuf/lazy-list.ts'
import { decodeTxRwSet, type TxRwSet } from './rwset-view.ts'
import type { Steps } from './steps.ts'

const NONE = new Uint8Array(0)
const NO_ENDORSEMENTS: readonly Endorsement[] = Object.freeze([])

/** A lazily decoded protos.Transaction. It behaves like EnvelopeView. */
export class EndorserTransactionView {
  readonly bytes: Uint8Array
  private decoded: readonly ActionView[] | undefined

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }

  /** A valid transaction has exactly one. */
  get actions(): readonly ActionView[] {
    this.decoded ??= viewsOf(decodeTransaction(this.bytes).actions)
    return this.decoded
  }
}

function viewsOf(actions: readonly TransactionAction[]): readonly ActionView[] {
  const { length } = actions
  return length <= EAGER_ELEMENTS ? actions.map(viewOf) : lazyList({ length, at: (index) => viewOf(actions[index]!) })
}

const viewOf = ({ header, payload }: TransactionAction): ActionView => new ActionView(header, payload)

/** One action of a transaction: the proposal, and the response that the endorsers signed. */
export class ActionView {
  /** The serialized SignatureHeader of the proposal. */
  readonly header: Uint8Array
  /** The serialized ChaincodeActionPayload. */
  readonly payload: Uint8Array
  private decodedHeader: SignatureHeader | undefined
  private decodedPayload: ChaincodeActionPayload | undefined
  private response: ProposalResponsePayload | undefined
  private action: ChaincodeAction | undefined
  private readWriteSet: TxRwSet | undefined
  private chaincodeEvent: ChaincodeEvent | undefined

  constructor(header: Uint8Array, payload: Uint8Array) {
    this.header = header
    this.payload = payload
  }

  get signatureHeader(): Readonly<SignatureHeader> {
    this.decodedHeader ??= decodeSignatureHeader(this.header)
    return this.decodedHeader
  }

  /** The proposal's payload without transient data. */
  get chaincodeProposalPayload(): Uint8Array {
    return this.inner().chaincodeProposalPayload
  }

  /** Whether there is an endorsed action. Without one, the response payload and the endorsements are empty. */
  get hasAction(): boolean {
    return this.inner().action !== undefined
  }

  /** The bytes that each endorser signed, followed by its own identity. */
  get proposalResponsePayload(): Uint8Array {
    return this.inner().action?.proposalResponsePayload ?? NONE
  }

  get endorsements(): readonly Readonly<Endorsement>[] {
    return this.inner().action?.endorsements ?? NO_ENDORSEMENTS
  }

  /** The proposal hash that the endorsers signed. Validation checks it. */
  get proposalHash(): Uint8Array {
    return this.endorsed().proposalHash
  }

  /** Whether the endorsers signed any chaincode action; without one, `chaincodeAction` reads as empty. */
  get hasExtension(): boolean {
    return this.endorsed().extension.length > 0
  }

  /** The results, events, response and chaincode ID that the endorsers signed. */
  get chaincodeAction(): Readonly<ChaincodeAction> {
    this.action ??= decodeChaincodeAction(this.endorsed().extension)
    return this.action
  }

  /** The serialized TxReadWriteSet. */
  get results(): Uint8Array {
    return this.chaincodeAction.results
  }

  /** The serialized ChaincodeEvent; empty if there is none. */
  get events(): Uint8Array {
    return this.chaincodeAction.events
  }

  get event(): Readonly<ChaincodeEvent> {
    this.chaincodeEvent ??= ChaincodeEvent.decode(this.events)
    return this.chaincodeEvent
  }

  rwset(): TxRwSet {
    this.readWriteSet ??= decodeTxRwSet(this.results)
    return this.readWriteSet
  }

  /** Like `rwset`, for a caller that must not block the event loop. */
  *rwsetInSteps(): Steps<TxRwSet> {
    this.readWriteSet ??= yield* readTxRwSet(this.results)
    return this.readWriteSet
  }

  private inner(): ChaincodeActionPayload {
    this.decodedPayload ??= decodeChaincodeActionPayload(this.payload)
    return this.decodedPayload
  }

  private endorsed(): ProposalResponsePayload {
    this.response ??= decodeProposalResponsePayload(this.proposalResponsePayload)
    return this.response
  }
}
