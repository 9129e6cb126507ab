import type { ProposalResponse } from '@heddle/api/model'
import type { ParsedProposal } from '../endorse/proposal.ts'
import type { BroadcastEndpoint } from '../gateway/broadcast/broadcast-endpoint.ts'
import type { PeerState } from './peer-state.ts'

/** A peer that endorses on a channel, in this process or in another. */
export interface EndorserEndpoint {
  readonly node: string
  readonly mspId: string
  /** The serialized identity that the peer's endorsements carry. */
  readonly identity: Uint8Array
  /**
   * For a peer in another process, the serialized msp.MSPConfig under which a connection authenticates it. It comes from the newest
   * config that this process has seen, which the local peers may not have committed. Transient data is sent under no other definition.
   */
  readonly mspDefinition?: Uint8Array
  /** Whether the peer is believed to be running and reachable. */
  readonly alive: boolean
  /** Whether the peer recently missed a heartbeat or is waiting for a backend. Other peers are then preferred. */
  readonly isUnresponsive?: boolean
  /**
   * @param height the height of the client's peer. An endorser that is committing the last of these blocks finishes
   * first, so that both peers read the same state and no retry is needed.
   * @param onUnresponsive called when the peer misses a heartbeat or is waiting for a backend; it may still respond
   * @param traceparent the W3C trace context of the call
   */
  endorse(
    proposal: ParsedProposal,
    evaluate: boolean,
    height: number,
    onUnresponsive?: () => void,
    traceparent?: string,
  ): Promise<ProposalResponse>
  /** The number of committed blocks, if known. */
  readonly height: number | undefined
  /** Whether `height` is current. Otherwise it comes from the last response, and the peer may be far past it. */
  readonly isHeightLive: boolean
  /** Whether the peer itself knows that it is far behind. If absent, callers judge by `height`. */
  readonly isFarBehind?: boolean
  /**
   * Resolves when the peer has committed `height` blocks, or never will, and is not in the middle of another commit,
   * during which a read could see either state.
   *
   * @param signal cancels the wait
   */
  reach(height: number, signal?: AbortSignal): Promise<void>
  /** Returns the state that the peer reports; undefined if it does not respond. */
  state(): Promise<PeerState | undefined>
}

/** The identity of a peer, whether or not it is running. */
export type DirectoryPeer = Pick<EndorserEndpoint, 'node' | 'mspId' | 'identity'>

/** The nodes that serve each channel. A gateway queries it on every call, because nodes start and stop. */
export interface ChannelDirectory {
  endorsers(channel: string): readonly EndorserEndpoint[]
  /** Returns the channel's peers in this process that have no endpoint now, because they are stopped or starting. */
  stoppedPeers(channel: string): readonly DirectoryPeer[]
  /** Returns endpoints whose answers can each be believed. On a BFT channel that is a single one, which combines all consenters. */
  orderers(channel: string): readonly BroadcastEndpoint[]
}
