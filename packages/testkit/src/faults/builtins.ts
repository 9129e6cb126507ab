import { syncBuiltinESMExports } from 'node:module'

/**
 * Makes each call of some functions of Node's own modules go through `around`, and returns the function that restores them.
 *
 * @param targets each has an object, and a pattern for the names of its functions
 */
export function interceptBuiltins(
  targets: readonly (readonly [owner: object | undefined, names: RegExp])[],
  around: (call: () => unknown, args: readonly unknown[]) => unknown,
): () => void {
  const restores = targets.flatMap(([target = {}, pattern]) => {
    const owner = target as Record<string, (...args: unknown[]) => unknown>
    return Object.getOwnPropertyNames(owner)
      .filter((name) => pattern.test(name))
      .map((name) => {
        const original = owner[name]!
        owner[name] = function (this: unknown, ...args) {
          return around(() => original.apply(this, args), args)
        }
        return () => (owner[name] = original)
      })
  })
  syncBuiltinESMExports()
  return () => {
    for (const restore of restores) restore()
    syncBuiltinESMExports()
  }
}
