import { ChaincodeError, type ChaincodeResponse, type ChaincodeRuntime, definePlugin } from '@heddle/api/chaincode-runtime'
import type { Environment } from '@heddle/api/utilities'
import { ChaincodeStub, loadChaincode, thrownResponse, toResponse } from '@heddle/chaincode-node'

/** @param slow the duration in milliseconds from which an invocation is logged */
function createRuntime(mspId: string, { clock, logger }: Pick<Environment, 'clock' | 'logger'>, slow: number): ChaincodeRuntime {
  let stopped = false
  return {
    name: 'PLUGIN_NAME',
    start: async () => {},
    async stop() {
      stopped = true
    },
    async load(name, source) {
      const chaincode = await loadChaincode(name, source)
      return {
        async invoke(invocation, ledger): Promise<ChaincodeResponse> {
          if (stopped) throw new ChaincodeError('CHAINCODE_RUNTIME_STOPPED', 'the runtime was stopped')
          const stub = new ChaincodeStub(invocation, ledger, mspId)
          const started = clock.monotonic()
          let returned: unknown
          try {
            returned = await (invocation.isInit ? chaincode.init(stub) : chaincode.invoke(stub))
          } catch (thrown) {
            return thrownResponse(thrown)
          } finally {
            const milliseconds = clock.monotonic() - started
            if (milliseconds >= slow) logger.warn({ chaincode: name, milliseconds }, 'slow invocation')
          }
          return toResponse(returned)
        },
        close: async () => {},
      }
    },
  }
}

export default definePlugin({
  name: 'PLUGIN_NAME',
  provides: 'chaincodeRuntime',
  capabilities: { isolated: false },
  options: { type: 'object', properties: { slow: { type: 'number', minimum: 0, default: 100 } }, additionalProperties: false },
  create: ({ mspId, environment }, options: { slow?: number }) => createRuntime(mspId, environment, options.slow ?? 100),
})
