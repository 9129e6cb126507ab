/** The indexes of a list as property keys, or undefined for any other key. */
function indexOf(key: string | symbol, length: number): number | undefined {
  const index = typeof key === 'string' ? Number.parseInt(key, 10) : -1
  return index >= 0 && index < length ? index : undefined
}

/** The elements of a list, which are computed on each access. */
export interface ListSource<T> {
  readonly length: number
  at(index: number): T
}

/** Returns a read-only array that holds none of its elements. All methods of an array work on it, but more slowly. */
export function lazyList<T>(source: ListSource<T>): T[] {
  function* values(): Generator<T> {
    for (let i = 0; i < source.length; i++) yield source.at(i)
  }
  return new Proxy<T[]>([], {
    get(array, key) {
      if (key === 'length') return source.length
      if (key === Symbol.iterator) return values
      const index = indexOf(key, source.length)
      return index === undefined ? Reflect.get(array, key) : source.at(index)
    },
    has: (array, key) => indexOf(key, source.length) !== undefined || key in array,
    ownKeys: () => [...Array.from({ length: source.length }, (_, i) => `${i}`), 'length'],
    getOwnPropertyDescriptor(array, key) {
      const index = indexOf(key, source.length)
      if (index === undefined) return Reflect.getOwnPropertyDescriptor(array, key)
      return { value: source.at(index), enumerable: true, configurable: true }
    },
    set: () => false,
  })
}
