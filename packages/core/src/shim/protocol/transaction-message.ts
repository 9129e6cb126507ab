import { ChaincodeInput, ChaincodeMessage, ChaincodeMessageType } from '../../model/index.ts'
import { varint } from '../../model/protobuf/varint.ts'
import type { Invocation } from '../../ports/chaincode.ts'

/** The protobuf tag of `ChaincodeMessage.proposal`: field 5, length-delimited. */
const PROPOSAL_TAG = 0x2a

/**
 * Encodes the message that starts a transaction in a chaincode. The client's signed proposal is appended as raw bytes,
 * because decoding and re-encoding it would cost more than everything else.
 */
export function transactionMessage({
  isInit,
  txId,
  channelId,
  args,
  decorations,
  signedProposal,
  timestamp,
}: Invocation): Uint8Array {
  const message = ChaincodeMessage.encode({
    type: isInit ? ChaincodeMessageType.INIT : ChaincodeMessageType.TRANSACTION,
    timestamp,
    payload: ChaincodeInput.encode({ args, decorations, isInit }),
    txid: txId,
    channelId,
  })
  return Buffer.concat([message, Uint8Array.of(PROPOSAL_TAG, ...varint(signedProposal.length)), signedProposal])
}
