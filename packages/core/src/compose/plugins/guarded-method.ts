import { HeddleError } from '@heddle/api'
import type { Retrier } from '@heddle/api/internal/concurrency/retrier'
import { isTransient } from '@heddle/api/internal/model/errors'
import type { MethodContract, PortDescriptor } from '@heddle/api/internal/ports/descriptors/descriptor'
import { CALL_TIMEOUT_MS, missingMethod } from '@heddle/api/internal/ports/descriptors/descriptor'
import { type CallSite, undeclaredError, withinDeadline, wrongResult } from '@heddle/api/internal/ports/plugin-fault'

export type Callable = (...args: unknown[]) => unknown

export interface GuardedMethodDeps {
  readonly invoke: (args: unknown[]) => unknown
  /** The guarded object that has the method. */
  readonly port: object
  readonly site: CallSite
  readonly contract: MethodContract
  readonly retrier: Retrier | undefined
  /** Guards a port that the method has returned. */
  readonly guard: (result: object, descriptor: PortDescriptor) => unknown
}

/** A synchronous method cannot back off, so it gets this many attempts in a row. */
const SYNC_ATTEMPTS = 3

/** Calls one method of a plugin or an override, and enforces its contract. A synchronous result stays synchronous. */
export class GuardedMethod {
  private readonly deps: GuardedMethodDeps
  /** Whether the latest call is still running. It is tracked only for writes, which the host does not overlap. */
  private isWriting = false

  constructor(deps: GuardedMethodDeps) {
    this.deps = deps
  }

  call(args: unknown[]): unknown {
    const { timing, isNotification, resume } = this.deps.contract
    if (timing === 'sync') return this.callSync(args)
    if (resume !== undefined) return this.stream(args, resume)
    let result: unknown
    try {
      result = this.attempt(args)
    } catch (error) {
      if (timing !== 'promise' && isNotification !== true && !this.isRetryable(error)) throw error
      return this.recover(error, args)
    }
    if (!(result instanceof Promise)) return timing === 'promise' ? Promise.resolve(result) : result
    return this.deps.contract.retryForMs === undefined && isNotification !== true
      ? result
      : result.catch((error) => this.recover(error, args))
  }

  private callSync(args: unknown[]): unknown {
    for (let attempt = 1; ; attempt++) {
      try {
        const result = this.deps.invoke(args)
        if (!isThenable(result)) return this.checked(result, args)
        result.then(undefined, () => {})
        throw wrongResult(this.deps.site, result, 'return synchronously')
      } catch (error) {
        if (attempt === SYNC_ATTEMPTS || !(error instanceof HeddleError && error.duty === 'retry')) this.fail(error)
      }
    }
  }

  private attempt(args: unknown[]): unknown {
    const { invoke, contract, retrier, site } = this.deps
    let result: unknown
    try {
      result = invoke(args)
    } catch (error) {
      this.fail(error)
    }
    if (!isThenable(result)) return isAsyncIterable(result) ? this.attributed(result) : this.checked(result, args)
    let settled = Promise.resolve(result).then((value) => this.checked(value, args), this.fail)
    if (contract.remaining !== undefined) {
      this.isWriting = true
      settled = settled.finally(() => {
        this.isWriting = false
      })
    }
    const hasDeadline = contract.hasDeadline === true && retrier !== undefined
    return hasDeadline ? withinDeadline(settled, site, retrier.environment.clock, CALL_TIMEOUT_MS) : settled
  }

  private async recover(error: unknown, args: unknown[]): Promise<unknown> {
    const { contract, retrier, port } = this.deps
    if (retrier === undefined) throw error
    if (contract.isNotification === true)
      return retrier.environment.logger.error({ err: error }, 'a plugin failed to handle a message')
    const again = async (): Promise<unknown> => {
      if (contract.remaining === undefined) return this.attempt(args)
      // Read first: the write may finish while the store is being asked.
      const { isWriting } = this
      const rest = await contract.remaining(port as never, args as never)
      if (rest === undefined) return undefined
      // A write that missed its deadline may still be applied, possibly after later ones, so it is awaited instead of repeated.
      if (isWriting) throw error
      return this.attempt(rest)
    }
    return retrier.retry(this.label, error, again, { forMs: contract.retryForMs, isRetryable: this.isRetryable })
  }

  /** Yields the items of a stream, and reopens it after a transient failure. */
  private async *stream(args: unknown[], resume: NonNullable<MethodContract['resume']>): AsyncGenerator<unknown> {
    const { retrier, site } = this.deps
    let rest = args
    let items: AsyncIterator<unknown> | undefined
    const next = async (): Promise<IteratorResult<unknown>> => {
      const reading = items ?? this.openStream(rest)
      // A stream that has failed or is stuck is abandoned.
      items = undefined
      const step = await (retrier
        ? withinDeadline(reading.next(), site, retrier.environment.clock, CALL_TIMEOUT_MS)
        : reading.next())
      items = reading
      return step
    }
    try {
      for (;;) {
        const step = await next().catch((error) => retrier?.retry(this.label, error, next) ?? Promise.reject(error))
        if (step.done === true) return
        rest = resume(args as never, step.value as never)
        yield step.value
      }
    } finally {
      await items?.return?.()
    }
  }

  private async *openStream(args: unknown[]): AsyncGenerator<unknown> {
    try {
      yield* this.deps.invoke(args) as AsyncIterable<unknown>
    } catch (error) {
      this.fail(error)
    }
  }

  private async *attributed(items: AsyncIterable<unknown>): AsyncGenerator<unknown> {
    try {
      yield* items
    } catch (error) {
      this.fail(error)
    }
  }

  private checked(result: unknown, args: readonly unknown[]): unknown {
    const { contract, site, guard } = this.deps
    const { result: expected, returns } = contract
    if (expected !== undefined && !expected[1](result, args)) throw wrongResult(site, result, expected[0])
    if (returns === undefined) return result
    const rule = `return a ${returns.name}`
    if (typeof result !== 'object' || result === null)
      throw wrongResult(site, result, rule, `it returned ${String(result)} instead of a ${returns.name}`)
    const missing = missingMethod(returns, result)
    if (missing !== undefined) throw wrongResult(site, result, rule, `its ${returns.name} has no function '${missing}'`)
    return returns.contracts === undefined ? result : guard(result, returns)
  }

  private get label(): string {
    return `${this.deps.site.function} of plugin ${this.deps.site.plugin}`
  }

  private readonly isRetryable = (error: unknown): boolean => {
    const { retryForMs, finalCode, isIdempotent = false, remaining } = this.deps.contract
    if (retryForMs === undefined || !isTransient(error) || error.code === finalCode) return false
    return error.duty === 'retry' || isIdempotent || remaining !== undefined
  }

  /** Typed errors pass through, except that a backend's failure must not be taken for a verdict on a transaction. */
  private readonly fail: (error: unknown) => never = (error) => {
    const { contract, site } = this.deps
    if (!(error instanceof HeddleError)) throw undeclaredError(site, error)
    const isFailure = contract.givesVerdicts === true && error.duty === 'tell-operator' && error.code !== 'PLUGIN_FAILED'
    throw isFailure ? undeclaredError(site, error) : error
  }
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | null | undefined)?.then === 'function'
}

function isAsyncIterable(value: unknown): value is AsyncIterable<unknown> {
  return typeof value === 'object' && value !== null && Symbol.asyncIterator in value
}
