// The limits on certificate work, in the estimated milliseconds of `check-cost.ts`. They apply to requests and to new config updates,
// so they never decide whether a block is valid.

/**
 * The work of finding the issuer of one certificate, to which a config update may raise an MSP. It allows eight CAs with one subject,
 * or four with P-384 keys, or two with P-521 keys.
 */
export const MAX_ISSUER_SEARCH_MS = 4
/** The work of loading an MSP, to which a config update may raise it. Every node does this work on its event loop. */
export const MAX_MSP_LOAD_MS = 100
/** The work of checking one identity that a request brings: parsing its certificate, finding its issuer, and verifying one signature. */
export const MAX_IDENTITY_CHECK_MS = 10
/** The work of loading and verifying the certificates that the remote side sends in a TLS handshake, which OpenSSL does on the event loop. */
export const MAX_TLS_CHAIN_MS = 25
/** The work for five certificates with P-256 keys, or three with P-384 keys. */
export const ORDINARY_TLS_CHAIN_MS = 4
/** The share of an overloaded node's time that costlier chains get. A crafted one takes up to three times its estimate. */
export const COSTLY_TLS_CHAIN_SHARE = 0.05
/** Work that takes less than this is done at once, because handing it to another thread would save little. */
export const MAX_INLINE_MS = 0.5
/** The new identities of one MSP for which requests may wait. Anyone can forge them, so the queue needs a bound. */
export const MAX_WAITING_IDENTITIES = 1_000
