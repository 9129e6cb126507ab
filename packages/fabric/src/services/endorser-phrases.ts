// The phrases with which a Fabric peer reports a failed proposal (core/endorser and core/chaincode). Clients match on them.
import type { ProposalFacts } from './proposal-facts.ts'

/** The error of one endorser, which may have come from another process. */
interface Failure {
  readonly code?: string | undefined
  readonly message: string
}

/** Returns whether the peer rejected the proposal itself, before it ran any chaincode. */
export function isRejection({ code = '' }: Failure): boolean {
  return REJECTIONS.has(code)
}

/** Returns whether the peer accepted the proposal, but could not run the chaincode or distribute its private data. */
export function isSimulationFailure({ code = '' }: Failure): boolean {
  return /^(CHAINCODE|PRIVATE_DATA|TRANSIENT_STORE)_|^(LEDGER_BLOCK_PRUNED|ENDORSER_FUTURE_BLOCK|ENDORSER_PAST_UNSUPPORTED)$/.test(
    code,
  )
}

/** Returns whether the peer had no capacity for the proposal, or has not kept up with the blocks. */
export function isOverload({ code = '' }: Failure): boolean {
  return /_(OVERLOADED|BUSY)$|^(STATE_TOO_MANY_SNAPSHOTS|TRANSIENT_STORE_FULL|PRIVATE_DATA_PEER_BEHIND|NODE_CATCHING_UP)$/.test(
    code,
  )
}

/** Returns whether the peer does not run the chaincode. Fabric's gateway learns that from discovery, and never calls such a peer. */
export function lacksChaincode({ code = '' }: Failure): boolean {
  return ['CHAINCODE_NOT_DEFINED', 'CHAINCODE_NOT_APPROVED', 'CHAINCODE_NOT_INSTALLED'].includes(code)
}

/** Returns Fabric's phrase for a failure, followed by Heddle's explanation. */
export function fabricMessage(failure: Failure, proposal: ProposalFacts): string {
  const { code = '', message } = failure
  const phrase = REJECTIONS.get(code) ?? FAILURES.get(code)
  if (phrase !== undefined) return `${phrase(proposal, failure)}: ${message}`
  // The message for a missing chaincode is already Fabric's.
  return isSimulationFailure(failure) && !lacksChaincode(failure) ? `error in simulation: ${message}` : message
}

type Phrase = (proposal: ProposalFacts, failure: Failure) => string

/** The start of the message for a proposal that is malformed or has an invalid creator. */
export const INVALID_PROPOSAL = 'error validating proposal'

const unknownCreator: Phrase = ({ channel }) =>
  `${INVALID_PROPOSAL}: access denied: channel [${channel}] creator org unknown, creator is malformed`
const invalidCreator: Phrase = ({ channel, creator }) =>
  `${INVALID_PROPOSAL}: access denied: channel [${channel}] creator org [${creator?.mspId}]`

const REJECTIONS = new Map<string, Phrase>([
  ['ENDORSER_BAD_PROPOSAL', () => INVALID_PROPOSAL],
  ['ENDORSER_PROPOSAL_TOO_LARGE', () => INVALID_PROPOSAL],
  ['ENDORSER_BAD_SIGNATURE', invalidCreator],
  ['ENDORSER_IDENTITY_EXPIRED', invalidCreator],
  // Fabric checks the issuer when it decodes an identity, and revocation only afterward.
  [
    'ENDORSER_IDENTITY_REFUSED',
    (proposal, failure) => (/has revoked/.test(failure.message) ? invalidCreator : unknownCreator)(proposal, failure),
  ],
  [
    'ENDORSER_DUPLICATE_TRANSACTION',
    ({ transactionId, creator }) =>
      `duplicate transaction found [${transactionId}]. Creator [${Buffer.from(creator?.bytes ?? []).toString('hex')}]`,
  ],
  ['ENDORSER_BAD_TIMESTAMP', () => 'request unauthorized due to incorrect timestamp'],
  ['ENDORSER_ACCESS_DENIED', () => 'failed evaluating policy on signed data during check policy'],
])

const notExecuted =
  (reason: string): Phrase =>
  ({ transactionId }) =>
    `error in simulation: failed to execute transaction ${transactionId}: ${reason}`

const FAILURES = new Map<string, Phrase>([
  ['CHAINCODE_TIMEOUT', notExecuted('error sending: timeout expired while executing transaction')],
  ['CHAINCODE_CRASHED', notExecuted('error sending: chaincode stream terminated')],
  ['CHAINCODE_LOAD_FAILED', notExecuted('could not launch chaincode')],
  ['CHAINCODE_UNREACHABLE', notExecuted('could not launch chaincode')],
  ['ENDORSERS_DISAGREE', () => 'ProposalResponsePayloads do not match'],
])
