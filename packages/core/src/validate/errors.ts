import { errorFamily, HeddleError } from '@heddle/api'

/**
 * Validation cannot continue because the node failed, not a transaction. Nothing was marked invalid, and the same block
 * can be validated again once the cause is fixed.
 */
export class ValidationHalted extends errorFamily('ValidationHalted', {
  VALIDATION_STATE_UNAVAILABLE: {
    duty: 'tell-operator',
    meaning:
      'The state database or the block store failed while a block was validated; nothing was marked invalid. Repair the node.',
  },
  VALIDATION_SIGNATURES_UNAVAILABLE: {
    duty: 'tell-operator',
    meaning:
      'The identity provider failed to verify signatures or to identify their signers; nothing was marked invalid. Repair the node.',
  },
  VALIDATION_DIFFERS_FROM_FABRIC: {
    duty: 'tell-operator',
    meaning:
      "On a channel that is shared with Fabric, a verdict depends on a protocol limit or a feature in which Heddle differs. The block was not committed. Use one of Fabric's peers.",
  },
  VALIDATION_PLUGIN_UNKNOWN: {
    duty: 'tell-operator',
    meaning: 'A chaincode definition names a validation plugin that this node does not have; only `vscc` is built in.',
  },
  VALIDATION_CAPABILITY_UNKNOWN: {
    duty: 'tell-operator',
    meaning:
      'The channel requires a capability that this node does not know. Configure the identity plugin that provides it, or upgrade the node; it then validates the block.',
  },
}) {}

const LIMITS_BY_CODE: Readonly<Record<string, string>> = {
  DECODE_TOO_LARGE: 'MAX_MESSAGE_BYTES',
  DECODE_TOO_DEEP: 'MAX_MESSAGE_DEPTH',
  DECODE_TOO_MANY: 'MAX_MESSAGE_ELEMENTS or MAX_RWSET_NAMES',
  POLICY_TOO_COMPLEX: 'MAX_POLICY_RULES or MAX_POLICY_PRINCIPALS',
}

/** Returns the name of the protocol limit that caused an error, if one did. */
export function limitBehind(error: unknown): string | undefined {
  if (!(error instanceof HeddleError)) return undefined
  return LIMITS_BY_CODE[error.code] ?? (error.data.protocolLimit as string | undefined) ?? limitBehind(error.cause)
}
