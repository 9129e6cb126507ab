// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/api/service`: for service plugins.

export type { HistoryEntry, HistoryOptions } from '../ports/history.ts'
export { definePlugin, type PluginContext, type PluginFactory } from '../ports/plugin.ts'
export type { BlockWriteSet } from '../ports/private-data.ts'
export type { CommitEvent, ResumeEvent, Service, ServiceEvent, ServiceHost, ServiceLedger } from '../ports/service.ts'
