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
  /** Passed to `create` and `start`, in this order. */
  readonly dependencies?: readonly Token<unknown>[]
  create?(...dependencies: unknown[]): unknown
  /** Runs before any dependent is created, for a replacement as well. */
  start?(component: unknown, ...dependencies: unknown[]): Awaitable<void>
  /** Runs after all dependents were stopped, for a replacement as well. */
  stop?(component: unknown): Awaitable<void>
}

type Resolved<D extends readonly Token<unknown>[]> = { [I in keyof D]: D[I] extends Token<infer T> ? T : never }

/** Provides a component by constructor injection. */
export function useClass<T>(token: Token<T>, type: InjectableClass<NoInfer<T>>): Provider {
  return { token, useClass: type }
}

/** Provides a component by a factory, which may be asynchronous: for stores, plugins and listeners, which must be opened. */
export function useFactory<T, const D extends readonly Token<unknown>[]>(
  token: Token<T>,
  dependencies: D,
  factory: {
    create(...dependencies: Resolved<D>): Awaitable<NoInfer<T>>
    start?(component: NoInfer<T>, ...dependencies: Resolved<D>): Awaitable<void>
    stop?(component: NoInfer<T>): Awaitable<void>
  },
): Provider {
  return { token, dependencies, ...factory } as Provider
}

/** The components of some tokens, under the same keys. */
export type ResolvedByName<D> = { [K in keyof D]: D[K] extends Token<infer T> ? T : never }

/** Like `useFactory`, for a component that takes its dependencies as the properties of one object. */
export function useNamed<T, D extends Record<string, Token<unknown>>>(
  token: Token<T>,
  dependencies: D,
  create: (dependencies: ResolvedByName<D>) => Awaitable<NoInfer<T>>,
): Provider {
  const names = Object.keys(dependencies)
  return useFactory(token, Object.values(dependencies), {
    create: (...values) => create(Object.fromEntries(names.map((name, i) => [name, values[i]])) as ResolvedByName<D>),
  })
}

/**
 * Provides a step that nothing depends on, such as serving a component to other nodes.
 *
 * @param run may return the function that undoes the step when the scope stops
 */
export function useStep<const D extends readonly Token<unknown>[]>(
  name: string,
  dependencies: D,
  run: (...dependencies: Resolved<D>) => Awaitable<(() => Awaitable<void>) | void>,
): Provider {
  return useFactory(coreToken<{ stop(): Awaitable<void> }>(name), dependencies, {
    create: async (...values) => ({ stop: (await run(...values)) ?? (() => {}) }),
    stop: (step) => step.stop(),
  })
}

/** The `stop` of a component that has a `close` method. */
export const close = (component: { close(): Promise<void> }): Promise<void> => component.close()

/** The `stop` of a component that has a `stop` method. */
export const stop = (component: { stop(): Promise<void> }): Promise<void> => component.stop()
