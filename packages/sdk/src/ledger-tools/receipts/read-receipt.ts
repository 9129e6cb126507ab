// What a receipt says. Nothing here checks a signature, but all of it is covered by those of the endorsers.

import { equalBytes } from '@heddle/api/internal/model/bytes'
import { isUnambiguousCreator, isUnambiguousProposal } from '@heddle/api/internal/model/unambiguous-proposal'
import { utf8Text } from '@heddle/api/internal/model/utf8'
import { TxValidationCode } from '@heddle/api/internal/model/validation-code'
import { EnvelopeView } from '@heddle/api/ledger'
import {
  ChaincodeHeaderExtension,
  ChaincodeInvocationSpec,
  ChaincodeProposalPayload,
  Envelope,
  encodeTransactionPayload,
  Header,
  HeaderType,
  ProcessedTransaction,
  Proposal,
  proposalHash,
  SignatureHeader,
} from '@heddle/api/model'
import { encodeReceipt, ReceiptFile } from '@heddle/client/internal/gateway/receipt-file'
import { printable } from '../../inspect/printable.ts'
import { VerifyError } from '../offline/errors.ts'

/** Why a receipt is refused, in `data.reason` of VERIFY_RECEIPT_REFUSED. */
export type RefusalReason =
  | 'malformed'
  | 'altered'
  | 'channel'
  | 'chaincode'
  | 'endorser'
  | 'revoked'
  | 'not-a-peer'
  | 'expired'
  | 'repeated'
  | 'policy'
  | 'execution'
  | 'not-a-read'
  | 'init'

export function refused(reason: RefusalReason, why: string, cause?: unknown): VerifyError {
  return new VerifyError(
    'VERIFY_RECEIPT_REFUSED',
    `the receipt is refused: ${printable(why.slice(0, 1000))}`,
    { reason },
    { cause },
  )
}

/** A call of a chaincode, as an endorsed transaction has it. */
export class EndorsedCall {
  readonly view: EnvelopeView

  /** @throws VerifyError, DecodeError */
  constructor(payload: Uint8Array) {
    this.view = new EnvelopeView(Envelope.encode({ payload }))
    if (this.view.type !== HeaderType.ENDORSER_TRANSACTION || this.view.transaction.actions.length !== 1)
      throw refused('malformed', 'it is not about one call of a chaincode')
  }

  get action() {
    return this.view.transaction.actions[0]!
  }

  /** Endorsers run the chaincode that the header names, whatever the arguments say. */
  get chaincode(): string {
    return ChaincodeHeaderExtension.decode(this.view.channelHeader.extension).chaincodeId?.name ?? ''
  }

  get input(): Uint8Array {
    return ChaincodeProposalPayload.decode(this.action.chaincodeProposalPayload).input
  }

  /** `args` has the function's name and its arguments. */
  get invocation(): { readonly args: readonly Uint8Array[]; readonly isInit: boolean } {
    return ChaincodeInvocationSpec.decode(this.input).chaincodeSpec?.input ?? { args: [], isInit: false }
  }

  /**
   * Checks that the endorsers ran exactly this call. The proposal's hash covers its three parts without their lengths, and Fabric endorses
   * headers with surplus fields. A client can move those into a neighboring part, where they name another channel, chaincode or caller.
   *
   * @returns the proposal
   * @throws VerifyError, DecodeError
   */
  endorsedProposal() {
    const { view, input } = this
    const channelHeader = view.channelHeaderBytes
    const signatureHeader = SignatureHeader.encode({ creator: view.creator, nonce: view.nonce })
    const header = Header.encode({ channelHeader, signatureHeader })
    if (!isUnambiguousProposal(Proposal.encode({ header })) || !isUnambiguousCreator(view.creator))
      throw refused('malformed', 'the headers of its call can be read in more than one way')
    const hash = proposalHash(channelHeader, signatureHeader, ChaincodeProposalPayload.encode({ input }))
    if (!equalBytes(hash, this.action.proposalHash))
      throw refused('altered', 'its endorsers have signed the result of another call')
    return { header, signatureHeader, input }
  }
}

/**
 * Returns the call in a receipt, if its endorsers' statement is about exactly that call, and the file has nothing else.
 *
 * @throws VerifyError, DecodeError
 */
export function readReceipt(receipt: Uint8Array): EndorsedCall {
  const call = new EndorsedCall(ReceiptFile.decode(receipt).payload)
  const { proposalResponsePayload, endorsements } = call.action
  if (
    !equalBytes(receipt, encodeReceipt(encodeTransactionPayload(call.endorsedProposal(), proposalResponsePayload, endorsements)))
  )
    throw refused('malformed', 'it is not in the format of this release, or has bytes that nobody has signed')
  return call
}

/**
 * Returns the transaction in a receipt that is an answer of `qscc/GetTransactionByID`, and undefined for any other receipt.
 *
 * @throws VerifyError, DecodeError
 */
export function recordedIn(query: EndorsedCall): { readonly call: EndorsedCall; readonly code: number } | undefined {
  const [name, channel, id] = query.invocation.args.slice(0, 3).map(utf8Text)
  if (query.chaincode !== 'qscc' || name !== 'GetTransactionByID') return undefined
  // qscc reads the channel in its argument, not the one on which it is called.
  if (channel !== query.view.channelId) throw refused('channel', `it is about the channel ${channel}`)
  const { transactionEnvelope, validationCode } = ProcessedTransaction.decode(query.action.chaincodeAction.response!.payload)
  const call = new EndorsedCall(transactionEnvelope?.payload ?? new Uint8Array(0))
  if (call.view.txId !== id) throw refused('malformed', 'it has another transaction than the one that was asked for')
  if (validationCode === TxValidationCode.VALID) call.endorsedProposal()
  return { call, code: validationCode }
}
