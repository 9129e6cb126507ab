// Signed messages that more than one protocol carries.
import { proposalMaker, type SignedProposal, transaction } from '../../../bench/gateway/transaction-bytes.ts'
import { CHAINCODE, CHANNEL, type Key, MIB, padding } from './attack.ts'

/** These are just below the default limits, so that the rest of the message fits. */
export const MAX_ENVELOPE_BYTES = 9.9 * MIB
export const MAX_RESPONSE_BYTES = 47 * MIB

/** The size of the largest value in the ledger. */
export const STORED_BYTES = 4 * MIB

function propose(key: Key, name: string, argument: Uint8Array): SignedProposal {
  return proposalMaker(CHANNEL, CHAINCODE, key.client)(Buffer.from(name), argument)
}

/** Returns a proposal of about this size, whose response is small. */
export const paddedProposal = (key: Key, bytes: number): SignedProposal => propose(key, 'ignore', padding(bytes))

/** Returns a small proposal whose response has this size. */
export const fillProposal = (key: Key, bytes: number): SignedProposal => propose(key, 'fill', Buffer.from(`${bytes}`))

/** Returns a small proposal that reads a large value and returns it. */
export const readProposal = (key: Key): SignedProposal => propose(key, 'get', Buffer.from(`${STORED_BYTES}`))

/** Returns a small proposal that reads the versions of a large value. */
export const historyProposal = (key: Key): SignedProposal => propose(key, 'history', Buffer.from(`${STORED_BYTES}`))

/** Returns a small proposal that writes this much private data. */
export const hideProposal = (key: Key, bytes: number): SignedProposal => propose(key, 'hide', Buffer.from(`${bytes}`))

/** Returns a proposal with this many arguments of one byte. */
export const wordyProposal = (key: Key, count: number): SignedProposal =>
  proposalMaker(CHANNEL, CHAINCODE, key.client)(Buffer.from('ignore'), ...Array(count).fill(padding(1)))

/** Returns a transaction that orderers accept. Peers find it invalid, because its endorsement is empty. */
export function envelope(key: Key, bytes: number): { readonly txId: string; readonly bytes: Buffer } {
  const proposal = paddedProposal(key, bytes)
  const endorsed = { status: 200, message: '', payload: padding(0), endorsement: padding(0) }
  return { txId: proposal.txId, bytes: transaction(proposal, [endorsed], key.client.key) }
}
