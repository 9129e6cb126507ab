import { errorFamily } from '@heddle/api'

/** A committed transaction cannot be run again. */
export class ReplayError extends errorFamily('ReplayError', {
  REPLAY_UNKNOWN_TRANSACTION: {
    duty: 'fix-input',
    meaning:
      'The ledger has no transaction with this ID, or its block was pruned. A call that was not endorsed is never on the ledger.',
  },
  REPLAY_NOT_A_CALL: { duty: 'fix-input', meaning: "The transaction is not a well-formed call of an application's chaincode." },
  REPLAY_NO_CODE: {
    duty: 'fix-input',
    meaning: "The code of the transaction's chaincode is not available. Pass it to the replay.",
  },
  REPLAY_DATA_MISSING: {
    duty: 'fix-input',
    meaning: 'A replayed chaincode asked for something that the ledger does not have. The `gaps` of the result list it.',
  },
}) {}
