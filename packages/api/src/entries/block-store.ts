// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/api/block-store`: for block store plugins.

export { type BlockStore, type ChainStart, PrunedError, type TransactionLocation } from '../ports/block-store.ts'
export { BlockStoreError } from '../ports/block-store-errors.ts'
export { type BlockStoreProvider, definePlugin, type PluginContext, type PluginFactory } from '../ports/plugin.ts'
