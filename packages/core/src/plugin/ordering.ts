// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/core/plugin/ordering`: for ordering plugins that build on a log or on a leader-based protocol.

export { listMembers } from '../adapters/leader-protocol/member-list.ts'
export { type OrderingFromLeaderOptions, orderingFromLeader } from '../adapters/leader-protocol/ordering-from-leader.ts'
export { type BatchingConfig, batchingProperties } from '../flow/order/batch-pacer.ts'
export { LogError, OrderError } from '../flow/order/errors.ts'
export type { LeaderTiming } from '../flow/order/leader/driver.ts'
export type { AppendLimits } from '../flow/order/log/log-producer.ts'
export { compareBytes } from '../flow/order/log/log-record.ts'
export { type OrderingFromLogOptions, orderingFromLog } from '../flow/order/log/ordering-from-log.ts'
export type { LeaderHost, LeaderProtocol } from '../ports/leader-protocol.ts'
export type { LogChannel, LogRecord, OrderedLog, OrderedLogProvider, Position } from '../ports/ordered-log.ts'
export type { Consenter, OrderingCapabilities } from '../ports/ordering-service.ts'
export { definePlugin, type GenesisNode, type PluginContext, type PluginFactory } from '../ports/plugin.ts'
