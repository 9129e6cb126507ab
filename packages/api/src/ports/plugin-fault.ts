import { messageOf } from '../model/errors.ts'
import type { Clock } from './clock.ts'
import { PluginError } from './network-errors.ts'

/** One method of a plugin on one node, such as `StateDB.commit`. */
export interface CallSite {
  readonly plugin: string
  readonly node: string
  readonly function: string
}

/** Returns the error for an exception that the port does not declare. */
export function undeclaredError(site: CallSite, cause: unknown): PluginError {
  const rule = 'throw only the typed errors of the port'
  // These errors are logged, and the message of `JSON.parse` quotes its input, which may be a stored value.
  if (cause instanceof SyntaxError) return fault('PLUGIN_FAILED', site, 'it threw a SyntaxError', rule)
  return fault('PLUGIN_FAILED', site, messageOf(cause), rule, cause)
}

/** Returns the error for a result that breaks a rule of the port. It does not quote objects or strings, which may be private data. */
export function wrongResult(
  site: CallSite,
  result: unknown,
  rule: string,
  reason = `it returned ${describe(result)}`,
): PluginError {
  return fault('PLUGIN_FAILED', site, reason, rule)
}

/** Settles like `call`, or rejects with PLUGIN_TIMEOUT after `timeoutMs`. The call itself cannot be canceled. */
export function withinDeadline<T>(call: Promise<T>, site: CallSite, clock: Clock, timeoutMs: number): Promise<T> {
  return new Promise((resolve, reject) => {
    const expire = (): void => reject(fault('PLUGIN_TIMEOUT', site, 'it missed its deadline', `settle within ${timeoutMs} ms`))
    const timer = clock.setTimer(timeoutMs, expire, true)
    call.then(
      (value) => {
        timer.cancel()
        resolve(value)
      },
      (error) => {
        timer.cancel()
        reject(error)
      },
    )
  })
}

function fault(code: PluginError['code'], site: CallSite, reason: string, rule: string, cause?: unknown): PluginError {
  const message = `plugin ${site.plugin} failed at ${site.node} in ${site.function}: ${reason} (rule: ${rule})`
  return new PluginError(code, message, { ...site, rule }, { cause })
}

function describe(value: unknown): string {
  if (Array.isArray(value)) return `an array of length ${value.length}`
  if (value instanceof Promise) return 'a promise'
  if (typeof value === 'object' && value !== null) return 'an object of another shape'
  return typeof value === 'string' || typeof value === 'function' ? `a ${typeof value}` : String(value)
}
