// The fixed limits and timeouts of the CA service and its client. Configurable limits are in options.ts.

/** Per request. */
export const MAX_ATTRIBUTES = 100
export const MAX_NAME_LENGTH = 256
export const MAX_VALUE_LENGTH = 4096
/** The elements of a list of roles or attribute names, each of which is compared with each of the registrar's. */
export const MAX_LIST_ELEMENTS = 256
/** A CSR has a key and a signature. The longest signature of an identity plugin takes 44 KiB in PEM. */
export const MAX_CSR_LENGTH = 48 * 1024
export const MAX_HOSTS = 50
/** A longer enrollment ID would not fit in a certificate's common name. */
export const MAX_ID_LENGTH = 64
/** The limit for all attributes of one identity. */
export const MAX_ATTRIBUTE_BYTES = 32 * 1024
/** A longer secret never matches. */
export const MAX_SECRET_LENGTH = 256
/** The certificate in a token, which is parsed before anyone is authenticated. It usually takes one or two kilobytes. */
export const MAX_TOKEN_CERTIFICATE_LENGTH = 16 * 1024
/** The headers hold a token: such a certificate, and the longest signature of an identity plugin in base64. */
export const MAX_HEADER_BYTES = 64 * 1024
/** The memory for the requests that are arriving, waiting or running. It holds 500 of the default maximum size. */
export const MAX_PENDING_BYTES = 64 * 1024 * 1024
/** How often the listener's certificate is checked for renewal. */
export const CERTIFICATE_CHECK_INTERVAL_MS = 3600 * 1000
/** A journal with more obsolete data than this is compacted at startup. */
export const COMPACTION_THRESHOLD_BYTES = 4 * 1024 * 1024
/** The number of changes per frame during compaction. */
export const COMPACTION_BATCH_SIZE = 500
export const CLIENT_MAX_RESPONSE_BYTES = 256 * 1024
export const CLIENT_TIMEOUT_MS = 30_000
