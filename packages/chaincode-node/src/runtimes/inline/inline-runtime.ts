import type { ChaincodeInstance, ChaincodeRuntime } from '@heddle/api'
import { PLUGIN_API, type Plugin } from '@heddle/api'
import type { ChaincodeResponse, ChaincodeSource, Invocation, LedgerAccess } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import type { Awaitable } from '@heddle/api/utilities'
import type { LoadedChaincode } from '../../shim/chaincode.ts'
import { ChaincodeStub } from '../../shim/chaincode-stub.ts'
import { loadChaincode } from '../../shim/load-module.ts'
import { thrownResponse, toResponse } from '../../shim/response.ts'

/**
 * Runs chaincode on the host's own thread. It is the fastest runtime and suits trusted code, as in tests.
 *
 * An exception or rejection becomes a response with status 500, and an invocation that never settles is abandoned at
 * the timeout. However, an endless loop blocks the host, process.exit terminates it, and an error outside an invocation
 * (in a timer or an unawaited promise) is the host's. The worker runtime isolates all of these.
 */
export class InlineRuntime implements ChaincodeRuntime {
  readonly name = 'inline'
  private readonly mspId: string
  private stopped = false

  /** @param mspId the result of the stub's `getMspID` */
  constructor(mspId: string) {
    this.mspId = mspId
  }

  async start(): Promise<void> {}

  async stop(): Promise<void> {
    this.stopped = true
  }

  async load(name: string, source: ChaincodeSource): Promise<ChaincodeInstance> {
    const chaincode = await loadChaincode(name, source)
    return new InlineChaincode(chaincode, this.mspId, () => this.stopped)
  }
}

class InlineChaincode implements ChaincodeInstance {
  /** Code on the host's own thread cannot be interrupted. */
  readonly usesSignal = false
  private readonly chaincode: LoadedChaincode
  private readonly mspId: string
  private readonly isStopped: () => boolean

  constructor(chaincode: LoadedChaincode, mspId: string, isStopped: () => boolean) {
    this.chaincode = chaincode
    this.mspId = mspId
    this.isStopped = isStopped
  }

  invoke(invocation: Invocation, ledger: LedgerAccess): Awaitable<ChaincodeResponse> {
    if (this.isStopped()) throw new ChaincodeError('CHAINCODE_RUNTIME_STOPPED', 'the runtime of the chaincode was stopped')
    let returned: unknown
    try {
      const stub = new ChaincodeStub(invocation, ledger, this.mspId)
      returned = invocation.isInit ? this.chaincode.init(stub) : this.chaincode.invoke(stub)
      // Accept any thenable, as `await` does.
      if (typeof (returned as PromiseLike<unknown> | undefined)?.then === 'function') {
        return Promise.resolve(returned as PromiseLike<unknown>).then(toResponse, thrownResponse)
      }
    } catch (thrown) {
      return thrownResponse(thrown)
    }
    return toResponse(returned)
  }

  async close(): Promise<void> {}
}

/** The plugin for the inline runtime. */
export const inlineRuntime: Plugin<'chaincodeRuntime', Record<never, never>> = {
  name: '@heddle/chaincode-node/inline',
  provides: 'chaincodeRuntime',
  api: PLUGIN_API,
  capabilities: { isolated: false },
  options: { type: 'object', properties: {}, additionalProperties: false },
  create: (context) => new InlineRuntime(context.mspId),
}
