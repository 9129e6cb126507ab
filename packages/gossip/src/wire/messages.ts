import { bool, bytes, embed, type Infer, message, repeated, string, uint32, uint64 } from '@heddle/api/model'

/** The statement that a node signs with its MSP key to bind a libp2p peer ID to its identity. */
export const BindingStatement = message('heddle.gossip.BindingStatement', {
  domain: string(1),
  mspId: string(2),
  /** SerializedIdentity. */
  identity: bytes(3),
  /** The libp2p peer ID. */
  peer: string(4),
  /** The expiry time, in milliseconds since the epoch. */
  notAfter: uint64(5),
  node: string(6),
  /** The node's listen addresses. */
  addresses: repeated(string(7)),
})
export type BindingStatement = Infer<typeof BindingStatement>

export const Signed = message('heddle.gossip.Signed', {
  statement: bytes(1),
  signature: bytes(2),
})
export type Signed = Infer<typeof Signed>

/** A peer's progress in a channel. */
export const ChannelState = message('heddle.gossip.ChannelState', {
  channel: string(1),
  /** The number of committed blocks. */
  height: uint64(2),
  /** The number of a recently gossiped block, and the hops that it took to reach the sender. */
  sample: uint64(3),
  hops: uint32(4),
  /** The number of verified blocks, whether or not they are committed yet. */
  checked: uint64(5),
})
export type ChannelState = Infer<typeof ChannelState>

const PeerState = message('heddle.gossip.PeerState', {
  channels: repeated(embed(1, ChannelState)),
  /** The list is incomplete: other messages carry the sender's other channels. */
  more: bool(2),
})

/** Bindings of peers that the sender is connected to. */
const PeerList = message('heddle.gossip.PeerList', {
  peers: repeated(embed(1, Signed)),
})

/** The claim that an organization's leader repeats periodically. */
export const LeaderClaim = message('heddle.gossip.LeaderClaim', {
  domain: string(1),
  channel: string(2),
  identity: bytes(3),
  node: string(4),
  /** Milliseconds since the epoch. It increases with each claim of a peer. */
  madeAt: uint64(5),
  resigns: bool(6),
})
export type LeaderClaim = Infer<typeof LeaderClaim>

/** A message on the control stream between two neighbors. */
export const LinkMessage = message('heddle.gossip.LinkMessage', {
  hello: embed(1, Signed),
  state: embed(2, PeerState),
  peers: embed(3, PeerList),
  claim: embed(4, Signed),
})
export type LinkMessage = Infer<typeof LinkMessage>

/** Requests blocks `from` to `from + count - 1`. For a block larger than `maxBytes`, it requests the chunk at `offset`. */
export const PullRequest = message('heddle.gossip.PullRequest', {
  channel: string(1),
  from: uint64(2),
  count: uint32(3),
  maxBytes: uint32(4),
  offset: uint32(5),
})
export type PullRequest = Infer<typeof PullRequest>

/** One frame of a pull response: a full block or a chunk of one. The response ends when its stream does. */
export const PullAnswer = message('heddle.gossip.PullAnswer', {
  block: bytes(1),
  part: bytes(2),
  /** The size of the full block. Set together with `part`. */
  total: uint32(3),
  refused: string(4),
})
export type PullAnswer = Infer<typeof PullAnswer>

/** A message on a topic: a full block, the announcement of a large block, or a leadership claim. */
export const TopicMessage = message('heddle.gossip.TopicMessage', {
  /** common.Block. */
  block: bytes(1),
  /** A common.Block without data. `size` is the size of the full block. */
  announced: bytes(2),
  size: uint32(3),
  claim: embed(4, Signed),
  /**
   * The peer that pulled the block from an orderer, and the time at which it published it (milliseconds since the
   * epoch, for metrics).
   */
  origin: string(5),
  sentAt: uint64(6),
  /** The shortened IDs of all peers on the topic, if they are few enough for the origin to send to each directly. */
  reached: repeated(string(7)),
})
export type TopicMessage = Infer<typeof TopicMessage>
