// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/consensus-kit`: everything for an ordering plugin: the port, the engines for a log and for a leader, and batching.

export { definePlugin, type OrderingService, type PluginContext, type PluginFactory } from '@heddle/api'
export {
  DEFAULT_RAFT_OPTIONS,
  etcdraftMetadata,
  type RaftConsenter,
  readEtcdraftMetadata,
  setConsensusMetadata,
} from '@heddle/api/internal/channel/consensus-metadata'
export { bftQuorum, consenterMapping, findConsenter } from '@heddle/api/internal/channel/consenters'
export { parseDuration } from '@heddle/api/internal/channel/duration'
export { addBlockSigners } from '@heddle/api/internal/channel/edit-block-signers'
export { isUnreadable } from '@heddle/api/internal/files/unreadable'
export { BatchCutter } from '@heddle/api/internal/ordering/block-cutter'
export { LogError } from '@heddle/api/internal/ordering/errors'
export { MAX_CONFIG_SIZE_FACTOR } from '@heddle/api/internal/ordering/limits'
export { replayKey } from '@heddle/api/internal/ordering/replay-key'
export { queueWeight, submissionOf } from '@heddle/api/internal/ordering/submission'
export type { OrderingCapabilities } from '@heddle/api/internal/ports/consenter'
export type { LeaderHost, LeaderProtocol } from '@heddle/api/internal/ports/leader-protocol'
export type { LogChannel, LogRecord, OrderedLog, OrderedLogProvider, Position } from '@heddle/api/internal/ports/ordered-log'
export type { OrderingLoad } from '@heddle/api/internal/ports/ordering-service'
export type { GenesisNode } from '@heddle/api/internal/ports/plugin'
export {
  type Batch,
  type BatchDigest,
  type BlockCutter,
  type BlockDraft,
  type BlockProducer,
  type BlockProposalSupport,
  type BlockPuller,
  type BlockSignature,
  type ChainComparison,
  type ChannelHost,
  type ConfigSubmission,
  type Consenter,
  type ConsenterInfo,
  type Decided,
  type Decision,
  OrderError,
  type Ordered,
  type OrdererChannelInfo,
  type OrdererCluster,
  type OrderingConfig,
  type QuorumSupport,
  type Recovery,
  type RecoveryStanding,
  type Submission,
  type SubmissionChecker,
  type Tip,
} from '@heddle/api/ordering-service'
export {
  type BatchingConfig,
  type BatchingOptions,
  BatchPacer,
  type BatchPacerDeps,
  batchingProperties,
  resolveBatching,
} from './batching/batch-pacer.ts'
export { claimEpochFolder } from './epoch-folder.ts'
export type { BlockFollower, BlockFollowerDeps } from './leader/block-follower.ts'
export type { BatchProposal, LeaderDriver, LeaderPipeline, LeaderTiming } from './leader/driver.ts'
export { addRaftConsenter, raftConsenterOf, removeRaftConsenter } from './leader/edit-raft-consenters.ts'
export {
  type Forward,
  type ForwardAck,
  type ForwardedEnvelope,
  type HeightRequest,
  type HeightResponse,
  type PipelineMessage,
  pipelineMessages,
  type Rejection,
} from './leader/pipeline-messages.ts'
export { listMembers } from './leader-protocol/member-list.ts'
export {
  type OrderingFromDriverOptions,
  type OrderingFromLeaderOptions,
  orderingFromLeader,
} from './leader-protocol/ordering-from-leader.ts'
export type { AppendLimits } from './log/log-producer.ts'
export { compareBytes } from './log/log-record.ts'
export { type OrderingFromLogOptions, orderingFromLog } from './log/ordering-from-log.ts'
export { setAside } from './set-aside.ts'
export { uniqueNumber } from './unique-number.ts'
