/** Fabric's validation codes. A block's metadata stores one byte for each transaction. */
export const TxValidationCode = {
  VALID: 0,
  NIL_ENVELOPE: 1,
  BAD_PAYLOAD: 2,
  BAD_COMMON_HEADER: 3,
  BAD_CREATOR_SIGNATURE: 4,
  INVALID_ENDORSER_TRANSACTION: 5,
  INVALID_CONFIG_TRANSACTION: 6,
  UNSUPPORTED_TX_PAYLOAD: 7,
  BAD_PROPOSAL_TXID: 8,
  DUPLICATE_TXID: 9,
  ENDORSEMENT_POLICY_FAILURE: 10,
  MVCC_READ_CONFLICT: 11,
  PHANTOM_READ_CONFLICT: 12,
  UNKNOWN_TX_TYPE: 13,
  TARGET_CHAIN_NOT_FOUND: 14,
  MARSHAL_TX_ERROR: 15,
  NIL_TXACTION: 16,
  EXPIRED_CHAINCODE: 17,
  CHAINCODE_VERSION_CONFLICT: 18,
  BAD_HEADER_EXTENSION: 19,
  BAD_CHANNEL_HEADER: 20,
  BAD_RESPONSE_PAYLOAD: 21,
  BAD_RWSET: 22,
  ILLEGAL_WRITESET: 23,
  INVALID_WRITESET: 24,
  INVALID_CHAINCODE: 25,
  NOT_VALIDATED: 254,
  INVALID_OTHER_REASON: 255,
} as const

/** The name of a validation code, such as `MVCC_READ_CONFLICT`. */
export type TxValidationCodeName = keyof typeof TxValidationCode
export type TxValidationCode = (typeof TxValidationCode)[TxValidationCodeName]

const names = new Map<number, TxValidationCodeName>(
  (Object.entries(TxValidationCode) as [TxValidationCodeName, TxValidationCode][]).map(([name, code]) => [code, name]),
)

/** Returns the name of a code, or `UNKNOWN_n` for a number that Fabric does not define. */
export function validationCodeName(code: number): TxValidationCodeName | `UNKNOWN_${number}` {
  return names.get(code) ?? `UNKNOWN_${code}`
}

/** Whether a transaction is invalid because another one changed what it read, so that a new attempt can succeed. */
export function isConflict(code: number): boolean {
  return code === TxValidationCode.MVCC_READ_CONFLICT || code === TxValidationCode.PHANTOM_READ_CONFLICT
}
