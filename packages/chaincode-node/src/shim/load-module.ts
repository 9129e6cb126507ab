import { fileURLToPath } from 'node:url'
import type { ChaincodeSource } from '@heddle/api/chaincode-runtime'
import { Mutex } from '@heddle/api/internal/concurrency/mutex'
import { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'
import { fatalListeners, removeListeners, removeLoggers, startedChaincode } from '../fabric/loaded-packages.ts'
import type { ShimChaincode } from '../fabric/shim-chaincode.ts'
import { findShim, setDefaultLogLevel } from '../fabric/shim-package.ts'
import { asChaincode, instanceOf, type LoadedChaincode } from './chaincode.ts'
import { TO_UNCONFINE } from './unconfine.ts'

/** Serializes loading, because the decorators of contract modules write to shared global metadata. */
const loadMutex = new Mutex()

/**
 * Loads a chaincode from its source into this thread. Contracts, and chaincode with an `Invoke` method, run on the
 * fabric-shim that they resolve: they get that shim's own stub for the invocation and ledger of the stub that is passed.
 *
 * @throws ChaincodeError CHAINCODE_LOAD_FAILED
 */
export function loadChaincode(name: string, source: ChaincodeSource): Promise<LoadedChaincode> {
  return loadMutex.run(() => load(name, source))
}

function load(name: string, source: ChaincodeSource): Promise<LoadedChaincode> {
  switch (source.kind) {
    case 'object':
      return prepare(name, source.value, source.base, false)
    case 'module':
      return loadModule(name, source)
    default: {
      const message = `chaincode ${name} is a ${source.kind} and needs a runtime for chaincode in other processes`
      throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: name, kind: source.kind })
    }
  }
}

async function loadModule(name: string, source: ChaincodeSource & { kind: 'module' }): Promise<LoadedChaincode> {
  const listeners = fatalListeners()
  setDefaultLogLevel()
  try {
    return await prepare(name, await exported(name, source), source.url, true)
  } finally {
    removeLoggers(source.url, listeners)
  }
}

/** Returns the location of an error in the chaincode's own files: the first stack frame outside Node. */
function errorLocation(cause: unknown): string {
  const stack = String((cause as Error | undefined)?.stack ?? '')
  // For a compile error, Node writes the file and line above the message.
  const [, compiled] = /^((?:\/|[A-Za-z]:\\|file:).+:\d+)\n/.exec(stack) ?? []
  const [, frame] = /^ +at (?:.*\()?((?!node:)[^()\n]+:\d+:\d+)\)?$/m.exec(stack) ?? []
  const location = compiled ?? frame
  return location === undefined ? '' : ` (${location})`
}

/** Returns a hint for uncompiled TypeScript. For decorators, Node reports only "Invalid or unexpected token". */
function typeScriptHint(file: string, cause: unknown): string {
  if (!/\.[cm]?ts$/.test(file) || (cause as Error | undefined)?.name !== 'SyntaxError') return ''
  return '; Node runs TypeScript by stripping types, so code with decorators, enums or the like must be compiled: compile it and name the JavaScript file'
}

/** Returns a hint for what Node's permission model has refused, such as a native addon. */
function confinementHint(cause: unknown): string {
  const { code, message } = (cause ?? {}) as NodeJS.ErrnoException
  const isRefused = code === 'ERR_ACCESS_DENIED' || code === 'ERR_DLOPEN_DISABLED'
  return isRefused && !String(message).includes(TO_UNCONFINE) ? `. ${TO_UNCONFINE}` : ''
}

