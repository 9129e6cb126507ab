import './source-frames.ts'
import { escapeControls } from './escape-controls.ts'

/**
 * What the receiver of an error should do about it.
 *
 * - `retry`: nothing happened; the same call can be repeated.
 * - `ask-status`: the outcome is unknown; query the commit status first, and resend only the same bytes.
 * - `fix-input`: the caller's argument is wrong; the same call will fail again.
 * - `fix-config`: the network's configuration is wrong.
 * - `fix-chaincode`: the chaincode misbehaved.
 * - `tell-operator`: a node stopped or cannot continue; an operator must intervene.
 */
export type Duty = 'retry' | 'ask-status' | 'fix-input' | 'fix-config' | 'fix-chaincode' | 'tell-operator'

/** An entry of the error catalog, from which docs/errors.md is generated. */
export interface ErrorEntry {
  readonly duty: Duty
  /** One sentence: what went wrong and what to do. */
  readonly meaning: string
}

/** Machine-readable details of an error. */
export type ErrorData = Readonly<Record<string, unknown>>

const BRAND = Symbol.for('@heddle/core/1/error')
/** The message before it was escaped. Only an error whose message had control characters has it. */
const EXACT_MESSAGE = Symbol.for('@heddle/core/1/exact-message')
/** Node prints about this many of an error's causes, and a chain may be circular. */
const MAX_CAUSES = 8

/**
 * The base class of every error that Heddle throws deliberately.
 *
 * `instanceof` works across copies of this package, because classes recognize their instances by brand and not by
 * prototype.
 *
 * A message may quote a chaincode, the ledger or another node, so `message` and `stack` have their control characters escaped and are safe
 * to print. `data`, `toJSON` and {@link messageOf} have the exact text.
 */
export class HeddleError extends Error {
  /** The names of this class and its base classes, by which `instanceof` recognizes an error. */
  static readonly family: readonly string[] = ['HeddleError']
  /** A stable code in upper snake case, unique in the catalog. */
  readonly code: string
  readonly duty: Duty
  readonly data: ErrorData
  readonly [BRAND]: readonly string[]

  constructor(code: string, duty: Duty, message: string, data: ErrorData = {}, options?: ErrorOptions) {
    super(escapeControls(String(message)), options)
    keepExact(this, message)
    escapeCauses(this)
    this.code = code
    this.duty = duty
    this.data = data
    const family = (new.target as typeof HeddleError).family
    this[BRAND] = family
    this.name = family.at(-1) ?? 'HeddleError'
    Object.defineProperty(this, BRAND, { enumerable: false })
  }

  static override [Symbol.hasInstance](value: unknown): boolean {
    const brand = (value as { [BRAND]?: readonly string[] } | null | undefined)?.[BRAND]
    // biome-ignore lint/complexity/noThisInStatic: the class that `instanceof` names, which may be a derived one
    const wanted = this.family.at(-1)
    return brand !== undefined && wanted !== undefined && brand.includes(wanted)
  }

  /** The catalog's description of the code: what went wrong and what to do. */
  get meaning(): string | undefined {
    return registry.get(this.code)?.meaning
  }

  /** Returns the plain form for logs and `--json` output. */
  toJSON(): { code: string; duty: Duty; message: string; data: ErrorData } {
    return { code: this.code, duty: this.duty, message: messageOf(this), data: this.data }
  }
}

function keepExact(error: Error, value: string): void {
  if (value !== error.message) Object.defineProperty(error, EXACT_MESSAGE, { value: String(value), configurable: true })
}

/** Node prints the stack of each cause with an error. The message of a cause stays as it is, because its owner may still send it. */
function escapeCauses({ cause }: Error): void {
  try {
    for (let depth = 0; cause instanceof Error && depth < MAX_CAUSES; depth++, cause = cause.cause)
      // Reading a stack formats it, which is slow.
      if (escapeControls(cause.message) !== cause.message) cause.stack &&= escapeControls(cause.stack)
  } catch {
    // What a chaincode has thrown may be frozen, or have getters that throw.
  }
}

/** Replaces the message of an error, which is escaped as by the constructor. */
export function setMessage(error: HeddleError, message: string): void {
  error.message = escapeControls(message)
  keepExact(error, message)
}

/** Whether an error reports a passing failure: its duty is `retry` or `ask-status`. */
export function isTransient(thrown: unknown): thrown is HeddleError {
  return thrown instanceof HeddleError && (thrown.duty === 'retry' || thrown.duty === 'ask-status')
}

/**
 * Whether an error is a typed rejection of the input. PLUGIN_FAILED and transient errors are not: they report a bug or an outage, and a
 * node that treated them as rejections would diverge from the other nodes.
 */
export function isVerdict(thrown: unknown): thrown is HeddleError {
  return thrown instanceof HeddleError && thrown.code !== 'PLUGIN_FAILED' && !isTransient(thrown)
}

/**
 * Returns the exact message of a thrown value, which need not be an Error. Use it for text that goes to another process or into another
 * HeddleError. To print a HeddleError, use its `message`, in which control characters are escaped.
 */
export function messageOf(thrown: unknown): string {
  if (!(thrown instanceof Error)) return String(thrown)
  const exact = (thrown as { [EXACT_MESSAGE]?: string })[EXACT_MESSAGE]
  // Any code can assign another message.
  return exact !== undefined && escapeControls(exact) === thrown.message ? exact : thrown.message
}

// Shared by all copies of this module in a process, so that a code means the same everywhere.
const REGISTRY = Symbol.for('@heddle/core/1/error-catalog')
const shared = globalThis as { [REGISTRY]?: Map<string, ErrorEntry & { family: string }> }
shared[REGISTRY] ??= new Map()
const registry = shared[REGISTRY]

/** Every error code that is registered in this process. A test compares docs/errors.md with it. */
export const errorCatalog: ReadonlyMap<string, ErrorEntry & { family: string }> = registry

/** The constructor that {@link errorFamily} returns. */
export interface ErrorFamily<C extends string> {
  new (code: C, message: string, data?: ErrorData, options?: ErrorOptions): HeddleError & { readonly code: C }
  readonly family: readonly string[]
  [Symbol.hasInstance](value: unknown): boolean
}

/**
 * Declares a family of errors: a class whose codes, duties and meanings are listed in one table.
 *
 * @example
 * export class LedgerError extends errorFamily('LedgerError', {
 *   LEDGER_LOCKED: { duty: 'tell-operator', meaning: 'Another process holds this data folder.' },
 * }) {}
 */
export function errorFamily<const T extends Record<string, ErrorEntry>>(name: string, codes: T): ErrorFamily<keyof T & string> {
  for (const [code, entry] of Object.entries(codes)) {
    const known = registry.get(code)
    // A second copy of the module registers the same family again; two families must not share a code.
    if (known !== undefined && known.family !== name)
      throw new TypeError(`error code ${code} is declared by ${known.family} and ${name}`)
    registry.set(code, { ...entry, family: name })
  }
  class Family extends HeddleError {
    static override readonly family: readonly string[] = ['HeddleError', name]
    constructor(code: keyof T & string, message: string, data?: ErrorData, options?: ErrorOptions) {
      super(code, codes[code]!.duty, message, data, options)
    }
  }
  return Family as unknown as ErrorFamily<keyof T & string>
}

/** Returns the result of `judge`, or undefined if it throws a verdict on its input; see {@link isVerdict}. */
export function unlessRefused<T>(judge: () => T): T | undefined {
  try {
    return judge()
  } catch (error) {
    if (isVerdict(error)) return undefined
    throw error
  }
}
