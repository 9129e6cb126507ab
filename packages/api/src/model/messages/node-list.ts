// Heddle's extension of two organization values. Fabric rejects a config value whose name it does not know, but skips unknown fields.
import { bool, embed, repeated, string } from '../protobuf/field.ts'
import { type Infer, message } from '../protobuf/message.ts'
import { AnchorPeer } from './peer-configuration.ts'

export const NodeEntry = message('heddle.NodeEntry', {
  name: string(1),
  address: embed(2, AnchorPeer),
  certificate: string(3),
  service: embed(4, AnchorPeer),
})
export type NodeEntry = Infer<typeof NodeEntry>

/** Far above the field numbers that Fabric uses. */
const NODES_FIELD = 7050
/** Protobuf writes nothing for an empty list, which would look like a value from Fabric's tools. This field tells them apart. */
const IS_EMPTIED_FIELD = 7051

/** protos.AnchorPeers, followed by the organization's peers. */
export const PeerList = message('heddle.PeerList', {
  anchorPeers: repeated(embed(1, AnchorPeer)),
  nodes: repeated(embed(NODES_FIELD, NodeEntry)),
  isEmptied: bool(IS_EMPTIED_FIELD),
})

/** common.OrdererAddresses, followed by the organization's orderers. */
export const OrdererList = message('heddle.OrdererList', {
  addresses: repeated(string(1)),
  nodes: repeated(embed(NODES_FIELD, NodeEntry)),
  isEmptied: bool(IS_EMPTIED_FIELD),
})
