// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/api/dissemination`: for dissemination plugins.

export { BlockRefused } from '../channel/block-errors.ts'
export { DeliverClient, type DeliverClientOptions, type DeliverSink } from '../deliver/deliver-client.ts'
export type {
  AnchorPeerEndpoint,
  BlockReceiver,
  BlockVerdict,
  ChannelMember,
  ChannelMembership,
  CommittedBlocks,
  DeliverEndpoint,
  DirectoryEntry,
  Dissemination,
  NodeDirectory,
  OrdererSource,
  PeerChannelHost,
  PeerChannelInfo,
  PeerLocator,
  VerificationResult,
  VerifyBlockOptions,
} from '../ports/dissemination.ts'
export { definePlugin, type PluginContext, type PluginFactory } from '../ports/plugin.ts'
