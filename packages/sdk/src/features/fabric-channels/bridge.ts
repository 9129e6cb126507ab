// The port through which a node works with nodes that speak Fabric's protocols instead of Heddle's transport. `@heddle/fabric` implements
// it. A bridge only translates: the node applies the same rules to what arrives as for any other node.

import type { Socket } from 'node:net'
import type { SignedData, Signer } from '@heddle/api/identity'
import type { PrivateWriteSet } from '@heddle/api/internal/ports/private-data'
import { Block } from '@heddle/api/ledger'
import { ProposalResponse, SeekInfo, StaticCollectionConfig } from '@heddle/api/model'
import type { RemoteNode } from '@heddle/api/transport'
import type { Awaitable, Environment } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { FabricChannelConfig } from '@heddle/core/internal/config/fabric-channel'
import type { PeerState } from '@heddle/core/internal/node/peer-state'
import type { LedgerNode } from '../../directory/channel-nodes.ts'

/** Names a private write set by its transaction's ID, its position in the chain, or both. */
export interface WriteSetDigest {
  readonly namespace: string
  readonly collection: string
  readonly txId: string
  readonly blockNumber: number | bigint
  readonly txNumber: number
}

/** A private write set on its way from an endorser to a member. */
export interface PushedWriteSet extends PrivateWriteSet {
  readonly txId: string
  /** The endorser's height. */
  readonly height: number
}

/** A node of Fabric on one channel. A call rejects with TRANSPORT_UNREACHABLE if it was not sent. */
export interface ForeignNode {
  /** The height that it has last shown. */
  readonly height: number | undefined
  /** Yields serialized blocks. Throws OrderError ORDER_BLOCK_NOT_FOUND with `data.height` for one that is not ready. */
  blocks(seek: SeekInfo, signal?: AbortSignal): AsyncIterable<Uint8Array>
  /** Returns its last block, possibly without the transactions. */
  newest(signal?: AbortSignal): Promise<Block>
  /** Resolves when it has this many blocks, and `height` is current. */
  reach(height: number, signal?: AbortSignal): Promise<void>
  /** Resolves when an orderer has queued an envelope. Rejects with an OrderError if it has not. */
  broadcast(envelope: Uint8Array, signal?: AbortSignal): Promise<void>
  /** Sends a peer a serialized SignedProposal. */
  endorse(proposal: { readonly bytes: Uint8Array }): Promise<ProposalResponse>
  /** Returns what a peer has last signed about itself. */
  state(): Promise<PeerState | undefined>
  /** Resolves when a peer has stored a write set of this collection. */
  push(set: PushedWriteSet, collection: StaticCollectionConfig, signal?: AbortSignal): Promise<void>
  /** Returns, for each digest, the unverified write sets that a peer has. */
  pull(digests: readonly WriteSetDigest[], signal?: AbortSignal): Promise<readonly (readonly Uint8Array[])[]>
}

/** Connects one local node to Fabric's. */
export interface Bridge {
  /** Returns a node of a shared channel, or undefined if the transport is the way to reach it. */
  foreign(node: LedgerNode, channel: string): Awaitable<ForeignNode | undefined>
  /** Returns why an orderer must not yet continue a chain of this height, which it has imported from a folder. */
  importProblem(channel: string, source: string, height: number): Promise<string | undefined>
}

/** A channel that a local node shares with Fabric. */
export interface SharedChannel {
  /** The newest config that the process knows. */
  readonly config: ChannelConfig
  readonly settings: FabricChannelConfig
}

/** What a node offers to its bridge. It stays valid across restarts; meanwhile, calls throw NodeError NODE_STOPPED. */
export interface BridgeHost {
  readonly node: string
  readonly role: 'peer' | 'orderer'
  readonly environment: Pick<Environment, 'clock' | 'logger' | 'metrics'>
  readonly signer: Signer
  /** Whether the node's service should pass the connections of other Heddle nodes to `adopt`. */
  readonly sharesPort: boolean
  adopt(socket: Socket): void
  /** Returns the node's shared channels by name. */
  channels(): ReadonlyMap<string, SharedChannel>
  /** Calls the listener when the channels or their configs may have changed. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void
  /** Routes the node's calls through a bridge, until the returned function is called. */
  attach(bridge: Bridge): Promise<() => void>
  /** Verifies a signature. It does not check membership. */
  verify(signed: SignedData): Promise<boolean>
  /** Returns whether a serialized identity may now act as a peer on a channel. */
  isPeer(identity: Uint8Array, channel: string): boolean
  /** Replaces the nodes that the bridge has found on a channel. */
  setFound(channel: string, nodes: readonly LedgerNode[]): void
  /** Returns a peer's own state; undefined if it does not serve the channel now. */
  state(channel: string): Promise<PeerState | undefined>
  /** Returns the write sets that an authenticated peer may have. The result may end early. */
  supply(channel: string, to: RemoteNode, digests: readonly WriteSetDigest[]): Promise<readonly (Uint8Array | undefined)[]>
  /** Stores what an authenticated peer has pushed, and resolves with whether each set is durable. */
  store(channel: string, from: RemoteNode, sets: readonly PushedWriteSet[]): Promise<readonly boolean[]>
}
