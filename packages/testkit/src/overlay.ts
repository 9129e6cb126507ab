/** Returns an object that reads each member from the first of `overrides()` that has it, and otherwise from `target`. */
export function overlay<T extends object>(target: T, overrides: () => readonly Partial<T>[]): T {
  // A proxy of `target` itself could not replace its read-only members.
  return new Proxy({} as T, {
    get(_, key) {
      const source = overrides().find((each) => key in each) ?? target
      const member: unknown = Reflect.get(source, key)
      return typeof member === 'function' ? member.bind(source) : member
    },
  })
}

/** Returns an object that has `members` in place of those of `target`. */
export function override<T extends object>(target: T, members: Partial<T>): T {
  const overrides = [members]
  return overlay(target, () => overrides)
}
