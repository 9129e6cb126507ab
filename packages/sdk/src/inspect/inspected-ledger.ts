import type { IdentityProvider } from '@heddle/api'
import type { TransactionLocation } from '@heddle/api/block-store'
import type { HistoryEntry, HistoryOptions } from '@heddle/api/internal/ports/history'
import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import type { Block } from '@heddle/api/ledger'
import type { Height, StateReader } from '@heddle/api/state-db'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { HotKey } from '@heddle/core/internal/extension-points/conflict-avoidance'

/** A ledger that can be inspected: the `LedgerReader` of a running peer, or the result of `openOfflineLedger`. The members are those of `LedgerReader`. */
export interface InspectedLedger {
  readonly height: number
  /** The number of the first block that is stored. Default: 0. */
  readonly first?: number
  /** The state just before `first`, if it is known. */
  readonly baseState?: StateReader
  readonly config: ChannelConfig
  readonly identityProvider: IdentityProvider
  readonly state: StateReader
  block(number: number): Promise<Block | undefined>
  blockByHash(hash: Uint8Array): Promise<Block | undefined>
  transaction(transactionId: string): Promise<TransactionLocation | undefined>
  history(namespace: string, key: string, options?: HistoryOptions): AsyncIterable<HistoryEntry>
  changedBefore(namespace: string, key: string, transaction: Height): Promise<Height | undefined>
  /** Absent if the ledger has no private values. */
  privateWrites?(blockNumber: number): Promise<readonly BlockWriteSet[]>
  /** Absent if the ledger has no gateway. */
  hotKeys?(): readonly HotKey[]
  /** Absent if the ledger does not grow. */
  onCommit?(listener: (event: { readonly block: Block }) => unknown): () => void
}
