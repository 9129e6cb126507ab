import { extraSignatureBytes } from '@heddle/api/internal/model/signature-size'
import type { ChannelConfig } from '../channel/config/channel-config.ts'

/** The number of recent blocks that stay cached after all readers have read them. */
export const MIN_CACHED_BLOCKS = 12
/** Bounds on the blocks cached for a lagging reader. A reader that is further behind reads from the store. */
export const MAX_CACHED_BLOCKS = 1024
export const MAX_CACHED_BYTES = 8 * 1024 * 1024

/**
 * The total size of the blocks that the streams of one chain have read but their consumers have not taken. A block is in memory up to
 * four times: as read, twice encoded, and as a response.
 */
export const MAX_STREAMED_BYTES = 32 * 1024 * 1024
/** The total size of the different blocks that are the last ones of a chain's streams; see `HeldBlocks`. */
export const MAX_HELD_BYTES = 256 * 1024 * 1024
/** A smaller block is not counted. The limits on the number of streams bound their total. */
export const MIN_COUNTED_BLOCK_BYTES = 16 * 1024
/** What is reserved for a block before it is read: enough to keep concurrent reads few, and little enough to fit a share. */
export const RESERVED_BLOCK_BYTES = 8 * 1024 * 1024

/** How often a stream checks whether its orderer has stopped receiving blocks. */
export const IDLE_CHECK_INTERVAL_MS = 5_000

/** The largest answer in which another node shows the end of its chain: a block's header and signatures, or less. */
export const MAX_TIP_BYTES = 1024 * 1024

/** Returns the limit of such an answer on a channel, whose consenters may all sign a block with long signatures. */
export function tipBytes({ consenters, maxSignatureBytes }: ChannelConfig): number {
  return MAX_TIP_BYTES + consenters.length * extraSignatureBytes(maxSignatureBytes)
}

/** The old blocks that all clients together get in one turn of the event loop. */
export const MAX_REPLAYED_BYTES = 4 * 1024 * 1024
/** The old blocks that one of their streams gets in a turn. */
export const REPLAY_TURN_BYTES = 512 * 1024
/** What each of those blocks counts beyond its size. */
export const REPLAY_OVERHEAD_BYTES = 16 * 1024
