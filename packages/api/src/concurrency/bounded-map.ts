/**
 * A Map with at most `capacity` entries. When it is full, `set` evicts the entry that was written longest ago.
 * Reads do not affect eviction, so they cost the same as in a plain Map.
 */
export class BoundedMap<K, V> extends Map<K, V> {
  private readonly capacity: number

  constructor(capacity: number) {
    super()
    this.capacity = capacity
  }

  override set(key: K, value: V): this {
    this.delete(key)
    super.set(key, value)
    if (this.size > this.capacity) this.delete(this.keys().next().value as K)
    return this
  }
}
