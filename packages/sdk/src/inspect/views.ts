// The results of inspecting a ledger. They are plain JSON data of bounded size, whatever the ledger contains. All text in them was written by
// other parties and may be hostile: escape it before showing it in a page or a terminal.

import type { RuleView } from '@heddle/api/internal/channel/policy-failure'
import type { Height } from '@heddle/api/state-db'
import type { HotKey, KeyView } from '@heddle/core/internal/extension-points/conflict-avoidance'
import type { Plain } from './plain.ts'

/** Bytes, as `text` if they are UTF-8 without control characters other than white space, and otherwise as `base64`. */
export interface ValueView {
  /** The length of the whole value, in bytes. */
  readonly size: number
  readonly text?: string
  readonly base64?: string
  /** Present if only the start of the value is given. */
  readonly truncated?: true
  /** In a transaction, the content of an argument or value of `_lifecycle`. Absent if the bytes are malformed or too large. */
  readonly decoded?: Plain
}

/** The identity of a client or node. */
export interface IdentityView {
  /** Empty if the identity cannot be decoded. */
  readonly mspId: string
  /** The common name of the certificate, or empty if it is not an X.509 certificate. */
  readonly name: string
}

/** A line in a list of blocks. */
export interface BlockSummary {
  readonly number: number
  /** Hex, like all hashes. */
  readonly hash: string
  readonly transactions: number
  readonly invalid: number
  /** How many of the invalid transactions failed because of a read conflict. */
  readonly conflicts: number
  readonly isConfig: boolean
  /** The time that the creator of the first transaction stated, in ISO 8601. Blocks have no time of their own. */
  readonly timestamp: string | undefined
}

/** A block with one page of its transactions. */
export interface BlockView extends BlockSummary {
  readonly previousHash: string
  readonly dataHash: string
  /** The size of all envelopes, in bytes. */
  readonly size: number
  readonly signers: readonly IdentityView[]
  readonly page: readonly TransactionSummary[]
}

/** A line in a list of transactions. A field is empty if it cannot be decoded or does not apply. */
export interface TransactionSummary extends Height {
  readonly transactionId: string
  /** The name of the header type, such as `ENDORSER_TRANSACTION` or `CONFIG`. */
  readonly type: string
  /** The name of the validation code, such as `VALID` or `MVCC_READ_CONFLICT`. */
  readonly status: string
  /** The time that the creator stated, in ISO 8601. */
  readonly timestamp: string | undefined
  readonly creator: IdentityView
  readonly chaincode: string
  readonly function: string
}

/** Transactions, newest first. */
export interface TransactionPage {
  readonly transactions: readonly TransactionSummary[]
  /** The position before which the next page starts. Undefined after the last page. */
  readonly next: Height | undefined
}

/** A key that a transaction read. */
export interface ReadView extends KeyView {
  /** Undefined if the key did not exist. */
  readonly version: Height | undefined
}

/** A range of keys that a transaction read. */
export interface RangeView {
  readonly chaincode: string
  readonly startKey: string
  /** Empty for the end of the chaincode's keys. */
  readonly endKey: string
}

/** A write of a transaction. It took effect only if the transaction is valid. */
export interface WriteView extends KeyView {
  /** An `event` is that of a contract which another one has called. Its name is in `key`, and its payload in `after`. */
  readonly kind: 'put' | 'delete' | 'purge' | 'policy' | 'event'
  /** The previous value: null if there was none, and undefined if it is not known. */
  readonly before?: ValueView | null | undefined
  /** The new value, or the text of the new key-level policy. Undefined for a private value that is not shown. */
  readonly after?: ValueView | undefined
  /** The hash of a private value. */
  readonly valueHash?: string
}

/** A value or policy that a config transaction added, changed or removed. */
export interface ConfigChange {
  /** Such as `/Channel/Application/Org1MSP/values/AnchorPeers`. */
  readonly path: string
  readonly before: Plain | undefined
  readonly after: Plain | undefined
}

