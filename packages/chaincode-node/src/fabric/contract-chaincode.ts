import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'
import { readContractPackage } from './contract-package.ts'
import type { ShimChaincode } from './shim-chaincode.ts'
import type { ShimPackage } from './shim-package.ts'

type ContractClass = new () => unknown
type Dispatcher = new (
  contracts: ContractClass[],
  serializers: Serializers,
  metadata?: object,
  title?: string,
  version?: string,
) => ShimChaincode

/** The serializers for arguments and results by name, and the name of the one that transactions use. */
interface Serializers {
  readonly transaction: string
  readonly serializers: Readonly<Record<string, unknown>>
}

export interface ContractOptions {
  /** The file URL of the contracts' own module, whose package provides their metadata. */
  readonly module: string | undefined
  /** The module's `serializers` export. */
  readonly serializers: unknown
}

/** The metadata that fabric-contract-api's decorators store globally, where two chaincodes would collide. */
const SHARED = ['fabric:default', 'fabric:objects', 'fabric:info'] as const
type Shared = ReadonlyMap<string, unknown>

/** The metadata of contracts that were loaded before. Their modules are cached, so their decorators do not run again. */
const remembered = new WeakMap<ContractClass, Shared>()

interface MetadataReflect {
  getOwnMetadata?(name: string, target: object): unknown
  defineMetadata?(name: string, value: unknown, target: object): void
  deleteMetadata?(name: string, target: object): boolean
}

/**
 * Creates fabric-shim's dispatcher for fabric-contract-api contract classes, as `fabric-chaincode-node start` does for a
 * package.
 *
 * @throws ChaincodeError CHAINCODE_LOAD_FAILED
 */
export async function contractChaincode(
  name: string,
  shim: ShimPackage,
  contracts: readonly ContractClass[],
  { module, serializers: own }: ContractOptions,
): Promise<ShimChaincode> {
  try {
    const Dispatcher = shim.require('./lib/contract-spi/chaincodefromcontract.js') as Dispatcher
    const serializers = withStandard(own as Partial<Serializers> | undefined, repairSerializer(shim))
    const { metadata, title, version } = (module !== undefined && (await readContractPackage(module, shim.require))) || {}
    const shared = remembered.get(contracts[0]!) ?? readShared()
    remembered.set(contracts[0]!, shared)
    writeShared(shared)
    // The dispatcher adds a contract of its own to the list.
    return new Dispatcher([...contracts], serializers, metadata, title, version)
  } catch (cause) {
    const message = `the contracts of chaincode ${name} could not be loaded: ${(cause as Error)?.message}`
    throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: name }, { cause })
  }
}

function withStandard(own: Partial<Serializers> | undefined, jsonSerializer: unknown): Serializers {
  if (own === undefined) return { transaction: 'jsonSerializer', serializers: { jsonSerializer } }
  if (!own.transaction) throw new Error("its 'serializers' export has no 'transaction' property that names the serializer to use")
  return { transaction: own.transaction, serializers: { ...own.serializers, jsonSerializer } }
}

/**
 * Returns the JSON serializer of the fabric-contract-api that fabric-shim uses. It needs two functions that
 * class-transformer 0.4.1, which a plain install gets, exports only under new names; without them, class-typed
 * parameters fail. This restores the old names and evaluates the serializer again. The methods are copied to the
 * existing class, because contracts may have derived from it.
 */
export function repairSerializer({ require: requireOfShim }: ShimPackage): unknown {
  const api = requireOfShim.resolve('fabric-contract-api')
  const requireOfApi = createRequire(api)
  const transformer = requireOfApi('class-transformer') as Record<string, unknown>
  const { JSONSerializer } = requireOfShim(api) as { JSONSerializer: SerializerClass }
  if (typeof transformer.plainToClass === 'function') return JSONSerializer
  transformer.plainToClass = transformer.plainToInstance
  transformer.classToPlain = transformer.instanceToPlain
  const file = requireOfApi.resolve('./lib/jsontransactionserializer.js')
  const repaired: { exports?: SerializerClass } = {}
  // `require` is bypassed because Jest's module cache cannot be cleared.
  new Function('require', 'module', readFileSync(file, 'utf8'))(createRequire(file), repaired)
  const { constructor: _, ...methods } = Object.getOwnPropertyDescriptors(repaired.exports!.prototype)
  Object.defineProperties(JSONSerializer.prototype, methods)
  return JSONSerializer
}

type SerializerClass = { readonly prototype: object }

/** Clears the global decorator metadata, so that the next contract module starts clean. */
export function clearSharedMetadata(): void {
  writeShared(new Map())
}

function readShared(): Shared {
  const reflect = Reflect as MetadataReflect
  return new Map(SHARED.map((name) => [name, reflect.getOwnMetadata?.(name, globalThis)]))
}

function writeShared(shared: Shared): void {
  const reflect = Reflect as MetadataReflect
  for (const name of SHARED) {
    const value = shared.get(name)
    if (value === undefined) reflect.deleteMetadata?.(name, globalThis)
    else reflect.defineMetadata?.(name, value, globalThis)
  }
}
