import type { PluginContext, PluginKind } from '@heddle/api'
import type { Retrier } from '@heddle/api/internal/concurrency/retrier'
import type { PortDescriptor } from '@heddle/api/internal/ports/descriptors/descriptor'
import { type Callable, GuardedMethod } from './guarded-method.ts'
import { PLUGIN_KINDS } from './plugin-kinds.ts'

/** The key under which a node's plugin context holds its Retrier. It is not part of the plugin API. */
export const RETRIER = Symbol('Retrier')

/** A plugin context. Only that of a node has a Retrier. */
export type HostedContext = PluginContext & { readonly [RETRIER]?: Retrier }

/** Whose code a guard calls. Without a Retrier, calls are checked but have no deadline and are not repeated. */
export interface GuardOwner {
  readonly plugin: string
  readonly node: string
  readonly retrier?: Retrier | undefined
}

const guarded = new WeakSet<object>()

/** Returns whether a component is the result of `guardPort`, and hence not built in. */
export function isGuarded(component: object): boolean {
  return guarded.has(component)
}

/** Applies `guardPort` to the product of a plugin. */
export function attributeFaults<T>(product: T, kind: PluginKind, plugin: string, node: string, retrier?: Retrier): T {
  return guardPort(product, PLUGIN_KINDS[kind].product, { plugin, node, retrier })
}

/**
 * Wraps an implementation of a port, and the ports that it returns, so that every call is held to the port's contract. Built-in
 * implementations are not wrapped and pay nothing.
 */
export function guardPort<T>(target: T, descriptor: PortDescriptor, owner: GuardOwner): T {
  // The caller reports a product that is not an object.
  if (typeof target !== 'object' || target === null) return target
  const wrappers = new Map<PropertyKey, { readonly original: Callable; readonly call: Callable }>()
  const get = (key: PropertyKey): unknown => {
    // The receiver is the target itself, because it may have private fields.
    const value: unknown = Reflect.get(target, key, target)
    if (typeof value !== 'function' || key === 'constructor') return value
    const found = wrappers.get(key)
    if (found?.original === value) return found.call
    const method = new GuardedMethod({
      invoke: (args) => value.apply(target, args),
      port: proxy,
      site: { plugin: owner.plugin, node: owner.node, function: `${descriptor.name}.${String(key)}` },
      contract: descriptor.contracts?.[key as string] ?? {},
      retrier: owner.retrier,
      guard: (result, returned) => guardPort(result, returned, owner),
    })
    const call: Callable = (...args) => method.call(args)
    wrappers.set(key, { original: value as Callable, call })
    return call
  }
  // The proxy wraps an empty object, because a proxy of a frozen target must return the original methods. The traps
  // make inspection and copying see the target.
  const proxy = new Proxy<object>(
    {},
    {
      get: (_target, key) => get(key),
      set: (_target, key, value) => Reflect.set(target, key, value, target),
      has: (_target, key) => Reflect.has(target, key),
      ownKeys: () => Reflect.ownKeys(target),
      getOwnPropertyDescriptor(_target, key) {
        const own = Reflect.getOwnPropertyDescriptor(target, key)
        return own && { value: get(key), writable: true, enumerable: own.enumerable === true, configurable: true }
      },
      defineProperty: (_target, key, property) => Reflect.defineProperty(target, key, property),
      getPrototypeOf: () => Reflect.getPrototypeOf(target),
    },
  )
  guarded.add(proxy)
  return proxy as T
}
