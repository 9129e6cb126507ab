// The globals that chaincode expects from Node.js. This module must be evaluated first.

import { Buffer, TextDecoder, TextEncoder } from './buffer.ts'
import { getRandomValues, randomUUID } from './crypto.ts'
import { host } from './host.ts'
import { format } from './inspect.ts'

type Callback = (...args: unknown[]) => void

/** The pending timers by ID. They run in the order of their due times, but nothing waits and `Date` does not advance. */
const timers = new Map<number, { readonly due: number; run(): void }>()
let lastTimer = 0
let elapsed = 0

function setTimeout(callback: Callback, delay?: unknown, ...args: unknown[]): number {
  timers.set(++lastTimer, { due: elapsed + Math.max(0, Number(delay) || 0), run: () => callback(...args) })
  return lastTimer
}

const clearTimeout = (id: number): void => void timers.delete(id)

/** Runs the timer that is due first. Returns false if there is none. */
export function runNextTimer(): boolean {
  if (timers.size === 0) return false
  const [id, timer] = [...timers].reduce((first, other) => (other[1].due < first[1].due ? other : first))
  timers.delete(id)
  elapsed = timer.due
  timer.run()
  return true
}

export const dropTimers = (): void => timers.clear()

export const print = (...args: unknown[]): void => host('print', format(...args))

const process = {
  env: {},
  argv: [],
  versions: {},
  nextTick: (callback: Callback, ...args: unknown[]) => queueMicrotask(() => callback(...args)),
  exit: (code?: unknown) => host('exit', Number(code ?? 0)),
  on: (): unknown => process,
}

Math.random = () => host('randomFraction')

Object.assign(globalThis, {
  global: globalThis,
  self: globalThis,
  Buffer,
  TextEncoder,
  TextDecoder,
  process,
  crypto: { getRandomValues, randomUUID },
  console: { log: print, info: print, warn: print, error: print, debug: print, trace: print, dir: print },
  setTimeout,
  clearTimeout,
  setImmediate: (callback: Callback, ...args: unknown[]) => setTimeout(callback, 0, ...args),
  clearImmediate: clearTimeout,
})
