import type { Block } from '@heddle/api/ledger'

/** A channel that is known in this process, and the configured nodes on it. `NetworkDirectory` adds those that its config lists. */
export interface ChannelRecord {
  readonly name: string
  /** Undefined while only peers that joined by a snapshot know the channel. */
  genesis: Block | undefined
  /** Node names. */
  readonly peers: Set<string>
  readonly orderers: Set<string>
}
