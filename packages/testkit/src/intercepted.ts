/** Returns a view of an object whose method calls go through `around`. It also works for frozen objects and private fields. */
export function intercepted<T extends object>(target: T, around: (name: keyof T, call: () => unknown) => unknown): T {
  return new Proxy(Object.create(target), {
    get(_, name) {
      const member = target[name as keyof T]
      return typeof member === 'function'
        ? (...args: unknown[]) => around(name as keyof T, () => member.apply(target, args))
        : member
    },
  })
}

/** Returns a view of an object that calls `listener` before each method. */
export const observed = <T extends object>(target: T, listener: () => void): T =>
  intercepted(target, (_, call) => {
    listener()
    return call()
  })
