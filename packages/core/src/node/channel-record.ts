import type { Block } from '../model/block.ts'

/** A channel that is known in this process, and the nodes on it. */
export interface ChannelRecord {
  readonly name: string
  /** Undefined while only peers that joined by a snapshot know the channel. */
  genesis: Block | undefined
  /** Node names. */
  readonly peers: Set<string>
  readonly orderers: Set<string>
  /** For a channel that peers join one by one: all peers of its member organizations, since those in other processes may have joined. */
  members?: ReadonlySet<string>
}
