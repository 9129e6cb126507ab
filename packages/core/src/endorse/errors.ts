import { errorFamily } from '@heddle/api/internal/model/errors'

/** The reason why an endorser rejected a proposal or its result. Failures of the chaincode are ChaincodeErrors. */
export class EndorserError extends errorFamily('EndorserError', {
  ENDORSER_BAD_PROPOSAL: {
    duty: 'fix-input',
    meaning: 'The proposal is malformed or inconsistent; `data.reason` has the details.',
  },
  ENDORSER_PROPOSAL_TOO_LARGE: { duty: 'fix-input', meaning: 'The proposal exceeds the size limit.' },
  ENDORSER_RESULT_TOO_COSTLY: {
    duty: 'fix-input',
    meaning:
      'Orderers would refuse the transaction for its cost. `data` has `cost`, `maximum` and `largestPart`. Split the work into smaller transactions.',
  },
  ENDORSER_BAD_KEY_POLICY: {
    duty: 'fix-input',
    meaning:
      "The transaction gives a key an endorsement policy that is malformed, too large, or that peers of the channel's organizations cannot satisfy. Nobody could change the key again.",
  },
  ENDORSER_REFUSED_FOR_FABRIC: {
    duty: 'fix-input',
    meaning:
      'The channel is shared with Fabric, and the peer only follows it, the results exceed a protocol limit that Fabric lacks, or a called contract emits events, which Fabric does not deliver.',
  },
  ENDORSER_UNKNOWN_CHANNEL: { duty: 'fix-input', meaning: 'This peer has not joined the channel that the proposal names.' },
  ENDORSER_IDENTITY_REFUSED: { duty: 'fix-input', meaning: 'The creator of the proposal is not a valid member of the channel.' },
  ENDORSER_IDENTITY_EXPIRED: {
    duty: 'fix-input',
    meaning: "The certificate of the proposal's creator has expired; enroll again.",
  },
  ENDORSER_BAD_SIGNATURE: { duty: 'fix-input', meaning: 'The signature of the proposal does not match its creator.' },
  ENDORSER_BAD_TIMESTAMP: {
    duty: 'fix-input',
    meaning:
      "The proposal's timestamp is missing, or further from the peer's clock than `limits.proposalTimeWindow`. Check both clocks, and create a new proposal.",
  },
  ENDORSER_ACCESS_DENIED: {
    duty: 'fix-input',
    meaning: 'The creator of the proposal does not satisfy the policy of the resource.',
  },
  ENDORSER_DUPLICATE_TRANSACTION: {
    duty: 'fix-input',
    meaning: 'The transaction is already in the ledger; create a new proposal.',
  },
  ENDORSER_FUTURE_BLOCK: {
    duty: 'fix-input',
    meaning:
      'A function was to be evaluated as of a block that the peer has not committed. `data.height` is its number of blocks.',
  },
  ENDORSER_PAST_UNSUPPORTED: {
    duty: 'fix-input',
    meaning:
      'A function that was evaluated as of a block used something of which peers keep no past, such as private data, a rich query or another channel.',
  },
  ENDORSER_OVERLOADED: {
    duty: 'retry',
    meaning:
      "The caller has used its share of the peer's concurrent proposals, simulations or memory; retry later or on another peer.",
  },
  ENDORSER_STOPPED: { duty: 'retry', meaning: 'The peer is stopping; retry on another peer.' },
}) {}
