import type { StateReader } from '@heddle/api/state-db'
import { BoundedMap } from '@heddle/api/utilities'
import { type Collection, readCollection } from '../collections.ts'
import { MAX_CACHED_COLLECTIONS } from './limits.ts'

/** The current definitions of a channel's collections. The owner calls `clear` after a block that changes any definition. */
export class CollectionCache {
  /** It holds promises, so that `clear` also discards a read that is in flight. */
  private readonly reads = new BoundedMap<string, Promise<Collection | undefined>>(MAX_CACHED_COLLECTIONS)

  constructor(private readonly state: StateReader) {}

  get({ namespace, collection }: { readonly namespace: string; readonly collection: string }): Promise<Collection | undefined> {
    const key = `${namespace}\u0000${collection}`
    let read = this.reads.get(key)
    if (read === undefined) {
      read = readCollection(this.state, namespace, collection)
      this.reads.set(key, read)
      // A definition is in the state a moment before `clear` is called, so its absence is not cached.
      const forget = (): boolean => this.reads.delete(key)
      read.then((found) => found ?? forget(), forget)
    }
    return read
  }

  clear(): void {
    this.reads.clear()
  }
}
