import { CHAINED_SPAN_BLOCKS } from '../limits.ts'
import { voteStatement } from './fields.ts'
import { valueOfLink } from './links.ts'
import { decodeMessage, encodeMessage, type QuorumMessage } from './messages.ts'
import { fromValue, idOf, toValue } from './values.ts'

/** The host's message format, for tools that read or forge messages, such as the attacks of a simulation. A protocol does not need it. */
export const quorumWire = {
  /** Returns undefined for bytes that are malformed, or belong to another chain. */
  decode(genesisHash: Uint8Array, bytes: Uint8Array): QuorumMessage | undefined {
    const decoded = decodeMessage(genesisHash, bytes)
    return typeof decoded === 'string' ? undefined : decoded.message
  },
  /** @param sequence the sequence number of the channel's configuration */
  encode: (genesisHash: Uint8Array, sequence: number, message: QuorumMessage): Uint8Array =>
    encodeMessage({ genesisHash, sequence }, message),
  /** Returns the bytes of a vote to pass to `ChannelHost.signVote`. */
  statementOf: voteStatement,
  idOf,
  toValue,
  fromValue,
  valueOfLink,
  /** The most blocks in one span of a chained protocol. */
  spanBlocks: CHAINED_SPAN_BLOCKS,
}
