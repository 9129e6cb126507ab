import { equalBytes } from '@heddle/api/internal/model/bytes'
import { encodeTransactionPayload } from '@heddle/api/internal/model/hot-encoder'
import { Header, Payload } from '@heddle/api/internal/model/messages/common'
import { SerializedIdentity } from '@heddle/api/internal/model/messages/identities'
import { ChaincodeAction, ChaincodeProposalPayload, Proposal } from '@heddle/api/internal/model/messages/proposal'
import { ProposalResponsePayload } from '@heddle/api/internal/model/messages/proposal-response'
import { ChaincodeActionPayload, Transaction } from '@heddle/api/internal/model/messages/transaction'
import { proposalHash, withoutTransient } from '@heddle/api/internal/model/proposal-hash'
import { decoded } from '@heddle/api/internal/model/protobuf/errors'
import type { PreparedTransaction, ProposalCall } from './connection.ts'
import { EndorseError } from './errors.ts'

/**
 * Returns the transaction whose payload a peer has prepared. A client that signed whatever the peer returns would lend it its key, for other
 * transactions and for config updates. So this assembles the transaction again, from the client's own proposal and the peer's endorsements,
 * and requires the same bytes. Validation checks the endorsers' signatures.
 *
 * @throws EndorseError ENDORSE_WRONG_TRANSACTION
 */
export function preparedTransaction({ proposalBytes, transactionId }: ProposalCall, payload: Uint8Array): PreparedTransaction {
  const prepared = decoded(() => matching(Proposal.decode(proposalBytes), payload))
  if (prepared !== undefined) return prepared
  const message = `the peer prepared a transaction that differs from proposal ${transactionId}`
  throw new EndorseError('ENDORSE_WRONG_TRANSACTION', message, { transactionId, details: [] })
}

/**
 * A chaincode cannot tell whether it is evaluated or submitted, so it marks a result that must not reach a block. Both the gateway and the
 * client check the mark, because the other one may be Fabric's.
 *
 * @throws EndorseError ENDORSE_REFUSED
 */
export function checkSubmittable(
  { transactionId }: ProposalCall,
  { response }: { readonly response?: { readonly message: string } | undefined },
  gateway?: { readonly node: string; readonly mspId: string },
): void {
  if (response?.message !== 'evaluate only') return
  const message =
    'this call may contain private data, which a block would show to every organization; evaluate the function instead, or declare `publishes: true` on it'
  const details = gateway === undefined ? [] : [{ node: gateway.node, mspId: gateway.mspId, message }]
  throw new EndorseError('ENDORSE_REFUSED', message, { transactionId, details })
}

function matching(proposal: Proposal, payload: Uint8Array): PreparedTransaction | undefined {
  const [first] = Transaction.decode(Payload.decode(payload).data).actions
  const action = first && ChaincodeActionPayload.decode(first.payload).action
  if (action === undefined) return undefined
  const { channelHeader, signatureHeader } = Header.decode(proposal.header)
  const own = { header: proposal.header, signatureHeader, input: ChaincodeProposalPayload.decode(proposal.payload).input }
  if (!equalBytes(payload, encodeTransactionPayload(own, action.proposalResponsePayload, action.endorsements))) return undefined
  const endorsed = ProposalResponsePayload.decode(action.proposalResponsePayload)
  const hash = proposalHash(channelHeader, signatureHeader, withoutTransient(proposal.payload))
  const { response } = ChaincodeAction.decode(endorsed.extension)
  if (!equalBytes(endorsed.proposalHash, hash) || response === undefined) return undefined
  return { payload, response, endorsers: action.endorsements.map(({ endorser }) => SerializedIdentity.decode(endorser).mspid) }
}
