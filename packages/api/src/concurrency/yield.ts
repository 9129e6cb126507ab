// Imported, not global: a test that replaces the global timers must not stall the peers.
import { setImmediate } from 'node:timers'

/** Resolves after the event loop has handled pending I/O. */
export function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}
