// The limits on new config updates. Orderers apply them before they order an update, so they never decide whether a block is valid.

/** The bytes of an organization's group apart from revocation lists: enough for 100 RSA certificates and 64 listed nodes. */
export const MAX_ORGANIZATION_BYTES = 512 * 1024
/** The policies of an organization's group, which has four by default. */
export const MAX_ORGANIZATION_POLICIES = 32
/** The bytes of an organization's policies: enough to name about 60 certificates. */
export const MAX_ORGANIZATION_POLICY_BYTES = 64 * 1024
/** The rules and principals of an organization's policies, which every node evaluates for each new client. The defaults have 18. */
export const MAX_ORGANIZATION_POLICY_TERMS = 512
/** The bytes of revocation lists that an organization may have however small absoluteMaxBytes is: about 50 revocations. */
export const MIN_CRL_QUOTA_BYTES = 4096

/** The allowance for the submitter's and the orderer's headers in a config transaction. */
export const UPDATE_OVERHEAD_BYTES = 4096
/** The allowance for one organization's signature on an update, with its certificate, and for the framing of its group. */
export const SIGNATURE_ALLOWANCE_BYTES = 2048
/** The elements that a proposed configuration may have beyond the current ones: enough to admit 300 organizations at once. */
export const MAX_NEW_ELEMENTS = 5_000
/** The signers of an update that may be expensive to check. It lets the administrators of an expensive MSP change it. */
export const MAX_EXPENSIVE_SIGNERS = 4
/** What an update's envelope may hold apart from the values and policies that it changes: headers, names and signatures. */
export const MAX_UPDATE_FRAMING_BYTES = 64 * 1024
/** The further framing for each organization: enough for several signatures. */
export const MAX_UPDATE_FRAMING_BYTES_PER_ORGANIZATION = 8 * 1024
/** That framing grows for this many signatures, if they are longer than the default. */
export const SIGNATURES_PER_ORGANIZATION = 4
