import { PLUGIN_API, type Plugin } from '@heddle/api'
import type { Clock } from '@heddle/api/utilities'
import { POOL_OPTIONS, PooledRuntime, type WorkerRuntimeOptions } from './pooled-runtime.ts'
import { THREADS } from './thread-isolate.ts'

export type { WorkerRuntimeOptions }

/** Runs each chaincode in worker threads. The peer survives its crashes and loops, but the chaincode has all rights of the peer. */
export class WorkerRuntime extends PooledRuntime {
  /** @param mspId the result of the stub's `getMspID` */
  constructor(mspId: string, clock: Clock, options: WorkerRuntimeOptions = {}) {
    super(THREADS, mspId, clock, options)
  }
}

/** The plugin for the worker runtime. */
export const workerRuntime: Plugin<'chaincodeRuntime', WorkerRuntimeOptions> = {
  name: '@heddle/chaincode-node/worker',
  provides: 'chaincodeRuntime',
  api: PLUGIN_API,
  capabilities: { isolated: true },
  options: {
    type: 'object',
    additionalProperties: false,
    properties: POOL_OPTIONS,
  },
  create: (context, options) => new WorkerRuntime(context.mspId, context.environment.clock, options),
}
