import type { Steps } from '@heddle/api/internal/model/steps'
import type { KVRWSet, KVWrite } from '@heddle/api/model'

const NONE: ReadonlySet<string> = new Set()
/** Up to this many writes are compared pair by pair. */
const FEW_WRITES = 8

/** Several stages of a commit ask about the same set. */
const known = new WeakMap<KVRWSet, ReadonlySet<string>>()

/** Returns the keys that a set writes more than once. No simulation does that, but endorsers can sign it. */
export function* repeatedWrites(kv: KVRWSet): Steps<ReadonlySet<string>> {
  if (hasFewDistinctKeys(kv.writes)) return NONE
  const repeated = known.get(kv) ?? (yield* repeatedKeys(kv.writes, ({ key }) => key))
  known.set(kv, repeated)
  return repeated
}

/** Whether there are only a few writes, each to a different key. */
export function hasFewDistinctKeys(writes: readonly KVWrite[]): boolean {
  if (writes.length > FEW_WRITES) return false
  for (let i = 1; i < writes.length; i++) {
    for (let j = 0; j < i; j++) if (writes[i]!.key === writes[j]!.key) return false
  }
  return true
}

/** Returns the keys that occur more than once. */
export function* repeatedKeys<T>(items: readonly T[], keyOf: (item: T) => string): Steps<ReadonlySet<string>> {
  if (yield* isAscending(items, keyOf)) return NONE
  const seen = new Set<string>()
  const again = new Set<string>()
  for (const item of items) {
    const key = keyOf(item)
    if (seen.has(key)) again.add(key)
    else seen.add(key)
    yield 1
  }
  return again
}

/** A simulation sorts its keys, which shows that they are distinct without a set of them. */
function* isAscending<T>(items: readonly T[], keyOf: (item: T) => string): Steps<boolean> {
  let previous: string | undefined
  for (const item of items) {
    const key = keyOf(item)
    if (previous !== undefined && previous >= key) return false
    previous = key
    yield 1
  }
  return true
}
