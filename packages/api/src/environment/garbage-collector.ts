import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

let collector: NodeJS.GCFunction | undefined

/** Returns V8's `gc` for this thread, if it has one. The flag adds it to every new context, so it is cleared before chaincode can get one. */
export function garbageCollector(): NodeJS.GCFunction | undefined {
  // A flag that the user has set stays set.
  collector ??= globalThis.gc
  if (collector !== undefined) return collector
  setFlagsFromString('--expose-gc')
  collector = runInNewContext('globalThis.gc')
  setFlagsFromString('--no-expose-gc')
  return collector
}

/** Runs a full garbage collection in this thread, and returns when the unused buffers have been freed. */
export function collectGarbage(): void {
  garbageCollector()?.()
  // Another thread frees the buffers, and the next collection waits for it.
  garbageCollector()?.({ type: 'minor' })
}
