import { assertTransient } from '../backend.ts'
import { NotTested } from '../test-api.ts'
import { progress, turn } from '../wait.ts'
import type { Grace } from './grace.ts'
import type { HeldConnection, TcpProxy } from './tcp-proxy.ts'

/** Ends the test of an operation that never runs out of points. */
const MAX_POINTS = 1000

/** Adds the place of a fault to the message of an error that follows from it. */
export async function explained<T>(fault: string, check: () => Promise<T>): Promise<T> {
  progress()
  try {
    return await check()
  } catch (cause) {
    if (cause instanceof NotTested) throw cause
    throw new Error(`after ${fault}: ${cause instanceof Error ? cause.message : String(cause)}`, { cause })
  }
}

/** Repeats an operation with a fault at its point 0, 1, 2 and so on. `attempt` returns false once the operation has no such point. */
export async function atEachPoint(fault: string, attempt: (point: number) => Promise<boolean>): Promise<void> {
  let point = 0
  while (await explained(`${fault} at point ${point}`, () => attempt(point)))
    if (++point === MAX_POINTS) throw new NotTested(`the operation has more than ${MAX_POINTS} points`)
  if (point === 0) throw new NotTested(`the operation has no point for ${fault}`)
}

/** A call whose connection is held at one point of its exchange with the server. */
export interface Exchange<T> {
  /** Makes the call. It may fail with a temporary error. */
  call(): Promise<T>
  /** Injects the fault while the connection is held. */
  fault(held: HeldConnection, outcome: Promise<PromiseSettledResult<T>>): Promise<void>
  /** Checks the plugin afterward, and leaves it connected. */
  check(outcome: PromiseSettledResult<T>): Promise<void>
}

/** Injects a fault at each point of a call's exchange with the server, one call for each. */
export function holdAtEachPoint<T>(proxy: TcpProxy, name: string, { call, fault, check }: Exchange<T>): Promise<void> {
  return atEachPoint(name, async (point) => {
    const settled = Promise.allSettled([call()]).then(([outcome]) => outcome)
    // A plugin that does not wait for the response settles before its request has reached the proxy.
    const held = await proxy.hold(point, settled.then(turn).then(turn))
    if (held !== undefined) await fault(held, settled)
    const outcome = await settled
    if (outcome.status === 'rejected') assertTransient(outcome.reason)
    await check(outcome)
    // A call can also fail early, on a pooled connection that the previous fault has closed.
    return held !== undefined || outcome.status === 'rejected'
  })
}

/** Cuts a call's connection at each point: first that one alone, so that the plugin can retry by itself, and then with an outage. */
export async function cutAtEachPoint<T>(proxy: TcpProxy, grace: Grace, exchange: Omit<Exchange<T>, 'fault'>): Promise<void> {
  await holdAtEachPoint(proxy, 'a cut', {
    ...exchange,
    async fault(held) {
      held.cut()
      await grace(held.closed)
    },
  })
  await holdAtEachPoint(proxy, 'an outage', {
    ...exchange,
    async fault(held, outcome) {
      proxy.disconnect()
      held.cut()
      await grace(outcome)
      proxy.reconnect()
    },
  })
}
