// The limits that decide whether a transaction is valid. Every node of a channel must apply the same values: peers with different values
// would disagree about the same block, and their states would diverge. Cache sizes and timeouts do not belong here.
// `npm run docs:reference` generates docs/reference/protocol-limits.md from the headings, comments and values below.

// # Decoding

/** The size of a protobuf message. Fabric's peers and orderers accept gRPC messages of up to 100 MiB. */
export const MAX_MESSAGE_BYTES = 100 * 1024 * 1024
/** The nesting of embedded messages. Go allows 10,000, which would overflow a JavaScript stack; Fabric's config tree needs about 10. */
export const MAX_MESSAGE_DEPTH = 200
/** The elements of all repeated and map fields of a message. A read-write set with more for one chaincode is `BAD_RWSET`. */
export const MAX_MESSAGE_ELEMENTS = 1_000_000
/** The nesting of protobuf groups in unknown fields, as in Go. */
export const MAX_PROTOBUF_GROUP_DEPTH = 10_000

// # Read-write sets

/**
 * The namespaces and collections that a read-write set may name; more are `BAD_RWSET`. An empty one takes two bytes on the wire and a hundred
 * times that in memory, while block queues count only bytes.
 */
export const MAX_RWSET_NAMES = 10_000
/** The names that a read-write set of any size may have. A larger set may have one more for each `RWSET_BYTES_PER_NAME`. */
export const BASE_RWSET_NAMES = 100
/** The size of read-write set that allows one more name. A name that comes from a simulation brings at least 40 bytes. */
export const RWSET_BYTES_PER_NAME = 16
/**
 * The length of a namespace or collection name, twice what a definition allows; a longer one is `BAD_RWSET`. A name is sent once, but is held
 * in memory once for each collection and key under it.
 */
export const MAX_RWSET_NAME_CHARS = 512
/**
 * The size of the hash of a private key or value, twice that of SHA-256; a longer one is `BAD_RWSET`. Every organization can write to its
 * implicit collection without the others.
 */
export const MAX_PRIVATE_HASH_BYTES = 64
/**
 * The entries in the metadata of one key; more are `BAD_RWSET`. They are decoded for every transaction that writes the key, endorsed or not.
 * Fabric's shims set one.
 */
export const MAX_METADATA_ENTRIES = 100

// # Endorsements

/**
 * The endorsements of a transaction that are verified; later ones count as invalid. Each can carry a different certificate, whose key is
 * costly to load.
 */
export const MAX_ENDORSEMENTS = 1_000
/**
 * The total size of the messages that a transaction's endorsements sign, enough for 100 endorsements of the largest transaction. Later
 * endorsements count as invalid. Fabric has no such limit and would spend minutes on such a transaction.
 */
export const MAX_ENDORSED_BYTES = 1024 * 1024 * 1024
/**
 * The total size of the distinct key-level policies that a transaction must satisfy, multiplied by its endorsers. Beyond it the transaction is
 * an `ENDORSEMENT_POLICY_FAILURE`. Otherwise a client that has written a thousand large policies could stall every peer for minutes with each
 * kilobyte it sends.
 */
export const MAX_KEY_POLICY_EVALUATION_BYTES = 200_000_000
/**
 * The number of written keys above which a transaction's first write is checked before its other keys are loaded. It sets the order in which
 * `MAX_BLOCK_METADATA_BYTES` is used up.
 */
export const MAX_PRELOADED_WRITES = 100
/** The size up to which a key's metadata is always loaded, enough for a policy that names a few dozen organizations. */
export const SMALL_METADATA_BYTES = 1024
/**
 * The total size of larger key metadata that is loaded for one block. A write to a key whose metadata no longer fits is an
 * `ENDORSEMENT_POLICY_FAILURE`. Metadata is loaded before endorsements are checked, so any member can name such keys.
 */
export const MAX_BLOCK_METADATA_BYTES = 256 * 1024 * 1024
/**
 * The total size of the values that a block rewrites unchanged, as it does when only the metadata of a key is written. A transaction that
 * exceeds it alone is `INVALID_WRITESET`; one that exceeds what earlier transactions left is an `MVCC_READ_CONFLICT`.
 */
export const MAX_BLOCK_RETAINED_VALUE_BYTES = 512 * 1024 * 1024

// # Range queries

/**
 * The results that a chaincode receives at a time, as from Fabric's peer. Fetched results count as read, so endorsers produce equal read
 * sets only if they fetch in equal steps.
 */
