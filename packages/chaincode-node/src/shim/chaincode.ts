import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/internal/ports/chaincode-errors'
import type { ChaincodeStub } from './chaincode-stub.ts'
import { thrownResponse, toResponse } from './response.ts'

/**
 * A chaincode. Its functions may return bytes, a string or nothing, which is a success with that payload, or an object
 * with a numeric `status`, which is used as the response (as from fabric-shim's `shim.success` and `shim.error`). An
 * exception becomes a response with status 500.
 */
export interface Chaincode {
  /** Handles an init invocation. If it is absent, `invoke` is called instead. */
  init?(stub: ChaincodeStub): unknown
  invoke(stub: ChaincodeStub): unknown
}

/**
 * A function of a chaincode. It receives the stub and the string arguments, and returns bytes, a string, nothing, or a
 * value sent as JSON.
 */
export type ChaincodeFunction = (stub: ChaincodeStub, ...args: string[]) => unknown

/**
 * Creates a chaincode from named functions. The first argument of an invocation selects the function, and the rest are
 * its arguments. A call with too few is refused; give a parameter a default value to make it optional.
 *
 * @example
 * export default defineChaincode({
 *   async set(stub, key, value) { await stub.putState(key, value) },
 *   async get(stub, key) { return await stub.getState(key) },
 * })
 */
export function defineChaincode(functions: Readonly<Record<string, ChaincodeFunction>>): Chaincode {
  const table = new Map(Object.entries(functions))
  return {
    invoke(stub) {
      const { fcn, params } = stub.getFunctionAndParameters()
      const called = table.get(fcn)
      if (called === undefined) throw new Error(`there is no function '${fcn}'; there are ${[...table.keys()].join(', ')}`)
      const needed = called.length - 1
      if (params.length < needed)
        throw new Error(`'${fcn}' needs ${needed} argument${needed === 1 ? '' : 's'}, but got ${params.length}`)
      const returned = called.call(functions, stub, ...params)
      return returned instanceof Promise ? returned.then(asPayload) : asPayload(returned)
    },
  }
}

/** A chaincode of any form, normalized to two methods. */
export interface LoadedChaincode {
  init(stub: ChaincodeStub): unknown
  invoke(stub: ChaincodeStub): unknown
}

/**
 * Normalizes a chaincode. It accepts a function of the stub; an object with `invoke`, or with fabric-shim's `Invoke`
 * and `Init`, which must return a response; or a class with those methods, which it instantiates.
 *
 * @throws ChaincodeError CHAINCODE_LOAD_FAILED
 */
export function asChaincode(name: string, given: unknown): LoadedChaincode {
  const value = instanceOf(name, given)
  if (typeof value === 'function') {
    // A class cannot be called, so every invocation would fail with a message that does not name the missing method.
    if (/^class\b/.test(Function.prototype.toString.call(value))) throw noChaincode(name)
    return { init: (stub) => value(stub), invoke: (stub) => value(stub) }
  }
  const invoke = methodOf(value, 'invoke', 'Invoke')
  if (invoke === undefined) throw noChaincode(name)
  const init = methodOf(value, 'init', 'Init') ?? invoke
  return { init: (stub) => init.call(value, stub), invoke: (stub) => invoke.call(value, stub) }
}

/**
 * Runs one invocation, and converts its result or exception.
 *
 * @throws ChaincodeError CHAINCODE_BAD_RESPONSE
 */
export async function responseOf(chaincode: LoadedChaincode, stub: ChaincodeStub, isInit: boolean): Promise<ChaincodeResponse> {
  let returned: unknown
  try {
    returned = await (isInit ? chaincode.init(stub) : chaincode.invoke(stub))
  } catch (error) {
    return thrownResponse(error)
  }
  return toResponse(returned)
}

function noChaincode(name: string): ChaincodeError {
  const message = `${name} is not a chaincode: it is neither a function nor an object with an invoke (or Invoke) method; use defineChaincode to create one from functions`
  return new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: name })
}

type Method = (this: unknown, stub: ChaincodeStub) => unknown

function methodOf(value: unknown, ...names: readonly string[]): Method | undefined {
  if (typeof value !== 'object' || value === null) return undefined
  for (const name of names) {
    const method = (value as Record<string, unknown>)[name]
    if (typeof method !== 'function') continue
    return name === 'Invoke' || name === 'Init' ? responding(name, method as Method) : (method as Method)
  }
  return undefined
}

/** Wraps a fabric-shim method. Returning anything but a response fails on Fabric, so it must fail here too. */
function responding(name: string, method: Method): Method {
  return async function (stub) {
    const returned = await method.call(this, stub)
    if ((returned as { status?: unknown } | null | undefined)?.status) return returned
    throw new Error(`${name} returned no response: it must return the result of shim.success() or shim.error()`)
  }
}

/**
 * Instantiates a chaincode class, and returns any other value as it is.
 *
 * @throws ChaincodeError CHAINCODE_LOAD_FAILED
 */
export function instanceOf(name: string, type: unknown): unknown {
  if (typeof type !== 'function' || methodOf(type.prototype, 'invoke', 'Invoke') === undefined) return type
  try {
    return new (type as new () => unknown)()
  } catch (cause) {
    const message = `the class of chaincode ${name} could not be instantiated: ${(cause as Error)?.message}`
    throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: name }, { cause })
  }
}

function asPayload(returned: unknown): unknown {
  if (returned === undefined || typeof returned === 'string' || returned instanceof Uint8Array) return returned
  return JSON.stringify(returned)
}
