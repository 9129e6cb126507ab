import type { IdentityProvider, StateDB } from '@heddle/api'
import type { PrivateDataStore } from '@heddle/api/internal/ports/private-data'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import type { NodeLists } from '../channel/config/listed-nodes.ts'

/** Identifies a snapshot and the end of the chain that it replaces. Hashes are in hex. */
export interface SnapshotInfo {
  readonly channel: string
  /** The number of the last block that the snapshot includes. */
  readonly block: number
  readonly blockHash: string
  readonly previousBlockHash: string
  /** The commit hash of that block, or an empty string. `hash` does not cover it. */
  readonly commitHash: string
  /** Covers everything else. Peers with the same state compute the same hash, so compare it with that of another organization. */
  readonly hash: string
}

/**
 * Extension point: what stands in for the first blocks of a peer's ledger. Without it, every ledger starts at its genesis block, and one
 * that does not fails to open with PEER_LEDGER_NO_SNAPSHOT.
 */
export interface LedgerBases {
  /**
   * Returns the base of the ledger, if it has one. Once it has returned a base, it must return that or a later one at every start.
   *
   * @param isEmpty whether the ledger has neither blocks nor state. Only then may it create a base, which must be durable when this resolves.
   */
  open(isEmpty: boolean): Promise<LedgerBase | undefined>
}

/** A ledger at the end of one block. Its content never changes, and the block store must have `startAt`. */
export interface LedgerBase {
  readonly info: SnapshotInfo
  /** Yields every transaction ID up to the block, in batches. */
  transactionIds(): AsyncIterable<readonly string[]>
  /** Returns the channel's config at the block, after checking that the content is intact. */
  config(provider: IdentityProvider): Promise<ChannelConfig>
  /** Returns the lists of nodes at the block, including those that its config has dropped. */
  nodeLists(): Promise<NodeLists>
  /**
   * Replaces the content of a state that is not beyond the block. It must write the block's hash last, so that the ledger recognizes an
   * interrupted call and repeats it.
   */
  restore(state: StateDB, privateStore: PrivateDataStore): Promise<void>
}

export const LedgerBasesToken = coreToken<LedgerBases>('LedgerBases')

export const NO_LEDGER_BASES: LedgerBases = { open: async () => undefined }
