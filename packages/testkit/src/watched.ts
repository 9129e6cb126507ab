import { inspect } from 'node:util'
import { awaiting } from './wait.ts'

/** Each port, iterator and snapshot has one of these methods, and no data has. */
const PORT_METHODS = ['open', 'close', 'stop', 'release', 'next', Symbol.asyncIterator]
const MAX_ARGUMENT_LENGTH = 30

const views = new WeakMap<object, object>()

/** Keeps `watched` away from an object of the testkit that describes its own waits. */
export function unwatched<T extends object>(target: T): T {
  views.set(target, target)
  return target
}

/**
 * Returns a view of an object on which each pending call is something that the rule waits for. The same holds for the ports that it has or
 * returns, so that no rule needs to describe a call to its plugin.
 *
 * @param prefix precedes the name of a member in a message, as in `store.`
 */
export function watched<T extends object>(target: T, prefix = ''): T {
  // A proxy of a frozen object must return its original members.
  const view =
    views.get(target) ??
    new Proxy(Object.isFrozen(target) ? Object.create(target) : target, {
      get(_, key) {
        const member: unknown = target[key as keyof T]
        const name = typeof key === 'string' ? prefix + key : prefix.slice(0, -1)
        if (typeof member !== 'function' || key === 'constructor') return ifPort(member, `${name}.`)
        return (...args: unknown[]) => {
          const result: unknown = member.apply(target, args)
          const wrap = (value: unknown): unknown => ifPort(value, typeof key === 'string' ? `${name}().` : prefix)
          if (!(result instanceof Promise)) return wrap(result)
          return awaiting(() => `${name}(${args.map(brief).join(', ')}) to return`, result.then(wrap))
        }
      },
    })
  views.set(target, view).set(view, view)
  return view as T
}

function ifPort(value: unknown, prefix: string): unknown {
  if (typeof value !== 'object' || value === null) return value
  return PORT_METHODS.some((name) => typeof Reflect.get(value, name) === 'function') ? watched(value, prefix) : value
}

function brief(argument: unknown): string {
  return typeof argument === 'object' || typeof argument === 'function'
    ? '...'
    : inspect(argument, { maxStringLength: MAX_ARGUMENT_LENGTH })
}
