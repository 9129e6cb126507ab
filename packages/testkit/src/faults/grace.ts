import { setTimeout as sleep } from 'node:timers/promises'
import { markNotTested } from '../test-api.ts'
import { progress } from '../wait.ts'
import type { TcpProxy } from './tcp-proxy.ts'

/**
 * Time is counted in ticks of the event loop that also runs the plugin's timers. Load delays many short timers at least as much as a few
 * long ones, so it cannot make a fault end before a backoff does.
 */
const TICK_MS = 25
/** How long a plugin may keep a call pending by itself before it counts as waiting for the end of the fault. */
const PENDING_MS = 4000
/** Each of this many refused connections starts that time again. */
const MAX_RECONNECTIONS = 8
/** How long the server may leave a request unanswered before it counts as waiting for the held connection, as for a lock. */
const SERVER_WAIT_MS = 150
/** Both times grow by this many undisturbed calls, and so with the server's distance. */
const CALLS_ADDED = 5

/** Decides how long a fault lasts. A correct plugin may block until the fault ends, so the suite cannot just wait for it. */
export interface Grace {
  /** Waits until a promise for some number of calls settles, or is blocked. It never rejects. */
  (pending: Promise<unknown>, calls?: number): Promise<void>
  /** The time within which a request reaches the server, and is answered unless it is blocked. */
  readonly responseMs: number
}

function report(): void {
  markNotTested(`what a call returns if a fault outlasts it; one was still pending after ${PENDING_MS} ms`)
}

/**
 * Times an undisturbed call, and returns the grace for calls like it.
 *
 * @param onPending is called the first time that the plugin, rather than the server, outlasts a fault
 */
export async function graceOf(proxy: TcpProxy | undefined, call: () => unknown, onPending = report): Promise<Grace> {
  const start = performance.now()
  await call()
  const addedMs = CALLS_ADDED * (performance.now() - start)
  const responseMs = SERVER_WAIT_MS + addedMs
  const activity = () => proxy?.activity ?? { refused: 0, segments: 0, unanswered: 0 }
  let expiries = 0
  const grace = async (pending: Promise<unknown>, calls = 1): Promise<void> => {
    const settled = Promise.allSettled([pending])
    const first = activity()
    let [last, pendingMs, unansweredMs] = [first, 0, 0]
    while (pendingMs < PENDING_MS + calls * addedMs) {
      progress()
      if (unansweredMs >= responseMs || (await Promise.race([settled, sleep(TICK_MS)]))) return
      const now = activity()
      const hasReconnected = now.refused > last.refused && last.refused - first.refused < MAX_RECONNECTIONS
      pendingMs = hasReconnected ? 0 : pendingMs + TICK_MS
      unansweredMs = now.unanswered > 0 && now.segments === last.segments ? unansweredMs + TICK_MS : 0
      last = now
    }
    if (expiries++ === 0) onPending()
  }
  return Object.assign(grace, { responseMs })
}
