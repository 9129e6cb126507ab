import { coreToken, type Token } from '@heddle/api/internal/ports/tokens'
import type { Awaitable } from '@heddle/api/utilities'
import type { InjectableClass } from './container.ts'

/** What a component is registered under: a token, or the class itself. */
export type Key = symbol | InjectableClass

/** The default for one component of a scope. */
export interface Provider {
  readonly token: Token<unknown>
  /** An `@injectable` class; tsyringe passes the dependencies to its constructor. */
  readonly useClass?: InjectableClass
  /** Their components are passed to `create` and `start`, in this order. */
  readonly dependencies?: readonly Token<unknown>[]
  /** See `whenOpen`. */
  readonly waitsForOpen?: true
  create?(components: readonly unknown[]): unknown
  /** Runs before any dependent is created, for a replacement as well. */
  start?(component: unknown, components: readonly unknown[]): Awaitable<void>
  /** Runs after all dependents were stopped, for a replacement as well. */
  stop?(component: unknown): Awaitable<void>
}

/** A dependency that need not exist yet; see `later`. */
interface Later<T> {
  readonly later: Token<T>
}

type Dependencies = Readonly<Record<string, Token<unknown> | Later<unknown>>>

/** The components of some dependencies, under the same names. */
export type Resolved<D> = {
  readonly [K in keyof D]: D[K] extends Later<infer T> ? () => T | undefined : D[K] extends Token<infer T> ? T : never
}

interface Factory<T, D> {
  create(dependencies: Resolved<D>): Awaitable<T>
  start?(component: T, dependencies: Resolved<D>): Awaitable<void>
  stop?(component: T): Awaitable<void>
}

type Find = <T>(token: Token<T>) => T | undefined

/** Every scope provides this itself. */
export const FindToken = coreToken<Find>('Find')

/**
 * Declares a dependency on a component that is created afterward, or not at all. The dependent gets a function that returns the component
 * once it exists. Two components can thus call each other, and neither needs a setter.
 */
export function later<T>(token: Token<T>): Later<T> {
  return { later: token }
}

/** It looks a component up only until that exists, so nothing is resolved during a transaction. */
function finder<T>(find: Find, token: Token<T>): () => T | undefined {
  let found: T | undefined
  return () => (found ??= find(token))
}

/** Provides a component by constructor injection. */
export function useClass<T>(token: Token<T>, type: InjectableClass<NoInfer<T>>): Provider {
  return { token, useClass: type }
}

/** Provides a component by a factory, which may be asynchronous: for stores, plugins and listeners, which must be opened. */
export function useFactory<T, D extends Dependencies>(
  token: Token<T>,
  dependencies: D,
  factory: Factory<NoInfer<T>, D> | Factory<NoInfer<T>, D>['create'],
): Provider {
  const { create, start, stop }: Factory<T, D> = typeof factory === 'function' ? { create: factory } : factory
  const entries = Object.entries(dependencies)
  const named = (components: readonly unknown[]) =>
    Object.fromEntries(
      entries.map(([name, wanted], i) => [
        name,
        typeof wanted === 'symbol' ? components[i] : finder(components[i] as Find, wanted.later),
      ]),
    ) as Resolved<D>
  return {
    token,
    dependencies: entries.map(([, wanted]) => (typeof wanted === 'symbol' ? wanted : FindToken)),
    create: (components) => create(named(components)),
    ...(start && { start: (component: T, components: readonly unknown[]) => start(component, named(components)) }),
    ...(stop && { stop }),
  }
}

/** Holds the place of a component that has no default. Unless a later provider replaces this one, the scope fails to open. */
export function useRequired(token: Token<unknown>): Provider {
  return { token }
}

/** Provides a constant, such as the default of an extension point. */
export function useValue<T>(token: Token<T>, value: NoInfer<T>): Provider {
  return { token, create: () => value }
}

/**
 * Provides a step that nothing depends on, such as serving a component to other nodes.
 *
 * @param run may return the function that undoes the step when the scope stops
 */
export function useStep<D extends Dependencies>(
  name: string,
  dependencies: D,
  run: (dependencies: Resolved<D>) => Awaitable<(() => Awaitable<void>) | void>,
): Provider {
  return useFactory(coreToken<{ stop(): Awaitable<void> }>(name), dependencies, {
    create: async (components) => ({ stop: (await run(components)) ?? (() => {}) }),
    stop: (step) => step.stop(),
  })
}

/**
 * Marks the providers that put a scope to work. They run in the given order, after all others and after the services that overrides have
 * added. They are beyond the reach of overrides.
 */
export function whenOpen(...providers: readonly Provider[]): Provider[] {
  return providers.map((provider) => ({ ...provider, waitsForOpen: true }))
}

/** The `stop` of a component that has a `close` method. */
export const close = (component: { close(): Promise<void> }): Promise<void> => component.close()

/** The `stop` of a component that has a `stop` method. */
export const stop = (component: { stop(): Promise<void> }): Promise<void> => component.stop()