export const QUERY_BATCH_RESULTS = 100
/** The reads of a range that are recorded individually, as in Fabric. A longer range is recorded as a Merkle summary of this degree. */
export const RANGE_MERKLE_DEGREE = 50
/** The degree of a recorded Merkle summary; a higher one is a `PHANTOM_READ_CONFLICT`. The reads of one hash are held in memory together. */
export const MAX_RANGE_MERKLE_DEGREE = 100_000
/**
 * The keys that validation may scan for the range queries of one transaction; more are a `PHANTOM_READ_CONFLICT`. A summary of a few bytes can
 * stand for any number of keys. Honest endorsers stay below the limit: they read about 200,000 keys a second from LevelDB, and 100,000 distinct
 * queries fill a transaction of 10 MB.
 */
export const MAX_TRANSACTION_RANGE_KEYS = 5_000_000
/** The keys that validation may scan for all range queries of one block. */
export const MAX_BLOCK_RANGE_KEYS = 4 * MAX_TRANSACTION_RANGE_KEYS
/** The number of keys that each range query is charged for itself. */
export const RANGE_QUERY_COST_KEYS = 50
/** The size of a scanned value that is charged as one more key, because a store reads the values too. */
export const RANGE_VALUE_BYTES_PER_KEY = 1024

// # Policies

/**
 * The principals that a signature policy may list. An organization writes its own policies, every node evaluates them for every transaction,
 * and each evaluated identity takes one byte for each principal.
 */
export const MAX_POLICY_PRINCIPALS = 10_000
/** The rules of a signature policy. */
export const MAX_POLICY_RULES = 20_000
/**
 * The rules of a signature policy multiplied by the identities that it considers; later identities are ignored. A policy of up to 2,000 rules
 * considers 1,000 endorsers, and the largest policy the first 100.
 */
export const MAX_POLICY_CHECKS = 2_000_000
/** The nesting of a combined principal; no identity satisfies a deeper one. Fabric has no limit. */
export const MAX_COMBINED_PRINCIPAL_DEPTH = 16
/** The principals in a combined principal; no identity satisfies a larger one. Fabric has no limit. */
export const MAX_COMBINED_PRINCIPALS = 1024
/**
 * The identities of a signature set that are considered, in addition to `MAX_SIGNERS_PER_MSP` for each MSP of the channel. Otherwise a CA could
 * send thousands of signers, each of which costs a certificate check and a hash of the signed data.
 */
export const BASE_SIGNERS = 100
/** The further identities of a signature set that are considered for each MSP of the channel. */
export const MAX_SIGNERS_PER_MSP = 10
/** The signatures of one identity in a signature set that are tried. Fabric tries all; only an attack needs more. */
export const MAX_SIGNATURES_PER_SIGNER = 8

// # Identities

/** The size of a serialized identity. */
export const MAX_IDENTITY_BYTES = 64 * 1024
/** The length of a PEM text. A certificate has about 1,000 characters. */
export const MAX_PEM_CHARS = 1024 * 1024
/** The size of a DER structure, such as a certificate or a revocation list. */
export const MAX_DER_BYTES = 1024 * 1024
/** The ASN.1 elements of a DER structure other than a revocation list. A certificate has about 80. */
export const MAX_DER_ELEMENTS = 1_000
/** The ASN.1 elements of a revocation list. An entry has three, or eight with a reason. */
export const MAX_CRL_ELEMENTS = 400_000
/** The certificates of a chain, including the leaf and the root. */
export const MAX_CHAIN_CERTIFICATES = 10
/** The signatures that are verified while building the chains of one certificate. */
export const MAX_CHAIN_SIGNATURE_CHECKS = 100

// # Channel configuration

/** The length of a channel name or of the name of a config element, as in Fabric. */
export const MAX_CONFIG_NAME_CHARS = 249
/** The nesting of config groups. Fabric's deepest group, an organization of a consortium, is at level four. */
export const MAX_CONFIG_GROUP_DEPTH = 10
/**
 * The elements that the read set or the write set of a config update may list, or twice those of the current configuration if that is more.
 * A thousand organizations have about 15,000.
 */
export const MAX_CONFIG_UPDATE_ELEMENTS = 50_000
/** The elements of all repeated and map fields of a config update, which is decoded before its signatures are verified. */
export const MAX_CONFIG_UPDATE_DECODED_ELEMENTS = 100_000
/**
 * The certificates to which a new config update may grow an MSP. Every node checks them when the MSP changes.
 * Orderers enforce the three MSP limits on submission; an MSP that is already larger remains valid.
 */
export const MAX_MSP_CERTIFICATES = 100
/** The revocation lists to which a new config update may grow an MSP. */
export const MAX_MSP_CRLS = 100
/** The total size of revocation lists to which a new config update may grow an MSP. */
export const MAX_MSP_CRL_BYTES = 2 * 1024 * 1024
