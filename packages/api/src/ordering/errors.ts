import { errorFamily } from '../model/errors.ts'

/** Ordering errors, as reported to submitters, block readers and operators. */
export class OrderError extends errorFamily('OrderError', {
  ORDER_EMPTY_ENVELOPE: { duty: 'fix-input', meaning: 'The envelope is empty. Send the bytes of a signed envelope.' },
  ORDER_MALFORMED_ENVELOPE: {
    duty: 'fix-input',
    meaning: 'The envelope, its payload or its headers cannot be parsed, or the outer envelope is not canonically encoded.',
  },
  ORDER_WRONG_CHANNEL: {
    duty: 'fix-input',
    meaning: 'The envelope is for a different channel. Send it to an orderer of that channel.',
  },
  ORDER_UNSUPPORTED_TYPE: {
    duty: 'fix-input',
    meaning: 'Envelopes of this type cannot be ordered. To change the configuration, send a CONFIG_UPDATE envelope.',
  },
  ORDER_FOREIGN_TRANSACTION_ID: {
    duty: 'fix-input',
    meaning:
      'The transaction ID is not the hash of the nonce and the sender, so it may belong to a transaction of another client.',
  },
  ORDER_DUPLICATE_TRANSACTION: {
    duty: 'fix-input',
    meaning:
      'The chain has a different transaction with this ID, so peers would reject this one. Query its commit status, or create a new proposal.',
  },
  ORDER_TOO_LARGE: {
    duty: 'fix-input',
    meaning:
      "The payload and signature exceed the channel's AbsoluteMaxBytes, or the transaction's cost exceeds the maximum. In that case `data` has `cost`, `maximum` and `largestPart`. Split the work into smaller transactions.",
  },
  ORDER_IDENTITY_EXPIRED: { duty: 'fix-input', meaning: "The sender's certificate has expired. Enroll again." },
  ORDER_DEADLINE_PASSED: {
    duty: 'fix-input',
    meaning:
      'The transaction arrived after the deadline that its chaincode set, which is `data.deadline`. Sending it again does not help. Create a new proposal; if an earlier submission had an unknown outcome, query the commit status first.',
  },
  ORDER_EXCEEDS_PROTOCOL_LIMIT: {
    duty: 'fix-input',
    meaning:
      'The channel is shared with Fabric, and the transaction exceeds a protocol limit that only Heddle has. `data.limit` names it.',
  },
  ORDER_FORBIDDEN: {
    duty: 'fix-input',
    meaning: 'The signature is invalid, or the sender is not a channel member or does not satisfy the required policy.',
  },
  ORDER_MAINTENANCE: {
    duty: 'retry',
    meaning: 'The channel is in maintenance mode and does not accept normal transactions. Retry later.',
  },
  ORDER_CONFIG_REFUSED: {
    duty: 'fix-input',
    meaning:
      'The config update cannot be applied to the current configuration, or makes an unsupported change. Recompute it and collect enough signatures.',
  },
  ORDERER_OVERLOADED: {
    duty: 'retry',
    meaning: 'This orderer has more envelopes than it can order in time, and did not take this one. Retry after a pause.',
  },
  ORDER_UNAVAILABLE: {
    duty: 'retry',
    meaning: 'This orderer is unavailable, and the envelope was not ordered. Use another orderer.',
  },
  ORDER_ABORTED: { duty: 'retry', meaning: 'The caller aborted before the envelope reached consensus. It was not ordered.' },
  ORDER_OUTCOME_UNKNOWN: {
    duty: 'ask-status',
    meaning:
      'The envelope may or may not have been ordered. Resend the same bytes or query the commit status; do not endorse again.',
  },
  ORDER_HALTED: {
    duty: 'tell-operator',
    meaning: 'Ordering of the channel has halted on this node. The cause gives the reason.',
  },
  ORDER_CHAIN_DIVERGED: {
    duty: 'tell-operator',
    meaning:
      'The orderers have signed different blocks with the number `data.block`, and this one has another chain than other nodes. It serves none of its blocks. Choose a chain. The status of the channel has the command that sets the blocks of the other aside.',
  },
  ORDER_HANDED_OVER: {
    duty: 'retry',
    meaning:
      'The channel has migrated to another ordering plugin, and the previous one may not extend the chain. Send the envelope again.',
  },
  ORDER_DECISION_GAP: {
    duty: 'tell-operator',
    meaning: 'Consensus decided a block that does not follow the last one. The ordering plugin must catch up first.',
  },
  ORDER_BAD_DECISION: {
    duty: 'tell-operator',
    meaning:
      'Consensus proposed or decided an invalid batch: it is empty or too large, its config envelope does not apply, or it lacks a quorum of signatures.',
  },
  ORDER_PROTOCOL_VIOLATION: {
    duty: 'tell-operator',
    meaning:
      'The ordering plugin has broken the rule in `data.rule`, and the channel halted on this node before a block was signed. Report it to the author of the plugin.',
  },
  ORDER_MEMBER_EXCLUDED: {
    duty: 'tell-operator',
    meaning:
      'The other orderers have recovered the channel without this one. Restart it to follow the chain; if its chain differs, empty its folder first.',
  },
  ORDER_STATE_CORRUPT: {
    duty: 'tell-operator',
    meaning:
      'The file with the state of the ordering protocol is damaged. Restore the orderer from a backup, or start it with an empty folder.',
  },
  ORDER_CONFLICTING_DECISION: {
    duty: 'tell-operator',
    meaning:
      'Consensus decided a block that differs from the stored block with that number. Either the ordering plugin is faulty or too many consenters are. Stop the channel and compare the chains of its nodes.',
  },
  ORDER_BLOCK_REFUSED: {
    duty: 'retry',
    meaning:
      'A block from another orderer has an invalid number, previous hash, signature or configuration. Fetch it from a different orderer.',
  },
  ORDER_JOIN_BLOCK_REFUSED: {
    duty: 'fix-input',
    meaning:
      "The join block differs from the block that the channel's other orderers have at that number. Fetch the config block from one of them and join with it.",
  },
  ORDER_CATCH_UP_FAILED: {
    duty: 'retry',
    meaning: 'No orderer could provide the missing blocks. Retry when other orderers are up.',
  },
  ORDER_BLOCK_NOT_FOUND: { duty: 'fix-input', meaning: 'The requested blocks are not in the chain.' },
  ORDER_CHAIN_EMPTY: {
    duty: 'tell-operator',
    meaning: "The channel's block store has no genesis block. Join the channel first.",
  },
}) {}

