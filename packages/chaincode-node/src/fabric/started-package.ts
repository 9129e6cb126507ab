import { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'
import type { LoadedChaincode } from '../shim/chaincode.ts'
import { repairSerializer } from './contract-chaincode.ts'
import { fatalListeners, removeListeners } from './loaded-packages.ts'
import { runOnShim, type ShimChaincode } from './shim-chaincode.ts'
import { findShim, silenceShim } from './shim-package.ts'

/**
 * Prepares this process for the entry point of a Fabric package, which runs next. When the entry point hands its
 * chaincode to fabric-shim, the shim is connected in memory instead of dialing the peer or listening for it.
 *
 * @param entry the file URL of the entry point
 * @returns the chaincode, once the entry point has started it
 * @throws ChaincodeError CHAINCODE_LOAD_FAILED
 */
export function interceptStart(name: string, entry: string): Promise<LoadedChaincode> {
  const shim = findShim(name, entry)
  if (shim === undefined) {
    const message = `chaincode ${name} cannot find fabric-shim; add it to the dependencies in package.json`
    throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: name })
  }
  const listeners = fatalListeners()
  const exported = shim.require('./index.js') as object
  repairSerializer(shim)
  silenceShim(shim)
  const commands = shim.require('./lib/contract-spi/bootstrap.js') as { bootstrap(): Promise<void> }
  // The loggers would swallow an exception of the entry point.
  removeListeners(listeners)
  const { promise, resolve, reject } = Promise.withResolvers<LoadedChaincode>()
  const start = (chaincode: ShimChaincode): void => {
    if (typeof chaincode?.Invoke !== 'function') throw new Error('the chaincode must be an object with an Invoke method')
    resolve(runOnShim(name, shim, chaincode))
  }
  Object.assign(exported, { start, server: (chaincode: ShimChaincode) => ({ start: async () => start(chaincode) }) })
  // Depending on its version, fabric-chaincode-node hides this failure or buries it under its usage text.
  const bootstrap = commands.bootstrap.bind(commands)
  commands.bootstrap = () => bootstrap().catch(reject)
  return promise
}
