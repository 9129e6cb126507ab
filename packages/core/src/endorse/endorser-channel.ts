import type { ChaincodeInstance, Identity } from '@heddle/api'
import type { Membership } from '@heddle/api/identity'
import type { HistoryEntry, HistoryOptions, HistoryStore } from '@heddle/api/internal/ports/history'
import type { PrivateWriteSet } from '@heddle/api/internal/ports/private-data'
import type { Block } from '@heddle/api/ledger'
import type { Height, StateSnapshot } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import type { SnapshotInfo } from '../extension-points/ledger-base.ts'
import type { Step, StepRecorder } from '../extension-points/step-recorder.ts'
import type { TrustedMember } from '../private-data/collections.ts'

/** The subset of ChannelConfig that endorsement needs. Each configuration is a distinct object, which caches use as a key. */
export interface EndorserChannelConfig {
  readonly membership: Membership
  readonly policies: { policy(path: string): { evaluate(identities: readonly Identity[]): boolean } | undefined }
  /** The policy paths that override the default ACLs, by resource. */
  readonly acls: ReadonlyMap<string, string>
  /** The serialized common.Config. */
  readonly configBytes?: Uint8Array
  readonly ordering?: { readonly batchSize: { readonly absoluteMaxBytes: number } }
  readonly capabilities: { readonly channel: ReadonlySet<string>; readonly application: ReadonlySet<string> }
  readonly organizations: { readonly application: readonly { readonly mspId: string }[] }
}

/** The chaincode definition under which an endorsement runs. */
export interface RunningDefinition {
  readonly name: string
  readonly version: string
  readonly sequence: number
  /** The package that the peer's organization approved; undefined if it named none. */
  readonly packageId: string | undefined
}

/** The blocks of a channel, for the system chaincodes that return them. */
export interface EndorserBlocks {
  readonly height: number
  /** The number of the first stored block, and the snapshot that stands in for the earlier ones. */
  readonly first?: number
  readonly base?: SnapshotInfo | undefined
  get(number: number): Awaitable<Block | undefined>
  /** Returns the serialized envelope at a position, unless its block is pruned. */
  envelope(at: Height): Promise<Uint8Array | undefined>
  byHash(hash: Uint8Array): Awaitable<Block | undefined>
  transaction(
    txId: string,
  ): Awaitable<{ readonly blockNumber: number; readonly txNumber: number; readonly code: number } | undefined>
}

/** What a peer needs to find the values that later blocks have replaced. */
export interface EndorserPast {
  readonly index: Pick<HistoryStore, 'writes' | 'keys'>
  /** Resolves when the index has every block that the state had at the time of the call. */
  indexed(): Promise<void>
}

/** One channel of a peer, as its endorser sees it. */
export interface EndorserChannel {
  readonly name: string
  /** The current configuration. */
  readonly config: EndorserChannelConfig
  /** Returns a consistent view of the state, which the endorser releases. */
  view(): Awaitable<StateSnapshot>
  /** Whether a transaction ID is in the ledger. */
  hasTransaction(txId: string): Awaitable<boolean>
  /** Returns the installed chaincode that implements a definition on this peer. */
  chaincode(definition: RunningDefinition): ChaincodeInstance | undefined
  /** Returns the IDs of the packages that are installed on this peer. */
  readonly packageIds?: (() => readonly string[]) | undefined
  /**
   * Stores and distributes the private writes of a transaction that is about to be endorsed.
   *
   * @param height that of the caller, or 0
   */
  distribute(txId: string, sets: readonly PrivateWriteSet[], creatorMspId: string, height: number, step?: Step): Promise<void>
  /** Returns a serialized identity's member if the peer trusts it with private data. Without this function, it trusts the config. */
  readonly trustedMember?: ((identity: Uint8Array) => TrustedMember | undefined) | undefined
  /**
   * Whether the peer keeps the values of a chaincode's implicit collection from clients of other organizations than its owner. A replay has
   * no such function, because the endorsers have decided that.
   */
  readonly guardsImplicitCollection?: ((chaincode: string, owner: string) => boolean) | undefined
  /** Trusts the MSP definition with a fingerprint from now on, and returns its MSP ID. Rejects with a HeddleError if there is none. */
  readonly acceptMspChange?: ((fingerprint: string) => Promise<string>) | undefined
  /** Returns a rich query with the filter and order of the index that it names, among those of a definition's code. */
  readonly applyIndex?: ((definition: RunningDefinition, query: string, collection?: string) => string) | undefined
  /** Returns why the peer must not endorse a serialized read-write set. */
  readonly refusalOf?: ((rwset: Uint8Array) => string | undefined) | undefined
  /** Called for each rich query of a chaincode. */
  readonly onQuery?: ((namespace: string, query: string) => void) | undefined
  /** Yields the modifications of a key, by default newest first; absent if history is disabled. */
  readonly history?: ((namespace: string, key: string, options?: HistoryOptions) => AsyncIterable<HistoryEntry>) | undefined
  /** In a replay, returns the private value that the committed transaction has written to a key. */
  readonly replayedValue?: ((namespace: string, collection: string, key: string) => Promise<Uint8Array | undefined>) | undefined
  readonly blocks?: EndorserBlocks | undefined
  /** Absent if history is disabled. */
  readonly past?: EndorserPast | undefined
  /** Returns the current lists of nodes, as `encodeLists` writes them. */
  readonly nodeLists?: (() => Uint8Array) | undefined
  /** Maps an error before the client receives it, because a lagging peer may reject a proposal that it would accept later. */
  readonly mapError?: ((cause: unknown) => unknown) | undefined
  /** Returns the report of the private data that the peer lacks, which must be serializable as JSON. */
  readonly missingPrivateData?: (() => Promise<readonly object[]>) | undefined
  /** Returns a decoded transaction as JSON data, with the reason if it is invalid. Undefined if the ledger does not have it. */
  readonly explain?: ((txId: string) => Promise<object | undefined>) | undefined
  readonly steps?: StepRecorder | undefined
  /** Returns the number of the last config block. */
  readonly lastConfigBlock?: (() => Awaitable<number>) | undefined
}
