// fabric-shim queues the calls of its stub, and keeps only the message of an error. A debugger learns of both here.

/** The key under which a ledger offers a {@link StubObserver}. */
export const OBSERVER: unique symbol = Symbol('observer')

export interface StubObserver {
  /** Called synchronously from the chaincode's own call. */
  onCall(method: string, args: readonly unknown[]): void
  onThrow(error: unknown): void
}

export function observerOf(ledger: object): StubObserver | undefined {
  return Reflect.get(ledger, OBSERVER)
}

interface Observed {
  handler: object
  setEvent(...args: unknown[]): unknown
}

/** The part of fabric-shim's ChaincodeFromContract that holds the contracts. */
interface Dispatcher {
  readonly contractImplementations?: Readonly<Record<string, { readonly contractInstance?: Record<string, unknown> }>>
}

const HOOKS = ['beforeTransaction', 'aroundTransaction', 'afterTransaction']
const observers = new WeakMap<object, StubObserver>()
const instrumented = new WeakSet<object>()

/** Reports the calls of one of fabric-shim's stubs, and what the contracts of a chaincode throw while they use it. */
export function observeStub(chaincode: object, shimStub: object, observer: StubObserver): void {
  const stub = shimStub as Observed
  const reporting =
    (owner: object, name: string, method: Observed['setEvent']) =>
    (...args: unknown[]) => {
      observer.onCall(name, args)
      return method.apply(owner, args)
    }
  define(stub, 'setEvent', reporting(stub, 'setEvent', stub.setEvent))
  stub.handler = new Proxy(stub.handler, {
    get(handler, name) {
      const member = Reflect.get(handler, name)
      return String(name).startsWith('handle') && typeof member === 'function' ? reporting(handler, String(name), member) : member
    },
  })
  observers.set(stub, observer)
  if (instrumented.has(chaincode)) return
  instrumented.add(chaincode)
  for (const { contractInstance = {} } of Object.values((chaincode as Dispatcher).contractImplementations ?? {}))
    for (const name of HOOKS) reportErrors(contractInstance, name)
}

function reportErrors(contract: Record<string, unknown>, name: string): void {
  const hook = contract[name]
  if (typeof hook !== 'function') return
  define(contract, name, async (context: { stub: object }, ...rest: unknown[]) => {
    try {
      return await hook.call(contract, context, ...rest)
    } catch (error) {
      observers.get(context.stub)?.onThrow(error)
      throw error
    }
  })
}

/** The method is not enumerable, like one of a class. */
function define(owner: object, name: string, value: unknown): void {
  Reflect.defineProperty(owner, name, { value, writable: true, configurable: true })
}
