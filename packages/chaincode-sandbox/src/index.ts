import { fileURLToPath } from 'node:url'
import {
  ChaincodeError,
  type ChaincodeInstance,
  type ChaincodeRuntime,
  type ChaincodeSource,
  definePlugin,
  type PluginContext,
} from '@heddle/api/chaincode-runtime'
import { nodePathsOf } from '@heddle/chaincode-node'
import { runtimeStopped, SandboxedChaincode } from './sandboxed-chaincode.ts'

/** The limits of the sandbox. `fuel` and `memoryLimit` must be equal on all endorsers, or their results can differ. */
export interface SandboxOptions {
  /** The work that one invocation may do, in units of about one bytecode instruction. Default: 50,000,000. */
  readonly fuel?: number
  /** The memory of one invocation in MiB, including the engine and the loaded code. Default: 64. */
  readonly memoryLimit?: number
  /** How many invocations of one chaincode may be in flight, each with its own memory. Further ones wait. Default: 32. */
  readonly concurrency?: number
}

const DEFAULTS: Required<SandboxOptions> = { fuel: 50_000_000, memoryLimit: 64, concurrency: 32 }

class SandboxRuntime implements ChaincodeRuntime {
  readonly name = 'sandbox'
  private readonly context: PluginContext
  private readonly options: Required<SandboxOptions>
  private readonly chaincodes = new Set<SandboxedChaincode>()
  private isStopped = false

  constructor(context: PluginContext, options: SandboxOptions) {
    this.context = context
    this.options = { ...DEFAULTS, ...options }
  }

  async start(): Promise<void> {}

  async stop(): Promise<void> {
    this.isStopped = true
    await Promise.all([...this.chaincodes].map((chaincode) => chaincode.close()))
  }

  async load(name: string, source: ChaincodeSource): Promise<ChaincodeInstance> {
    if (this.isStopped) throw runtimeStopped()
    if (source.kind !== 'module' || !source.url.startsWith('file:')) {
      const message = `chaincode ${name} cannot run in the sandbox, which loads only JavaScript and TypeScript files; name its main file or folder with 'module'`
      throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: name, kind: source.kind })
    }
    const { mspId, environment } = this.context
    const { fuel, memoryLimit, concurrency } = this.options
    const setup = {
      name,
      mspId,
      code: fileURLToPath(source.url),
      node: nodePathsOf(this.context),
      export: source.export,
      fuel,
      memoryLimitBytes: memoryLimit * 2 ** 20,
    }
    const logger = environment.logger.child({ subsystem: 'sandbox' })
    const chaincode: SandboxedChaincode = new SandboxedChaincode(setup, concurrency, { clock: environment.clock, logger }, () =>
      this.chaincodes.delete(chaincode),
    )
    this.chaincodes.add(chaincode)
    try {
      await chaincode.loaded()
    } catch (error) {
      // The thread of a failed load ends by itself.
      this.chaincodes.delete(chaincode)
      throw error
    }
    return chaincode
  }
}

/**
 * A chaincode runtime for untrusted JavaScript. It interprets the code with QuickJS in WebAssembly, without files, network
 * or environment. Every invocation starts from the same state, and ends at the same point on every peer if it exceeds a limit.
 */
export const sandbox = definePlugin<'chaincodeRuntime', SandboxOptions>({
  name: '@heddle/chaincode-sandbox',
  provides: 'chaincodeRuntime',
  capabilities: { isolated: true, sandboxed: true },
  options: {
    type: 'object',
    additionalProperties: false,
    properties: {
      fuel: {
        type: 'integer',
        minimum: 100_000,
        // The counter has 32 bits.
        maximum: 2_000_000_000,
        default: DEFAULTS.fuel,
        description: 'Work that one invocation may do, in units of about one bytecode instruction.',
      },
      memoryLimit: {
        type: 'integer',
        minimum: 8,
        maximum: 1024,
        default: DEFAULTS.memoryLimit,
        description: 'Memory of one invocation in MiB, including the engine and the loaded code.',
      },
      concurrency: {
        type: 'integer',
        minimum: 1,
        maximum: 1024,
        default: DEFAULTS.concurrency,
        description: 'Invocations of one chaincode that may be in flight. Further ones wait.',
      },
    },
  },
  create: (context, options) => new SandboxRuntime(context, options),
})

export default sandbox
