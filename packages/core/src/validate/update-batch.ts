import { SortedKeys } from '@heddle/api/internal/model/sorted-keys'
import type { Steps } from '@heddle/api/internal/model/steps'
import { sortUtf8 } from '@heddle/api/internal/model/utf8'
import { compareUtf8 } from '@heddle/api/ledger'
import type { Height, Namespace, StateWrite } from '@heddle/api/state-db'

/** Up to this many keys are sorted without interruption. */
const MAX_SORTED_AT_ONCE = 1024
const SORT_STEPS = 2

/**
 * The writes of a block's valid transactions, with one final entry for each key. Later transactions of the block see
 * them as pending, and the commit applies them as one batch.
 */
export class UpdateBatch {
  private readonly byNamespace = new Map<Namespace, Map<string, StateWrite>>()
  /** The keys that have a value, in the namespaces where a range query has needed them. */
  private readonly live = new Map<Namespace, SortedKeys>()
  private count = 0

  get size(): number {
    return this.count
  }

  /** @param value undefined deletes the key */
  set(namespace: Namespace, key: string, value: Uint8Array | undefined, metadata: Uint8Array | undefined, version: Height): void {
    let updates = this.byNamespace.get(namespace)
    if (updates === undefined) {
      updates = new Map()
      this.byNamespace.set(namespace, updates)
    }
    const before = updates.size
    updates.set(key, { namespace, key, value, metadata, version })
    if (updates.size !== before) this.count++
    if (value === undefined) this.live.get(namespace)?.remove(key)
    else this.live.get(namespace)?.add(key)
  }

  get(namespace: Namespace, key: string): StateWrite | undefined {
    return this.byNamespace.get(namespace)?.get(key)
  }

  /** Whether the key is written or deleted. */
  has(namespace: Namespace, key: string): boolean {
    return this.byNamespace.get(namespace)?.has(key) === true
  }

  touches(namespace: Namespace): boolean {
    return this.byNamespace.has(namespace)
  }

  /** Returns the updated keys of a namespace, in no particular order. */
  keys(namespace: Namespace): Iterable<string> {
    return this.byNamespace.get(namespace)?.keys() ?? []
  }

  /** Returns the updated namespaces in byte order. Those of hashed collections follow their chaincode's. */
  namespaces(): Namespace[] {
    return sortUtf8([...this.byNamespace.keys()])
  }

  /** Returns the namespaces of hashed collections, in no particular order. */
  hashedNamespaces(): Namespace[] {
    const hashed: Namespace[] = []
    for (const namespace of this.byNamespace.keys()) if (namespace.includes('\u0000')) hashed.push(namespace)
    return hashed
  }

  /** Returns the updated keys of a namespace in byte order. @internal */
  *sortedKeys(namespace: Namespace): Steps<readonly string[]> {
    return yield* mergeSort([...this.keys(namespace)])
  }

  /** Returns the keys of a namespace that are written and not deleted. The result follows later updates. @internal */
  *liveKeys(namespace: Namespace): Steps<SortedKeys> {
    const known = this.live.get(namespace)
    if (known !== undefined) return known
    const keys = new SortedKeys()
    for (const { key, value } of this.byNamespace.get(namespace)?.values() ?? []) {
      if (value !== undefined) keys.add(key)
      yield SORT_STEPS
    }
    this.live.set(namespace, keys)
    return keys
  }

  /** Returns all updates, in no particular order. */
  writes(): StateWrite[] {
    const writes: StateWrite[] = []
    for (const updates of this.byNamespace.values()) for (const write of updates.values()) writes.push(write)
    return writes
  }
}

function* mergeSort(keys: string[]): Steps<string[]> {
  if (keys.length <= MAX_SORTED_AT_ONCE) {
    yield keys.length
    return sortUtf8(keys)
  }
  const half = keys.length >> 1
  const [low, high] = [yield* mergeSort(keys.slice(0, half)), yield* mergeSort(keys.slice(half))]
  // The keys of one simulation are in order already.
  if (compareUtf8(low.at(-1)!, high[0]!) < 0) return low.concat(high)
  for (let i = 0, j = 0; i + j < keys.length; ) {
    keys[i + j] = j === high.length || (i < low.length && compareUtf8(low[i]!, high[j]!) < 0) ? low[i++]! : high[j++]!
    if ((i + j) % MAX_SORTED_AT_ONCE === 0) yield MAX_SORTED_AT_ONCE / 4
  }
  return keys
}
