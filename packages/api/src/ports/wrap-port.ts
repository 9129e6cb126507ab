/**
 * Returns a port with the members of `changes`, and those of `inner` for the rest. An optional member is present exactly if either has
 * it, and properties are read at each access. Copying members by hand drops the optional ones, and those that a later release adds.
 *
 * The methods of a class instance keep their own `this`, so both objects can have private fields. In the methods of a plain `changes`,
 * `this` also has the forwarded members. A method of `inner` that calls another does not see the changes.
 *
 * @example
 * wrapPort(provider, { verifyAll: (items) => (count(items), provider.verifyAll(items)) })
 */
export function wrapPort<T extends object>(inner: T, changes: NoInfer<Partial<T>>): T {
  const isPlain = Object.getPrototypeOf(changes) === Object.prototype
  const ownerOf = (name: PropertyKey): object => (name in changes && !(name in Object.prototype) ? changes : inner)
  // A method is bound once, because the host builds its guard of a method again whenever the method has changed.
  const methods = new WeakMap<object, unknown>()
  const read = (name: PropertyKey): unknown => {
    const owner = ownerOf(name)
    const value = Reflect.get(owner, name)
    if (typeof value !== 'function') return value
    if (!methods.has(value)) methods.set(value, value.bind(isPlain && owner === changes ? combined : owner))
    return methods.get(value)
  }
  const ownKeys = (): string[] => [...new Set([...Object.keys(inner), ...Object.keys(changes)])]
  // The target is empty because a proxy must not contradict a frozen target.
  const combined: T = new Proxy(Object.create(null), {
    has: (_, name) => name in changes || name in inner,
    getPrototypeOf: () => Object.getPrototypeOf(inner),
    set: (_, name, value) => Reflect.set(ownerOf(name), name, value),
    get: (_, name) => read(name),
    // Without these two, a spread would copy nothing.
    ownKeys,
    getOwnPropertyDescriptor: (_, name) =>
      ownKeys().includes(name as string)
        ? { value: read(name), enumerable: true, writable: true, configurable: true }
        : undefined,
  })
  return combined
}
