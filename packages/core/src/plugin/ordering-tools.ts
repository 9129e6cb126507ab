// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/core/plugin/ordering-tools`: batching, Fabric's consensus metadata, and the driver of `orderingFromLeader`.

export type { OrderingFromDriverOptions } from '../adapters/leader-protocol/ordering-from-leader.ts'
export { bftQuorum, consenterMapping, findConsenter } from '../channel/config/consenters.ts'
export { parseDuration } from '../channel/config/duration.ts'
export {
  DEFAULT_RAFT_OPTIONS,
  etcdraftMetadata,
  type RaftConsenter,
  readEtcdraftMetadata,
  setConsensusMetadata,
} from '../channel/genesis/consensus-metadata.ts'
export { addBlockSigners } from '../channel/update/edit-config.ts'
export { type BatchingOptions, BatchPacer, type BatchPacerDeps, resolveBatching } from '../flow/order/batch-pacer.ts'
export { BatchCutter } from '../flow/order/block-cutter.ts'
export { claimEpochFolder } from '../flow/order/epoch-folder.ts'
export type { BlockFollower, BlockFollowerDeps } from '../flow/order/leader/block-follower.ts'
export type { LeaderDriver, LeaderPipeline, Proposal } from '../flow/order/leader/driver.ts'
export {
  type Forward,
  type ForwardAck,
  type ForwardedEnvelope,
  type HeightRequest,
  type HeightResponse,
  type PipelineMessage,
  pipelineMessages,
  type Rejection,
} from '../flow/order/leader/pipeline-messages.ts'
export { MAX_CONFIG_SIZE_FACTOR } from '../flow/order/limits.ts'
export { replayKey } from '../flow/order/replay-key.ts'
export { queueWeight, submissionOf } from '../flow/order/submission.ts'
export { uniqueNumber } from '../flow/order/unique-number.ts'
export type { OrderingLoad } from '../ports/ordering-service.ts'
