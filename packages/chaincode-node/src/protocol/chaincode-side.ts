import type { ChaincodeResponse, Invocation, LedgerAccess } from '@heddle/api/chaincode-runtime'
import {
  ChaincodeID,
  ChaincodeInput,
  ChaincodeMessage,
  ChaincodeProposalPayload,
  Header,
  Proposal,
  Response,
  SignatureHeader,
  SignedProposal,
  ChaincodeMessageType as Type,
} from '@heddle/api/model'
import { thrownResponse } from '../shim/response.ts'
import { ProtocolLedger } from './protocol-ledger.ts'
import { TRACE_REQUEST } from './transaction-message.ts'

/**
 * The chaincode's side of Fabric's protocol. It registers, runs the peer's transactions, and echoes KEEPALIVE.
 *
 * @param id the name under which the peer expects the chaincode
 * @param send delivers an encoded message to the peer
 * @returns the function that handles an encoded message from the peer
 */
export function serveChaincode(
  id: string,
  invoke: (invocation: Invocation, ledger: LedgerAccess) => Promise<ChaincodeResponse>,
  send: (message: Uint8Array) => void,
): (message: Uint8Array) => void {
  const running = new Map<string, ProtocolLedger>()
  const run = async (key: string, message: ChaincodeMessage): Promise<void> => {
    const { txid, channelId } = message
    const ledger = new ProtocolLedger((type, payload) => send(ChaincodeMessage.encode({ type, payload, txid, channelId })))
    running.set(key, ledger)
    let payload: Uint8Array
    try {
      payload = Response.encode(await invoke(invocationOf(id, message), ledger))
    } catch (error) {
      payload = Response.encode(thrownResponse(error))
    }
    await ledger.end()
    running.delete(key)
    send(ChaincodeMessage.encode({ type: Type.COMPLETED, payload, txid, channelId, chaincodeEvent: ledger.event }))
  }
  send(ChaincodeMessage.encode({ type: Type.REGISTER, payload: ChaincodeID.encode({ name: id }) }))
  return (bytes) => {
    const message = ChaincodeMessage.decode(bytes)
    const key = `${message.channelId}\u0000${message.txid}`
    if (message.type === Type.TRANSACTION || message.type === Type.INIT) void run(key, message)
    else if (message.type === Type.RESPONSE || message.type === Type.ERROR) running.get(key)?.receive(message)
    else if (message.type === Type.KEEPALIVE) send(bytes)
  }
}

function invocationOf(
  chaincode: string,
  { type, txid, channelId, timestamp, payload, proposal, chaincodeEvent }: ChaincodeMessage,
): Invocation {
  const { args, decorations } = ChaincodeInput.decode(payload)
  const signed = Proposal.decode(proposal!.proposalBytes)
  const { creator, nonce } = SignatureHeader.decode(Header.decode(signed.header).signatureHeader)
  return {
    channelId,
    txId: txid,
    chaincode,
    args,
    isInit: type === Type.INIT,
    isTraced: chaincodeEvent?.eventName === TRACE_REQUEST,
    creator,
    nonce,
    transient: ChaincodeProposalPayload.decode(signed.payload).transientMap,
    timestamp: { seconds: Number(timestamp?.seconds ?? 0), nanos: timestamp?.nanos ?? 0 },
    signedProposal: SignedProposal.encode(proposal!),
    decorations,
  }
}
