import type { Invocation } from '@heddle/api/chaincode-runtime'
import { varint } from '@heddle/api/internal/model/protobuf/varint'
import { ChaincodeInput, ChaincodeMessage, ChaincodeMessageType } from '@heddle/api/model'

/** The protobuf tag of `ChaincodeMessage.proposal`: field 5, length-delimited. */
const PROPOSAL_TAG = 0x2a

/** The event with which a peer asks for a trace. Fabric's shims ignore an event in this message. */
export const TRACE_REQUEST = 'heddle.trace'

/**
 * Encodes the message that starts a transaction in a chaincode. The client's signed proposal is appended as raw bytes,
 * because decoding and re-encoding it would cost more than everything else.
 */
export function transactionMessage({
  isInit,
  isTraced,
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
    chaincodeEvent: isTraced ? { eventName: TRACE_REQUEST } : undefined,
  })
  return Buffer.concat([message, Uint8Array.of(PROPOSAL_TAG, ...varint(signedProposal.length)), signedProposal])
}