/** A decoded transaction. */
export interface TransactionView extends TransactionSummary {
  /** The size of the envelope, in bytes. */
  readonly size: number
  /** The arguments after the function name. */
  readonly arguments: readonly ValueView[]
  readonly endorsers: readonly IdentityView[]
  readonly result: ValueView | undefined
  readonly event: { readonly name: string; readonly payload: ValueView } | undefined
  readonly reads: readonly ReadView[]
  readonly ranges: readonly RangeView[]
  readonly writes: readonly WriteView[]
  /** For a config transaction. */
  readonly configChanges: readonly ConfigChange[] | undefined
  /** The number of arguments, endorsers, reads, ranges and writes that were left out to bound the size. */
  readonly omitted: number
  /** Why a part of the transaction cannot be decoded. The other fields have what could be. */
  readonly decodeError: string | undefined
  /** For an invalid transaction. */
  readonly failure: Failure | undefined
}

/** Why a transaction is invalid. */
export interface Failure {
  /** The cause and the remedy, in a few sentences. */
  readonly summary: string
  readonly conflict?: ConflictView | undefined
  readonly policy?: PolicyFailure | undefined
  /** For a duplicate, the transaction that had the ID first. */
  readonly original?: Height | undefined
}

/** The key that changed between the endorsement of a transaction and its commit. */
export interface ConflictView extends KeyView {
  /** The range that was read, for a phantom read. */
  readonly range?: RangeView | undefined
  /** The version that the endorsers read: null if the key did not exist, and undefined if a large range recorded only hashes. */
  readonly read: Height | null | undefined
  /** The transaction that wrote or deleted the key. Its position is the key's new version. */
  readonly winner: Height & { readonly transactionId: string; readonly isDelete: boolean }
}

/** An endorsement policy that a transaction does not satisfy. */
export interface PolicyFailure {
  readonly chaincode: string
  readonly collection?: string | undefined
  /** Present if it is the key-level policy of this key. */
  readonly key?: string | undefined
  readonly rule: RuleView
  /** The endorsements that do not count. */
  readonly rejected: readonly (IdentityView & { readonly reason: string })[]
}

/** The keys with the most read conflicts in the latest blocks. */
export interface ConflictReport {
  /** The first block that was examined. */
  readonly fromBlock: number
  /** The number of conflicts that were examined. */
  readonly conflicts: number
  readonly keys: readonly (KeyView & { readonly count: number; readonly latest: Height })[]
  /** The keys on which the peer's gateway has avoided the most conflicts. Undefined for a ledger folder. */
  readonly hotKeys: readonly HotKey[] | undefined
}

/** A committed chaincode definition. */
export interface ChaincodeView {
  readonly name: string
  readonly version: string
  readonly sequence: number
  /** The names of its collections, without the implicit ones. */
  readonly collections: readonly string[]
}

/** A committed chaincode definition with its policies. */
export interface DefinitionView extends Omit<ChaincodeView, 'collections'> {
  readonly initRequired: boolean
  /** A signature policy such as `AND('Org1MSP.peer', 'Org2MSP.peer')`, or the path of a channel policy. */
  readonly endorsement: string
  /** If `endorsement` is a path, what that policy requires in the current config. */
  readonly channelPolicy: string | undefined
  /** The first 100, without the implicit ones. */
  readonly collections: readonly CollectionView[]
  /** The number of further collections, if any. */
  readonly omittedCollections: number | undefined
}

/** The settings of a private data collection. */
export interface CollectionView {
  readonly name: string
  /** The policy that names its members. */
  readonly policy: string
  /** Undefined if the chaincode's policy applies. */
  readonly endorsement: string | undefined
  readonly requiredPeerCount: number
  readonly maxPeerCount: number
  /** The number of blocks after which a value expires, or 0 for never. */
  readonly blockToLive: number
  readonly memberOnlyRead: boolean
  readonly memberOnlyWrite: boolean
}
