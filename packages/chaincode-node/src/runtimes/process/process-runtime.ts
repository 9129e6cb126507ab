import { PLUGIN_API, type Plugin } from '@heddle/api'
import { nodePathsOf } from '../../confinement/read-policy.ts'
import type { IsolateKind } from '../worker/isolate.ts'
import { POOL_OPTIONS, PooledRuntime, type WorkerRuntimeOptions } from '../worker/pooled-runtime.ts'
import { type ProcessDeps, ProcessIsolate } from './process-isolate.ts'

/** The options of the built-in plugin `process`. Each of its `threads` is a process of its own. */
export interface ProcessRuntimeOptions extends WorkerRuntimeOptions {
  /** The environment variables of the chaincode, which gets none of the peer's. */
  readonly env?: Readonly<Record<string, string>>
}

/** Confined child processes. */
export function processes(deps: ProcessDeps): IsolateKind {
  return { name: 'process', start: (...parameters) => new ProcessIsolate(...parameters, deps) }
}

/** The plugin that runs each chaincode module in a confined process, which can read neither the node's keys nor its environment. */
const processRuntime: Plugin<'chaincodeRuntime', ProcessRuntimeOptions> = {
  name: '@heddle/chaincode-node/process',
  provides: 'chaincodeRuntime',
  api: PLUGIN_API,
  capabilities: { isolated: true, confined: true },
  options: {
    type: 'object',
    additionalProperties: false,
    properties: {
      ...POOL_OPTIONS,
      threads: { ...POOL_OPTIONS.threads, description: 'Threads for each chaincode, each in a process of its own.' },
      env: {
        type: 'object',
        additionalProperties: { type: 'string' },
        description: "Environment variables for chaincode, which gets none of the peer's.",
      },
    },
  },
  create(context, { env = {}, ...options }) {
    const kind = processes({ node: nodePathsOf(context), env })
    return new PooledRuntime(kind, context.mspId, context.environment.clock, options)
  },
}

export default processRuntime
