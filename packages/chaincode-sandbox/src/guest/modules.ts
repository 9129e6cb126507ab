import { ChaincodeError, ChaincodeStub, defineChaincode, KeyEndorsementPolicy } from '@heddle/chaincode-node/stub'
import type { ProvidedModule } from '../program/program.ts'
import { Buffer, TextDecoder, TextEncoder } from './buffer.ts'
import * as crypto from './crypto.ts'
import { logger, shim } from './fabric.ts'
import { host } from './host.ts'
import { format, inspect } from './inspect.ts'

export type Exports = Record<string, unknown>

interface Module {
  readonly id: string
  exports: unknown
}

const PROVIDED: Readonly<Record<ProvidedModule, unknown>> = {
  'sandbox:buffer': { Buffer },
  'sandbox:console': console,
  'sandbox:crypto': { ...crypto },
  'sandbox:process': process,
  'sandbox:util': { format, inspect, TextDecoder, TextEncoder },
  'sandbox:core': { ChaincodeError, ChaincodeStub, defineChaincode, KeyEndorsementPolicy },
  'sandbox:fabric-logger': logger,
  'sandbox:fabric-shim': shim,
  'sandbox:fabric-policy': KeyEndorsementPolicy,
  'sandbox:empty': {},
}

const modules = new Map<string, Module>(Object.entries(PROVIDED).map(([id, exports]) => [id, { id, exports }]))
let main: Module | undefined

/** Evaluates a CommonJS module, unless that has happened, and returns its exports. The first one is the main module. */
export function load(id: string): unknown {
  const known = modules.get(id)
  if (known !== undefined) return known.exports
  const module: Module = { id, exports: {} }
  main ??= module
  const require = Object.assign((specifier: string) => load(resolve(id, specifier)), { main })
  modules.set(id, module)
  try {
    const evaluate = host<(...args: unknown[]) => void>('module', id)
    evaluate.call(module.exports, module.exports, require, module, `/${id}`, `/${id}`.replace(/\/[^/]*$/, '') || '/')
  } catch (error) {
    modules.delete(id)
    throw error
  }
  if (id.includes('node_modules/class-transformer/')) restoreOldNames(module.exports as Exports)
  return module.exports
}

/** Returns the ID of the module that a specifier names in another module. */
export const resolve = (importer: string, specifier: string): string => host('resolve', importer, specifier)

/** fabric-contract-api needs two functions that class-transformer 0.4.1, which a plain install gets, has renamed. */
function restoreOldNames(transformer: Exports): void {
  if (transformer.plainToInstance === undefined) return
  transformer.plainToClass ??= transformer.plainToInstance
  transformer.classToPlain ??= transformer.instanceToPlain
}
