import type { Block } from '../model/block.ts'
import type { Environment } from './environment.ts'
import type { Signer } from './identity.ts'
import type { Awaitable, Lifecycle } from './lifecycle.ts'

/** The result of `receive`. `known`: the peer already has this block number. `ahead`: earlier blocks are missing. */
export type BlockVerdict = 'accepted' | 'known' | 'ahead' | 'refused'

/**
 * The result of `verifyBlock`:
 *
 * - `good`: the block continues the chain, is intact, and is signed by the channel's orderers.
 * - `not-next`: the block does not have the next number.
 * - `forked`: the block is signed by the channel's orderers but does not continue the local chain.
 * - `bad`: any other failure.
 */
export type VerificationResult = 'good' | 'not-next' | 'forked' | 'bad'

/** Options of `verifyBlock`. */
export interface VerifyBlockOptions {
  /** The preceding block, which must have passed verification itself. Default: the last accepted block. */
  readonly after?: Block
  /** Skips the data hash check, for a block that arrived without its data. */
  readonly headerOnly?: boolean
}

/** An identity that may read a channel under the current channel config. */
export interface ChannelMember {
  readonly mspId: string
  /** Identifies the certificate: two encodings of one certificate have the same ID. */
  readonly id: string
  /** The certificate's expiry time, in milliseconds since the epoch. */
  readonly expiresAt: number
}

/** An anchor peer from the channel config. */
export interface AnchorPeerEndpoint {
  readonly mspId: string
  readonly host: string
  readonly port: number
}

/** The addresses on which a node listens. */
export interface DirectoryEntry {
  readonly node: string
  readonly mspId: string
  /** The plugin defines the address format. */
  readonly addresses: readonly string[]
}

/** Lets the nodes of a network that share a process find each other. It is empty when each node has its own process. */
export interface NodeDirectory {
  /** Replaces the node's previous entry. */
  publish(entry: DirectoryEntry): void
  withdraw(node: string): void
  entries(): readonly DirectoryEntry[]
  /** Calls the listener after each change. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void
}

/** The channel, the local peer and its environment. */
export interface PeerChannelInfo {
  readonly channel: string
  readonly mspId: string
  readonly node: string
  readonly environment: Environment
}

/** Verifies incoming blocks and queues them for commit. */
export interface BlockReceiver {
  /** The number of the next block that the peer needs. */
  readonly height: number
  /**
   * Checks the block's number, previous hash and orderer signatures, then queues it for validation and commit. Resolves when there is room
   * for the next block (backpressure), which is before the commit.
   */
  receive(block: Block, from: string): Promise<BlockVerdict>
  /**
   * Runs the checks of `receive` without queuing the block, so that a plugin can forward it before it commits. `receive` does not repeat the
   * checks for a block that passed. If the preceding block is a config block, this waits until that config is applied.
   */
  verifyBlock(block: Block, options?: VerifyBlockOptions): Promise<VerificationResult>
  /**
   * Lets an idle peer verify a block that an orderer has signed but is still writing to disk. This is only a hint, since the block may never
   * be delivered.
   */
  preverify(block: Block): void
  /** Reports two different headers with the same number, both signed by the channel's orderers. Halts the channel with PEER_CHANNEL_FORKED. */
  reportFork(held: Block, other: Block): void
}

/** Read access to the peer's committed blocks. */
export interface CommittedBlocks {
  /** The number of committed blocks. */
  readonly committed: number
  /** Returns a block, or undefined if it is not committed yet. */
  block(number: number): Promise<Block | undefined>
  /** Yields the stored blocks starting at `from`, then each new block as it commits. */
  blocks(from: number, signal: AbortSignal): AsyncIterable<Block>
}

/** The channel's orderers. */
export interface OrdererSource {
  /** Returns the orderers of the current channel config, in the order in which this peer should try them. */
  orderers(): readonly DeliverEndpoint[]
  /** A lower bound on the channel's height, as an orderer reported it to a client of this peer. A source that withholds these blocks has stalled. */
  readonly ordered?: number
  /** Whether the current channel config uses BFT ordering, so that any single orderer may lie. */
  readonly isBft?: boolean
  /** Verifies the header and signatures of the next block that the peer needs. Without it, a peer follows no header streams. */
  verifyHeader?(header: Block): Promise<VerificationResult>
}

/** Authenticates the local peer and remote peers. */
export interface ChannelMembership {
  /** Signs with the node's MSP key. */
  readonly signer: Signer
  /**
   * Resolves a serialized identity that may currently read the channel: it is known, not revoked and not expired.
   *
   * @throws NodeError NODE_NOT_A_MEMBER, with the reason
   */
  member(identity: Uint8Array): ChannelMember
  /** Verifies a serialized identity's signature over a message. It does not check membership. */
  verify(identity: Uint8Array, message: Uint8Array, signature: Uint8Array): Promise<boolean>
  /** Calls the listener whenever a new channel config takes effect. Returns a function that unsubscribes. */
  onConfig(listener: () => void): () => void
}

/** Sources of other peers' addresses. */
export interface PeerLocator {
  /**
   * Returns the anchor peers of the current channel config, except addresses on which this network's nodes serve each other or clients.
   * A generated config lists those addresses, as in Fabric, but no plugin listens on them.
   */
  anchorPeers(): readonly AnchorPeerEndpoint[]
  readonly directory: NodeDirectory
  /**
   * Returns the channel's current peers in other processes, which the environment's transport reaches by name. Absent if the network
   * has only one process.
   */
  readonly remotePeers?: (() => readonly { readonly name: string; readonly mspId: string }[]) | undefined
}

/** Everything that a dissemination plugin can use of one channel on a peer. */
export interface PeerChannelHost
  extends PeerChannelInfo,
    BlockReceiver,
    CommittedBlocks,
    OrdererSource,
    ChannelMembership,
    PeerLocator {}

/** An orderer (or another peer) from which blocks can be pulled. */
export interface DeliverEndpoint {
  readonly name: string
  /**
   * Yields blocks starting at `from`, then new ones until the signal aborts.
   *
   * @param onAnnounced called with blocks that are not durable yet, for `preverify`. Only orderers in the same process call it.
   * @param onUnresponsive called when the endpoint misses its heartbeats. The stream stays open; fail over if there is another endpoint.
   * @param onProgress called with the size of each part of a block as it arrives, if the endpoint can tell.
   * @throws OrderError if the endpoint rejects the request or fails
   */
  deliver(
    from: number,
    signal: AbortSignal,
    onAnnounced?: (block: Block) => void,
    onUnresponsive?: () => void,
    onProgress?: (bytes: number) => void,
  ): AsyncIterable<Block>
  /** Yields blocks as `deliver` does, but may omit their transactions (Fabric's HEADER_WITH_SIG). Default: `deliver`. */
  headers?(from: number, signal: AbortSignal): AsyncIterable<Block>
  /** Returns the endpoint's height, or rejects if it is unavailable. Absent if the endpoint cannot report a height. */
  height?(signal: AbortSignal): Awaitable<number>
  /** Like `height`, and says whether the orderer is ready to order. @internal */
  chainEnd?(signal: AbortSignal): Awaitable<{ readonly height: number; readonly isReady: boolean }>
}

/** Delivers blocks to one peer. */
export interface Dissemination extends Lifecycle {
  /**
   * Starts delivering a channel's blocks. If the peer stops while this call is in flight, `stop` is called twice: immediately, and again when
   * this call settles, to release anything that it started in between.
   */
  join(channel: PeerChannelHost): Promise<void>
  leave(channel: string): Promise<void>
  status(channel: string): Readonly<Record<string, unknown>>
}
