// A port's interface exists only at compile time, and a plugin may be plain JavaScript. Its descriptor is what the host knows of it at
// run time: which members an implementation must have, and what is expected of each call.

import type { Awaitable } from '../lifecycle.ts'

/** The time allowed for one call to a store, a signer or a verifier, and for `stop` and `close`. */
export const CALL_TIMEOUT_MS = 30_000
/** How long a call is repeated if only a request or a node's start depends on it. */
const REQUEST_RETRY_MS = 10_000

/** The contract of one method. */
export interface MethodContract {
  /** `sync`: it must not return a promise. `promise`: callers rely on one. Default: either. */
  readonly timing?: 'sync' | 'promise'
  readonly hasDeadline?: boolean
  /** How long it is repeated after an error with duty `retry`, in milliseconds. Default: the caller gets the error. */
  readonly retryForMs?: number
  /** The code of an error with duty `retry` after which the caller must start over, so that repeating this call is pointless. */
  readonly finalCode?: string
  /** Whether it may also be repeated when its outcome is unknown. */
  readonly isIdempotent?: boolean
  /** For a write: asks the store what has been applied, and returns the arguments for the rest, or undefined if nothing is left. */
  readonly remaining?: (port: never, args: never) => Awaitable<unknown[] | undefined>
  /** For a stream: returns the arguments that continue it after the item `last`. */
  readonly resume?: (args: never, last: never) => unknown[]
  /** Whether its typed errors can make a transaction invalid. */
  readonly givesVerdicts?: boolean
  /** Whether no caller could handle its error, which is therefore logged. */
  readonly isNotification?: boolean
  /** The rule for its result, and the test of that rule. */
  readonly result?: readonly [rule: string, test: (result: unknown, args: readonly unknown[]) => boolean]
  /** The port that it returns. */
  readonly returns?: PortDescriptor
}

/** The run-time description of a port. `T` is its interface. */
export interface PortDescriptor<T = Record<string, unknown>> {
  readonly name: string
  /** The methods that an implementation must have. */
  readonly methods: readonly (keyof T & string)[]
  /** Those of `methods` that an implementation may omit if it sets the capability of the same name to false. */
  readonly capabilityMethods?: readonly (keyof T & string)[]
  /** Properties that must not be undefined. */
  readonly properties?: readonly (keyof T & string)[]
  /** Properties that must be promises. */
  readonly promises?: readonly (keyof T & string)[]
  /**
   * Present if the host guards the calls to an implementation that is not built in. A method without a contract only has its untyped
   * errors attributed.
   */
  readonly contracts?: { readonly [M in keyof T & string]?: MethodContract }
}

/** Returns the descriptor of the port `T`, whose member names the compiler checks. */
export function describePort<T>(descriptor: PortDescriptor<T>): PortDescriptor {
  return descriptor as PortDescriptor
}

/** Returns the first required method that an implementation lacks. */
export function missingMethod(
  { methods, capabilityMethods = [] }: Pick<PortDescriptor, 'methods' | 'capabilityMethods'>,
  implementation: unknown,
): string | undefined {
  const members: Record<string, unknown> = Object(implementation)
  const mayOmit = (name: string): boolean => capabilityMethods.includes(name) && Object(members.capabilities)[name] === false
  return methods.find((name) => typeof members[name] !== 'function' && !mayOmit(name))
}

export const READ = { hasDeadline: true, retryForMs: Number.POSITIVE_INFINITY, isIdempotent: true } as const
export const REQUEST = { ...READ, retryForMs: REQUEST_RETRY_MS } as const
export const WRITE = { hasDeadline: true, retryForMs: Number.POSITIVE_INFINITY } as const
/** Opening has no deadline, because recovery may take long. */
export const OPEN = { timing: 'promise', retryForMs: REQUEST_RETRY_MS } as const
export const CLOSE = { timing: 'promise', hasDeadline: true } as const
export const LIFECYCLE = { start: { timing: 'promise' }, stop: CLOSE } as const
export const SYNC = { timing: 'sync' } as const
export const VERDICT = { ...SYNC, givesVerdicts: true } as const
