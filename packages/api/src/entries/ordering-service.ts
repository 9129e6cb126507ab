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
  QuorumSupport,
  Submission,
  SubmissionChecker,
  Tip,
} from '../ports/ordering-service.ts'
export { definePlugin, type PluginContext, type PluginFactory } from '../ports/plugin.ts'
export type { ChainComparison, Recovery, RecoveryStanding } from '../ports/recovery.ts'