/** Errors of an ordered log. The `append` and `read` methods of a log adapter must throw only these. */
export class LogError extends errorFamily('LogError', {
  LOG_UNAVAILABLE: { duty: 'retry', meaning: 'The log is unreachable, and nothing was appended. Retry.' },
  LOG_NOT_READY: {
    duty: 'retry',
    meaning:
      'The log may have lost its last records, and rejects appends until this has been checked against other nodes. Nothing was appended. Another orderer may accept the envelope immediately.',
  },
  LOG_OUTCOME_UNKNOWN: { duty: 'ask-status', meaning: 'The records may have been appended. Appending them again is harmless.' },
  LOG_TRUNCATED: {
    duty: 'tell-operator',
    meaning:
      'The log no longer has the records that follow the last block, and no other node provided the corresponding blocks. Give the log unlimited retention, and restart this orderer while one with more blocks is running. To replace a lost log, see the documentation of the ordering plugin.',
  },
  LOG_CHAIN_DIFFERS: {
    duty: 'tell-operator',
    meaning:
      'Other orderers have built different blocks from the same log, which has lost, changed or reordered records. Compare the chains with those of the peers, and replace the data folder of each orderer that differs from them.',
  },
  LOG_FAILED: {
    duty: 'tell-operator',
    meaning:
      'The log has failed permanently, for example because of a disk error. Records that were being appended may or may not be in it.',
  },
  LOG_CORRUPT: { duty: 'tell-operator', meaning: 'The log contains a record that no orderer of this channel wrote.' },
  LOG_RECORD_TOO_LARGE: {
    duty: 'fix-input',
    meaning: 'A record exceeds the size limit of the log. Raise that limit above AbsoluteMaxBytes.',
  },
}) {}
