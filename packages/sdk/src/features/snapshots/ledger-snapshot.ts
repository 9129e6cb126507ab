import type { SnapshotInfo } from '@heddle/core/internal/extension-points/ledger-base'
import type { SnapshotReader } from './snapshot-reader.ts'

/** How far a peer is with a snapshot. */
export interface SnapshotProgress {
  readonly channel: string
  /** Taking a snapshot is `writing`. Joining is `checking`, `copying` and `importing`; pruning is `copying`. */
  readonly stage: 'writing' | 'checking' | 'copying' | 'importing'
  /** The number of keys and transaction IDs that this stage has handled; 0 while copying. */
  readonly records: number
}

/** Options for joining a channel by a snapshot. */
export interface JoinBySnapshotOptions {
  /** The hash that the snapshot must have. A snapshot is not signed, so obtain its hash from a peer that you trust. */
  readonly hash?: string | undefined
  readonly progress?: ((progress: SnapshotProgress) => void) | undefined
}

/** A complete snapshot that a peer has taken. A peer of the same process can join by it even if the network is in memory. */
export class LedgerSnapshot implements SnapshotInfo {
  readonly channel: string
  readonly block: number
  readonly blockHash: string
  readonly previousBlockHash: string
  readonly commitHash: string
  readonly hash: string
  /** The folder of its files; undefined in an in-memory network. */
  readonly path: string | undefined
  readonly #reader: SnapshotReader

  /** @internal */
  constructor(reader: SnapshotReader, path: string | undefined) {
    const { info } = reader
    this.channel = info.channel
    this.block = info.block
    this.blockHash = info.blockHash
    this.previousBlockHash = info.previousBlockHash
    this.commitHash = info.commitHash
    this.hash = info.hash
    this.path = path
    this.#reader = reader
  }

  /** @internal */
  static readerOf(snapshot: LedgerSnapshot): SnapshotReader {
    return snapshot.#reader
  }
}
