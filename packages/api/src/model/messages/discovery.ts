// Messages of discovery/protocol.proto.

import { bytes, embed, mapOf, oneof, repeated, string, uint32 } from '../protobuf/field.ts'
import { type Infer, message } from '../protobuf/message.ts'
import { GossipEnvelope } from './gossip.ts'
import { FabricMSPConfig } from './msp-config.ts'
import { ChaincodeInterest } from './proposal-response.ts'

export const SignedDiscoveryRequest = message('discovery.SignedRequest', {
  payload: bytes(1),
  signature: bytes(2),
})
export type SignedDiscoveryRequest = Infer<typeof SignedDiscoveryRequest>

export const DiscoveryAuthInfo = message('discovery.AuthInfo', {
  clientIdentity: bytes(1),
  clientTlsCertHash: bytes(2),
})
export type DiscoveryAuthInfo = Infer<typeof DiscoveryAuthInfo>

const ConfigQuery = message('discovery.ConfigQuery', {})
const PeerMembershipQuery = message('discovery.PeerMembershipQuery', { filter: embed(1, ChaincodeInterest) })
const ChaincodeQuery = message('discovery.ChaincodeQuery', { interests: repeated(embed(1, ChaincodeInterest)) })
const LocalPeerQuery = message('discovery.LocalPeerQuery', {})

export const DiscoveryQuery = message('discovery.Query', {
  channel: string(1),
  configQuery: oneof('query', embed(2, ConfigQuery)),
  peerQuery: oneof('query', embed(3, PeerMembershipQuery)),
  ccQuery: oneof('query', embed(4, ChaincodeQuery)),
  localPeers: oneof('query', embed(5, LocalPeerQuery)),
})
export type DiscoveryQuery = Infer<typeof DiscoveryQuery>

export const DiscoveryRequest = message('discovery.Request', {
  authentication: embed(1, DiscoveryAuthInfo),
  queries: repeated(embed(2, DiscoveryQuery)),
})
export type DiscoveryRequest = Infer<typeof DiscoveryRequest>

export const DiscoveredPeer = message('discovery.Peer', {
  stateInfo: embed(1, GossipEnvelope),
  membershipInfo: embed(2, GossipEnvelope),
  identity: bytes(3),
})
export type DiscoveredPeer = Infer<typeof DiscoveredPeer>

export const DiscoveredPeers = message('discovery.Peers', { peers: repeated(embed(1, DiscoveredPeer)) })
export type DiscoveredPeers = Infer<typeof DiscoveredPeers>

const DiscoveredEndpoint = message('discovery.Endpoint', { host: string(1), port: uint32(2) })
const DiscoveredEndpoints = message('discovery.Endpoints', { endpoint: repeated(embed(1, DiscoveredEndpoint)) })

const DiscoveredConfig = message('discovery.ConfigResult', {
  msps: mapOf(1, embed(2, FabricMSPConfig)),
  orderers: mapOf(2, embed(2, DiscoveredEndpoints)),
})

const DiscoveredMembership = message('discovery.PeerMembershipResult', {
  peersByOrg: mapOf(1, embed(2, DiscoveredPeers)),
})

const DiscoveredLayout = message('discovery.Layout', { quantitiesByGroup: mapOf(1, uint32(2)) })

const DiscoveredEndorsers = message('discovery.EndorsementDescriptor', {
  chaincode: string(1),
  endorsersByGroups: mapOf(2, embed(2, DiscoveredPeers)),
  layouts: repeated(embed(3, DiscoveredLayout)),
})

const DiscoveredChaincodes = message('discovery.ChaincodeQueryResult', { content: repeated(embed(1, DiscoveredEndorsers)) })

const DiscoveryFailure = message('discovery.Error', { content: string(1) })

export const DiscoveryResult = message('discovery.QueryResult', {
  error: oneof('result', embed(1, DiscoveryFailure)),
  configResult: oneof('result', embed(2, DiscoveredConfig)),
  ccQueryRes: oneof('result', embed(3, DiscoveredChaincodes)),
  members: oneof('result', embed(4, DiscoveredMembership)),
})
export type DiscoveryResult = Infer<typeof DiscoveryResult>

export const DiscoveryResponse = message('discovery.Response', { results: repeated(embed(1, DiscoveryResult)) })
export type DiscoveryResponse = Infer<typeof DiscoveryResponse>
