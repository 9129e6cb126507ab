// What a receipt says. Nothing here checks a signature, but all of it is covered by those of the endorsers.

import { equalBytes } from '@heddle/api/internal/model/bytes'
import { utf8Text } from '@heddle/api/internal/model/utf8'
import { EnvelopeView } from '@heddle/api/ledger'
import {
  ChaincodeHeaderExtension,
  ChaincodeInvocationSpec,
  ChaincodeProposalPayload,
  ChannelHeader,
  Envelope,
  encodeTransactionPayload,
  Header,
  HeaderType,
  ProcessedTransaction,
  proposalHash,
  SignatureHeader,
} from '@heddle/api/model'
import { encodeReceipt, ReceiptFile } from '@heddle/client/internal/protocol/receipt'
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
  | 'not-a-read'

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

  /** The function's name and its arguments. */
  get args(): readonly Uint8Array[] {
    return ChaincodeInvocationSpec.decode(this.input).chaincodeSpec?.input?.args ?? []
  }
}

/**
 * Returns the call in a receipt, if its endorsers' statement is about exactly that call.
 *
 * The proposal's hash covers its three parts without their lengths. So a client could have a proposal with surplus fields endorsed, and later
 * move them into a neighboring part, where they name another channel or chaincode. This therefore encodes everything again from the
 * decoded fields, and requires the same bytes.
 *
 * @throws VerifyError, DecodeError
 */
export function readReceipt(receipt: Uint8Array): EndorsedCall {
  const call = new EndorsedCall(ReceiptFile.decode(receipt).payload)
  const { view, action, input } = call
  const channelHeader = ChannelHeader.encode(view.channelHeader)
  const signatureHeader = SignatureHeader.encode({ creator: view.creator, nonce: view.nonce })
  const proposal = { header: Header.encode({ channelHeader, signatureHeader }), signatureHeader, input }
  if (
    !equalBytes(receipt, encodeReceipt(encodeTransactionPayload(proposal, action.proposalResponsePayload, action.endorsements)))
  )
    throw refused('malformed', 'it is not in the format of this release, or has bytes that nobody has signed')
  const hash = proposalHash(channelHeader, signatureHeader, ChaincodeProposalPayload.encode({ input }))
  if (!equalBytes(hash, action.proposalHash)) throw refused('altered', 'its endorsers have signed the result of another call')
  return call
}

/**
 * Returns the transaction in a receipt that is an answer of `qscc/GetTransactionByID`, and undefined for any other receipt.
 *
 * @throws VerifyError, DecodeError
 */
export function recordedIn(query: EndorsedCall): { readonly call: EndorsedCall; readonly code: number } | undefined {
  const [name, channel, id] = query.args.slice(0, 3).map(utf8Text)
  if (query.chaincode !== 'qscc' || name !== 'GetTransactionByID') return undefined
  // qscc reads the channel in its argument, not the one on which it is called.
  if (channel !== query.view.channelId) throw refused('channel', `it is about the channel ${channel}`)
  const { transactionEnvelope, validationCode } = ProcessedTransaction.decode(query.action.chaincodeAction.response!.payload)
  const call = new EndorsedCall(transactionEnvelope?.payload ?? new Uint8Array(0))
  if (call.view.txId !== id) throw refused('malformed', 'it has another transaction than the one that was asked for')
  return { call, code: validationCode }
}
