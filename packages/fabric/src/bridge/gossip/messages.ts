// The part of Fabric's gossip/message.proto that membership and private data need. Blocks and leader election are left out.

import {
  AliveMessage,
  bool,
  bytes,
  defaultDecodeLimits,
  embed,
  enumeration,
  type Infer,
  type MessageType,
  message,
  oneof,
  repeated,
  StateInfo,
  sha256,
  string,
  uint32,
  uint64,
} from '@heddle/api/model'
import { asBuffer } from '@heddle/api/utilities'
import { MAX_GOSSIP_ELEMENTS } from '../limits.ts'

const Signed = message('gossip.SecretEnvelope', { payload: bytes(1), signature: bytes(2) })

/** The secret has the address for the peer's own organization. */
export const Sealed = message('gossip.Envelope', { payload: bytes(1), signature: bytes(2), secret: embed(3, Signed) })
export type Sealed = Infer<typeof Sealed>
export const Secret = message('gossip.Secret', { internalEndpoint: string(1) })

const Digest = message('gossip.PvtDataDigest', {
  txId: string(1),
  namespace: string(2),
  collection: string(3),
  blockNumber: uint64(4),
  txNumber: uint32(5),
})
const Pushed = message('gossip.PrivatePayload', {
  collection: string(1),
  namespace: string(2),
  txId: string(3),
  rwset: bytes(4),
  height: uint64(5),
  collections: bytes(6),
})
const Element = message('gossip.PvtDataElement', { digest: embed(1, Digest), sets: repeated(bytes(2)) })

/** The four steps of a pull have the same shape: hello, the digests that a peer has, those that are wanted, and their envelopes. */
const PullStep = message('gossip.PullStep', { nonce: uint64(1), items: repeated(bytes(2)), type: enumeration(3) })
/** The value of `type` in a pull of identities. */
export const IDENTITIES = 2

const content = <T>(number: number, type: MessageType<T>) => oneof('content', embed(number, type))

export const Message = message('gossip.GossipMessage', {
  nonce: uint64(1),
  channel: string(2),
  tag: enumeration(3),
  alive: content(5, AliveMessage),
  membersRequest: content(6, message('gossip.MembershipRequest', { self: bytes(1) })),
  members: content(7, message('gossip.MembershipResponse', { alive: repeated(bytes(1)) })),
  hello: content(9, PullStep),
  offered: content(10, PullStep),
  wanted: content(11, PullStep),
  delivered: content(12, PullStep),
  handshake: content(
    14,
    message('gossip.ConnEstablish', { pkiId: bytes(1), identity: bytes(2), certificateHash: bytes(3), isProbe: bool(4) }),
  ),
  state: content(15, StateInfo),
  states: content(16, message('gossip.StateInfoSnapshot', { elements: repeated(bytes(1)) })),
  statesRequest: content(17, message('gossip.StateInfoPullRequest', { channelMac: bytes(1) })),
  identity: content(21, message('gossip.PeerIdentity', { pkiId: bytes(1), identity: bytes(2) })),
  ack: content(22, message('gossip.Acknowledgement', { error: string(1) })),
  pull: content(23, message('gossip.RemotePvtDataRequest', { digests: repeated(embed(1, Digest)) })),
  pulled: content(24, message('gossip.RemotePvtDataResponse', { elements: repeated(embed(1, Element)) })),
  push: content(25, message('gossip.PrivateDataMessage', { set: embed(1, Pushed) })),
})
export type Message = Infer<typeof Message>

const LIMITS = { ...defaultDecodeLimits, maxElements: MAX_GOSSIP_ELEMENTS }

/** @throws DecodeError */
export function unseal(envelope: Uint8Array): Sealed & { readonly message: Message } {
  const sealed = Sealed.decode(envelope)
  return { ...sealed, message: Message.decode(sealed.payload, LIMITS) }
}

/** Names a channel to those who know its name. */
export function channelMac(pkiId: Uint8Array, channel: string): Buffer {
  return asBuffer(sha256(pkiId, Buffer.from(channel)))
}

/** Why a message was dropped; the label of a metric. */
export type DropReason = 'malformed' | 'bad_signature' | 'bad_binding' | 'not_a_peer' | 'too_many_peers'

export class Dropped extends Error {
  constructor(readonly reason: DropReason) {
    super(`gossip message refused: ${reason}`)
  }
}
