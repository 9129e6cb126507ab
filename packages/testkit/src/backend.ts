import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Grace } from './faults/grace.ts'
import type { TcpProxy } from './faults/tcp-proxy.ts'
import { awaiting } from './wait.ts'

/** Injects faults into the external system behind a plugin. A rule that needs a missing hook is reported as not tested. */
export interface BackendHooks {
  /** The proxy through which the plugin reaches the backend. */
  readonly proxy?: TcpProxy
  /** Kills the backend so that it loses what it has not made durable, restarts it, and resolves when it accepts connections. */
  crash?(): Promise<void> | void
  /** Cuts all connections to the backend and refuses new ones. Returns the function that ends the outage. Default: the proxy's. */
  disconnect?(): Promise<() => Promise<void> | void> | (() => Promise<void> | void)
  /** Deletes all but the last record of a log, as a retention policy would. `log` is the name passed to `open`. */
  trim?(log: string): Promise<void> | void
}

const RETRY_DELAY_MS = 20
/** Ends the retries of a test that has already timed out. */
const MAX_RETRIES = 3000

export const dutyOf = (error: unknown): unknown => (error as { duty?: unknown } | undefined)?.duty

/** Asserts that an error tells the host that the failure is temporary, so that the node does not halt. */
export function assertTransient(error: unknown): void {
  if (error instanceof assert.AssertionError) throw error
  const duty = dutyOf(error)
  assert.ok(
    duty === 'retry' || duty === 'ask-status',
    `a failure of the backend must have the duty retry or ask-status, but the plugin threw ${String(error)} (duty: ${String(duty)})`,
  )
}

/** Repeats a call while it fails with a temporary error, as the host does. */
export async function retrying<T>(call: () => Promise<T> | T): Promise<T> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await call()
    } catch (error) {
      assertTransient(error)
      if (attempt === MAX_RETRIES) throw error
      await awaiting(`a call to succeed again; the last attempt failed with ${String(error)}`, sleep(RETRY_DELAY_MS))
    }
  }
}

/** Returns the hooks of a backend as a plain object, with the proxy's `disconnect` unless it has its own. */
export function boundHooks(backend: BackendHooks): BackendHooks {
  const { proxy } = backend
  const disconnect = () => {
    proxy!.disconnect()
    return () => proxy!.reconnect()
  }
  const given = (['crash', 'disconnect', 'trim'] as const).filter((name) => backend[name] !== undefined)
  return { ...(proxy && { proxy, disconnect }), ...Object.fromEntries(given.map((name) => [name, backend[name]!.bind(backend)])) }
}

/**
 * Starts calls during an outage and returns their outcomes. A call may succeed, wait for the end of the outage, or fail
 * with a temporary error.
 */
export async function duringOutage(
  hooks: BackendHooks,
  grace: Grace,
  ...calls: readonly (() => unknown)[]
): Promise<PromiseSettledResult<unknown>[]> {
  const reconnect = await boundHooks(hooks).disconnect!()
  const settled = Promise.allSettled(calls.map(async (call) => call()))
  await grace(settled, calls.length)
  await reconnect()
  const outcomes = await settled
  for (const outcome of outcomes) if (outcome.status === 'rejected') assertTransient(outcome.reason)
  return outcomes
}
