// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/storage/files`: the block store in files.

export type { BlockFilesOptions } from '../block-store/block-file-store.ts'
export { fileBlockStore, fileBlockStore as default } from '../block-store/plugin.ts'
