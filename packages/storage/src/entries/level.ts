// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/storage/level`: the state database on LevelDB.

export type { LevelStateOptions } from '../state-db/level/level-state-db.ts'
export { levelStateDb, levelStateDb as default } from '../state-db/level/plugin.ts'
