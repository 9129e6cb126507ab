import type { BlockValue } from '../agreement/types.ts'
import { Codec } from '../replica/wire.ts'
import type { Value } from './ports.ts'
import { fromValue, toValue, type VoteMessage, voteFormat, voteStatement } from './vote-format.ts'

/** A message between orderers whose plugin gives `orderingFromQuorum` a protocol. All but the votes are the host's own. */
export type QuorumMessage =
  | VoteMessage
  | { readonly type: 'batch-request' | 'batch'; readonly height: number; readonly value: Value }
  | { readonly type: 'seal'; readonly height: number; readonly value: BlockValue }
  | { readonly type: 'heartbeat' | 'forward' | 'proposal-request' }

const codec = new Codec(voteFormat)

/** The host's message format, for tools that read or forge messages, such as the attacks of a simulation. A protocol does not need it. */
export const quorumWire = {
  /** Returns undefined for bytes that are malformed, or belong to another chain. */
  decode(genesisHash: Uint8Array, bytes: Uint8Array): QuorumMessage | undefined {
    const decoded = codec.decodeMessage(genesisHash, bytes)
    return typeof decoded === 'string' ? undefined : decoded.message
  },
  /** @param sequence the sequence number of the channel's configuration */
  encode: (genesisHash: Uint8Array, sequence: number, message: VoteMessage): Uint8Array =>
    codec.encodeMessage({ genesisHash, sequence }, message),
  /** Returns the bytes of a vote to pass to `ChannelHost.signVote`. */
  statementOf: voteStatement,
  toValue,
  fromValue,
}
