// The messages of gossip/message.proto that discovery returns to clients.

import { bool, bytes, embed, enumeration, oneof, repeated, string, uint64 } from '../protobuf/field.ts'
import { type Infer, message } from '../protobuf/message.ts'

export const GossipEnvelope = message('gossip.Envelope', {
  payload: bytes(1),
  signature: bytes(2),
})
export type GossipEnvelope = Infer<typeof GossipEnvelope>

export const PeerTime = message('gossip.PeerTime', {
  incNum: uint64(1),
  seqNum: uint64(2),
})
export type PeerTime = Infer<typeof PeerTime>

export const GossipMember = message('gossip.Member', {
  endpoint: string(1),
  metadata: bytes(2),
  pkiId: bytes(3),
})
export type GossipMember = Infer<typeof GossipMember>

export const AliveMessage = message('gossip.AliveMessage', {
  membership: embed(1, GossipMember),
  timestamp: embed(2, PeerTime),
  identity: bytes(4),
})
export type AliveMessage = Infer<typeof AliveMessage>

export const GossipChaincode = message('gossip.Chaincode', {
  name: string(1),
  version: string(2),
  metadata: bytes(3),
})
export type GossipChaincode = Infer<typeof GossipChaincode>

export const GossipProperties = message('gossip.Properties', {
  ledgerHeight: uint64(1),
  leftChannel: bool(2),
  chaincodes: repeated(embed(3, GossipChaincode)),
})
export type GossipProperties = Infer<typeof GossipProperties>

export const StateInfo = message('gossip.StateInfo', {
  timestamp: embed(2, PeerTime),
  pkiId: bytes(3),
  channelMAC: bytes(4),
  properties: embed(5, GossipProperties),
})
export type StateInfo = Infer<typeof StateInfo>

export const GossipTag = { UNDEFINED: 0, EMPTY: 1, ORG_ONLY: 2, CHAN_ONLY: 3, CHAN_AND_ORG: 4, CHAN_OR_ORG: 5 } as const

export const GossipMessage = message('gossip.GossipMessage', {
  nonce: uint64(1),
  channel: bytes(2),
  tag: enumeration(3),
  aliveMsg: oneof('content', embed(5, AliveMessage)),
  stateInfo: oneof('content', embed(15, StateInfo)),
})
export type GossipMessage = Infer<typeof GossipMessage>
