// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/chaincode-node/confined`: the runtime `process`, which runs chaincode modules in confined child processes.

export { default, type ProcessRuntimeOptions } from '../runtimes/process/process-runtime.ts'
