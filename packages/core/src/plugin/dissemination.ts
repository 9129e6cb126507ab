// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/core/plugin/dissemination`: for dissemination plugins.

export { DeliverClient, type DeliverClientOptions, type DeliverSink } from '../adapters/dissemination/deliver-client.ts'
export { BlockRefused } from '../channel/block/errors.ts'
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
