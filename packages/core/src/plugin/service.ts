// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/core/plugin/service`: for service plugins.

export type { GatewayConnection } from '../client/connection.ts'
export { listState, queryState, type StatePage, type StatePageOptions } from '../flow/endorse/state-pages.ts'
export type { RecoveryStatus } from '../flow/order/recovery/channel-recovery.ts'
export type { LedgerReader } from '../node/peer/ledger-reader.ts'
export type { LocalUser, PeerHost } from '../node/peer/service-plugins/peer-host.ts'
export type { ServiceProgress, ServiceStatus } from '../node/peer/service-plugins/service.ts'
export type {
  Advice,
  AssessedNode,
  ChainAgreement,
  ChaincodeStatus,
  ChannelFinding,
  ChannelNode,
  ChannelStatus,
  FindingKind,
  NodeDetails,
  StatusCaller,
} from '../node/status/channel-status.ts'
export type { RemedyStep } from '../node/status/remedy-steps.ts'
export { definePlugin, type PluginContext, type PluginFactory } from '../ports/plugin.ts'
export type { CommitEvent, ResumeEvent, Service, ServiceEvent, ServiceHost, ServiceLedger } from '../ports/service.ts'
