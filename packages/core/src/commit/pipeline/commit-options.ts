import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'

/** What the network's configuration says about the commits of a channel. */
export interface CommitSettings {
  /** How many blocks may wait between acceptance and commit. */
  readonly pendingBlocks: number
}

export interface CommitterOptions extends CommitSettings {
  /** The channel config at the end of the ledger. */
  readonly config: ChannelConfig
  /** The number of the block that carried `config`. */
  readonly configBlock: number
  /** The config block that the organization checked when it joined. The chain must contain it. */
  readonly joinBlock?: Block | undefined
  /** The ledger's block with the number of `joinBlock`, if it has one. */
  readonly storedAtJoin?: Block | undefined
  /** Lets the other nodes of this process run. Absent if none of them ever waits for a disk. */
  readonly yieldToEventLoop?: () => Promise<void>
}

export const CommitterOptionsToken = coreToken<CommitterOptions>('CommitterOptions')
