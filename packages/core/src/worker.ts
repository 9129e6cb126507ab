// `@heddle/core/worker`: the code that runs chaincode in threads and processes, without the rest of core.
export { type ProcessSetup, runChaincodeProcess } from './adapters/chaincode/process/process-main.ts'
export { WorkerRuntime, type WorkerRuntimeOptions, workerRuntime } from './adapters/chaincode/worker/worker-runtime.ts'
export { systemClock } from './adapters/environment/clock.ts'
