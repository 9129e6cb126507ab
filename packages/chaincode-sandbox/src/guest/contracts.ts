import type { ContractSupport } from '../program/program.ts'
import { host } from './host.ts'
import { type Exports, load, resolve } from './modules.ts'

interface Serializers {
  readonly transaction?: string
  readonly serializers?: object
}

interface ParameterSchema {
  readonly properties: { readonly prop: object }
  readonly components: { readonly schemas: unknown }
}

interface Implementation {
  readonly contractInstance?: { aroundTransaction?(...args: unknown[]): unknown }
  readonly dataMarshall?: { readonly components: unknown; readonly ajv: { compile(schema: ParameterSchema): unknown } }
}

/** The parts of fabric-shim's ChaincodeFromContract that the sandbox uses. */
interface Dispatcher {
  readonly contractImplementations: Readonly<Record<string, Implementation>>
  readonly metadata: {
    readonly contracts: Readonly<Record<string, { transactions?: { parameters?: { schema: object }[] }[] }>>
  }
}

/** Returns the contract classes of a value, which may be a subclass of Contract, a list of them, or an object with `contracts`. */
export function contractsOf(value: unknown): unknown[] | undefined {
  const list = Array.isArray(value) ? value : ((value as Exports | undefined)?.contracts ?? [value])
  const isContract = (each: unknown) => typeof each === 'function' && typeof each.prototype?.createContext === 'function'
  return Array.isArray(list) && list.length > 0 && list.every(isContract) ? [...list] : undefined
}

/** Creates the dispatcher of the project's own fabric-shim for contract classes. */
export function dispatcherOf(contracts: unknown[], own: Serializers | undefined, support: ContractSupport | undefined): object {
  if (support === undefined) throw new Error("its contracts need the package fabric-shim; add it to the project's dependencies")
  if (own !== undefined && !own.transaction)
    throw new Error("its 'serializers' export has no 'transaction' property that names the serializer to use")
  const { JSONSerializer } = load(resolve(support.dispatcher, 'fabric-contract-api')) as Exports
  const serializers = {
    transaction: own?.transaction ?? 'jsonSerializer',
    serializers: { ...own?.serializers, jsonSerializer: JSONSerializer },
  }
  const Dispatcher = load(support.dispatcher) as new (...args: unknown[]) => Dispatcher
  const dispatcher = new Dispatcher(contracts, serializers, JSON.parse(support.metadata), support.title, support.version)
  for (const [name, implementation] of Object.entries(dispatcher.contractImplementations)) {
    const transactions = dispatcher.metadata.contracts[name]?.transactions ?? []
    precompile(
      implementation,
      transactions.flatMap(({ parameters = [] }) => parameters.map(({ schema }) => schema)),
    )
    reportErrors(implementation)
  }
  return dispatcher
}

/** Compiles the validators of all parameters now. Otherwise every invocation would, because it starts from a snapshot. */
function precompile({ dataMarshall }: Implementation, schemas: readonly object[]): void {
  if (dataMarshall === undefined) return
  const { ajv, components } = dataMarshall
  const compile = ajv.compile.bind(ajv)
  const validators = new Map<object, unknown>()
  for (const prop of schemas) {
    try {
      validators.set(prop, compile({ properties: { prop }, components: { schemas: components } }))
    } catch {
      // As on Fabric, an invalid schema fails only the transaction that has it.
    }
  }
  ajv.compile = (schema) => validators.get(schema.properties.prop) ?? compile(schema)
}

/** Tells the host where a transaction function threw, because the dispatcher keeps only the message. */
function reportErrors({ contractInstance: contract }: Implementation): void {
  const around = contract?.aroundTransaction
  if (around === undefined) return
  Object.defineProperty(contract, 'aroundTransaction', {
    async value(...args: unknown[]) {
      try {
        return await around.apply(this, args)
      } catch (error) {
        reportStack(error)
        throw error
      }
    },
  })
}

export function reportStack(error: unknown): void {
  if (error instanceof Error && typeof error.stack === 'string') host('stack', error.stack)
}