async function exported(name: string, source: ChaincodeSource & { kind: 'module' }): Promise<unknown> {
  let loaded: Record<string, unknown>
  try {
    loaded = await import(source.url)
  } catch (cause) {
    // An unsupported shim is the likelier cause, and has a better message.
    if (/fabric-shim|peer\.address/.test(String((cause as Error)?.stack))) findShim(name, source.url)
    const started = await startedChaincode(source.url, cause)
    if (started !== undefined) return started
    // Add the location, because V8's message does not include it.
    const location = source.url.startsWith('file:') ? fileURLToPath(source.url) : source.url
    const message = `the module of chaincode ${name}, ${location}, could not be loaded: ${(cause as Error)?.message}${errorLocation(cause)}${typeScriptHint(location, cause)}${confinementHint(cause)}`
    throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: name, url: source.url }, { cause })
  }
  const wanted = source.export ?? 'default'
  const value = source.export === undefined ? defaultExport(loaded) : loaded[source.export]
  if (value === undefined) {
    const message = `the module of chaincode ${name} has no export '${wanted}'; export the contract under that name, or name its export with the setting 'export'`
    throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: name, url: source.url, export: wanted })
  }
  return value
}

async function prepare(name: string, value: unknown, base: string | undefined, isModule: boolean): Promise<LoadedChaincode> {
  const contracts = contractsOf(value)
  const instance = contracts === undefined ? instanceOf(name, value) : undefined
  if (contracts === undefined && !isForShim(instance)) return asChaincode(name, instance)
  const shim = findShim(name, base)
  if (shim === undefined) {
    if (contracts === undefined) return asChaincode(name, instance)
    const message = `the contracts of chaincode ${name} need fabric-shim: install it next to fabric-contract-api, in the same version`
    throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: name })
  }
  setDefaultLogLevel()
  const { runOnShim } = await import('../fabric/shim-chaincode.ts')
  const { clearSharedMetadata, contractChaincode } = await import('../fabric/contract-chaincode.ts')
  const listeners = fatalListeners()
  try {
    if (contracts === undefined) return await runOnShim(name, shim, instance as ShimChaincode)
    const { serializers } = value as { serializers?: unknown }
    const module = isModule && base?.startsWith('file:') ? base : undefined
    const dispatcher = await contractChaincode(name, shim, contracts, { module, serializers })
    // Clear the metadata only after a module. Classes that were passed in ran their decorators at an unknown time.
    if (isModule) clearSharedMetadata()
    return await runOnShim(name, shim, dispatcher)
  } finally {
    removeListeners(listeners)
  }
}

function isForShim(value: unknown): boolean {
  const { invoke, Invoke } = (value ?? {}) as { invoke?: unknown; Invoke?: unknown }
  return typeof value === 'object' && typeof Invoke === 'function' && typeof invoke !== 'function'
}

/**
 * Returns the object with the `contracts` list of a fabric-contract-api package, else the default export, else the
 * module itself.
 */
function defaultExport(loaded: Record<string, unknown>): unknown {
  if (Array.isArray(loaded.contracts)) {
    // Node does not detect every named export of a CommonJS module.
    const exports = loaded.default as Record<string, unknown> | null | undefined
    return exports?.contracts === loaded.contracts ? exports : loaded
  }
  // A CommonJS module that was compiled from ES code has its default export one level down.
  const value = loaded.default as Record<string, unknown> | null | undefined
  if (typeof value === 'object' && value?.__esModule === true && value.default !== undefined) return value.default
  if (value !== undefined) return value
  return typeof loaded.invoke === 'function' || typeof loaded.Invoke === 'function' ? loaded : undefined
}

type ContractClass = new () => unknown

/**
 * Returns the contract classes of a value, which may be a subclass of Contract, a list of them, or an object with a
 * `contracts` list.
 */
function contractsOf(value: unknown): ContractClass[] | undefined {
  const list = Array.isArray(value) ? value : ((value as { contracts?: unknown } | null | undefined)?.contracts ?? [value])
  if (!Array.isArray(list) || list.length === 0 || !list.every(isContractClass)) return undefined
  return [...list] as ContractClass[]
}

/** Detects a contract class by its methods, because it may derive from any copy of the package. */
function isContractClass(value: unknown): boolean {
  const prototype = typeof value === 'function' ? (value.prototype as Record<string, unknown> | undefined) : undefined
  return ['createContext', 'getName', 'beforeTransaction', 'unknownTransaction'].every(
    (name) => typeof prototype?.[name] === 'function',
  )
}
