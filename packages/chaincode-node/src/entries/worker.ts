// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/chaincode-node/worker`: the runtime that runs chaincode in worker threads.

export {
  WorkerRuntime,
  type WorkerRuntimeOptions,
  workerRuntime,
  workerRuntime as default,
} from '../runtimes/worker/worker-runtime.ts'
