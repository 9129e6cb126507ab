// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/chaincode-node/process`: the runtime that runs modules in confined processes, and the program of a project's process.

export { systemClock } from '@heddle/api/internal/environment/clock'
export { type ProcessSetup, runChaincodeProcess } from '../runtimes/process/process-main.ts'
export { default, type ProcessRuntimeOptions } from '../runtimes/process/process-runtime.ts'
