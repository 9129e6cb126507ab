import { withGetters } from './signed-proposal.ts'
import { CONTEXT, type StubContext } from './stub-context.ts'

/** The methods from which the fields are derived. */
interface Stub {
  readonly [CONTEXT]: () => StubContext
  getStringArgs(): unknown
  getBufferArgs(): unknown
  getCreator(): unknown
  getTransient(): unknown
  getSignedProposal(): unknown
  getBinding(): unknown
}

/**
 * Adds the undocumented fields of fabric-shim's stub, which JavaScript contracts read. They are computed on first use.
 *
 * The methods are taken from the prototype now, because a framework may override one with a function that reads its field.
 */
export function defineStubFields(prototype: Stub): void {
  const fields: Record<string, (this: Stub) => unknown> = {
    args: prototype.getStringArgs,
    bufferArgs: prototype.getBufferArgs,
    creator: prototype.getCreator,
    transientMap: prototype.getTransient,
    signedProposal: prototype.getSignedProposal,
    binding: prototype.getBinding,
    txTimestamp() {
      return withGetters(this[CONTEXT]().invocation.timestamp)
    },
    validationParameterMetakey: () => 'VALIDATION_PARAMETER',
    handler: () => unavailable('handler'),
    proposal: () => unavailable('proposal'),
  }
  for (const [name, get] of Object.entries(fields)) {
    Object.defineProperty(prototype, name, {
      configurable: true,
      // Code that binds all methods reads every property of the prototype, which has no context.
      get(this: Stub) {
        return CONTEXT in this ? get.call(this) : undefined
      },
      set(value: unknown) {
        Object.defineProperty(this, name, { value, writable: true, enumerable: true, configurable: true })
      },
    })
  }
}

/** Returns an object that throws when it is used. Reading the field itself must not throw, because enumeration does that. */
function unavailable(field: string): object {
  return new Proxy(
    {},
    {
      get(target, name) {
        if (typeof name === 'symbol' || name in target || name === 'then' || name === 'toJSON') return Reflect.get(target, name)
        throw new Error(`stub.${field}.${name} is internal to fabric-shim, and this chaincode runs on Heddle's stub`)
      },
    },
  )
}
