// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/api/ordering-service`: the port of ordering plugins. They import `@heddle/consensus-kit`, which has these names too.

export { OrderError } from '../ordering/errors.ts'
export type { Consenter } from '../ports/consenter.ts'
export type {
  Batch,
  BatchDigest,
  BlockCutter,
  BlockDraft,
  BlockProducer,
  BlockProposalSupport,
  BlockPuller,
  BlockSignature,
  ChainComparison,
  ChannelHost,
  ConfigSubmission,
  ConsenterInfo,
  Decided,
  Decision,
  Ordered,
  OrdererChannelInfo,
  OrdererCluster,
  OrderingConfig,
  OrderingService,
  PeerTip,
  QuorumSupport,
  Submission,
  SubmissionChecker,
  Tip,
} from '../ports/ordering-service.ts'
export { definePlugin, type PluginContext, type PluginFactory } from '../ports/plugin.ts'
export type { Recovery } from '../ports/recovery.ts'
