// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/chaincode-node/process`: the program that runs chaincode in a child process.

export { systemClock } from '@heddle/api/internal/environment/clock'
export { type ProcessSetup, runChaincodeProcess } from '../runtimes/process/process-main.ts'
