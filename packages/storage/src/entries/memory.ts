// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/storage/memory`: the state database in memory.

export { memoryStateDb, memoryStateDb as default } from '../state-db/memory/plugin.ts'
