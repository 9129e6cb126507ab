import { HeddleError } from '@heddle/api'
import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { RetrierToken } from '@heddle/api/internal/concurrency/retrier'
import { ConfigError } from '@heddle/api/internal/config/errors'
import { ContainerError, NetworkError, PluginError } from '@heddle/api/internal/ports/network-errors'
import type { Token } from '@heddle/api/internal/ports/tokens'
import type { Awaitable, Lifecycle } from '@heddle/api/utilities'
import { messageOf, wrapPort } from '@heddle/api/utilities'
import { warnIfSlow } from '../concurrency/warn-if-slow.ts'
import { constructorDependencies, createRootContainer, type DependencyContainer, nameOf } from '../injection.ts'
import type { ComponentSource, Container, InjectableClass, Resolver, ScopeKind } from './container.ts'
import { guardPort } from './plugins/plugin-faults.ts'
import type { Key, Provider, Resolved } from './provider.ts'
import { FindToken } from './provider.ts'
import { ScopeOverrides, shapeProblem, wrapperProblem } from './scope-overrides.ts'
import { rulesOf, Tokens } from './tokens.ts'

/**
 * A tsyringe child container together with the lifetime of its components.
 *
 * tsyringe resolves synchronously, but stores and plugins must be opened. The scope therefore walks the dependencies itself, awaits each
 * component, and registers it as an instance before tsyringe injects it anywhere. Components stop in the reverse order of their creation.
 */
export class Scope {
  private readonly kind: ScopeKind
  private readonly name: string
  private readonly parent: Scope | undefined
  private readonly container: DependencyContainer
  private readonly providers = new Map<Key, Provider>()
  private readonly overrides: ScopeOverrides
  private readonly inFlight = new Map<Key, Promise<unknown>>()
  private readonly owned: { readonly name: string; readonly stop: () => Awaitable<void> }[] = []
  /** An asynchronous factory turns the error into a rejection, which the factory that resolved it cannot see. */
  private cycle: ContainerError | undefined
  /** The path of the override that is executing, for a `resolve` through the hook's own container. */
  private activePath: readonly Key[] = []
  private readonly closed = new AbortController()

  /** @param name for messages: the name of the network, node or channel */
  constructor(kind: ScopeKind, name: string, parent?: Scope) {
    this.kind = kind
    this.name = name
    this.parent = parent
    this.container = parent?.container.createChildContainer() ?? createRootContainer()
    this.overrides = new ScopeOverrides(kind)
    this.set(FindToken, (token) => this.find(token))
  }

  /** Supplies a component that exists already. It takes the place of a provider, and the scope does not stop it. */
  set<T>(token: Token<T>, component: NoInfer<T>): this {
    this.container.registerInstance(token, component)
    return this
  }

  /** Returns a component of this scope or an enclosing one. The scope must be open. */
  get<T>(token: Token<T>): T {
    return this.resolver([]).resolve(token)
  }

  /** Like `get`, for several components at once. */
  getNamed<D extends Record<string, Token<unknown>>>(tokens: D): Resolved<D> {
    return Object.fromEntries(Object.entries(tokens).map(([name, token]) => [name, this.get(token)])) as Resolved<D>
  }

  /** Returns a component of this scope or an enclosing one if it exists already. */
  find<T>(token: Token<T>): T | undefined {
    return this.container.isRegistered(token, true) ? this.container.resolve(token) : undefined
  }

  /**
   * Runs the override hook, creates all components and starts the added services. It returns a promise only if one of these steps did.
   * After a failure the caller must `stop` the scope.
   *
   * @param providers of two for the same token, the later one takes the place of the earlier
   * @throws ConfigError CONFIG_INVALID, ContainerError, PluginError PLUGIN_CREATE_FAILED, NetworkError NETWORK_STOPPED
   */
  open(providers: readonly Provider[], hook?: (container: Container) => Awaitable<void>): Awaitable<void> {
    const { overrides } = this
    const waiting = providers.filter(({ waitsForOpen }) => waitsForOpen)
    for (const provider of providers) if (!provider.waitsForOpen) this.providers.set(provider.token, provider)
    const createAll = (): Awaitable<void> => {
      overrides.isSealed = true
      const overridden = [...overrides.registrations.keys(), ...overrides.wrappers.keys()].filter(
        (key) => !this.isOfOtherRole(key),
      )
      return inSequence([...this.providers.keys(), ...overridden], (key) => this.create(key, []))
    }
    const hooked = toAwaitable(hook?.(overrides.container({ resolve: (token) => this.resolver(this.activePath).resolve(token) })))
    const opened = andThen(hooked instanceof Promise ? this.awaitHook(hooked) : hooked, createAll)
    const started = andThen(opened, () => inSequence(overrides.services, (key) => this.startService(key)))
    return waiting.length === 0 ? started : andThen(started, () => this.add(waiting))
  }

  /** Creates further components in an open scope, in the order of the list. They are beyond the reach of overrides. */
  async add(providers: readonly Provider[]): Promise<void> {
    for (const provider of providers) {
      this.assertOpen()
      this.providers.set(provider.token, provider)
      await this.create(provider.token, [])
    }
  }

  /**
   * Adds something that must stop with the scope.
   *
   * @throws NetworkError NETWORK_STOPPED if the scope is closed; the next `stop` still stops it
   */
  own(name: string, stop: () => Awaitable<void>): void {
    this.owned.push({ name, stop })
    this.assertOpen()
  }

  /** Makes the creation of further components fail, here and in all child scopes. */
  close(): void {
    this.closed.abort()
  }

  /** Whether components may still be created. */
  get isOpen(): boolean {
    return !this.closed.signal.aborted && this.parent?.isOpen !== false
  }

  /** @throws NetworkError NETWORK_STOPPED */
  assertOpen(): void {
    if (this.closed.signal.aborted)
      throw new NetworkError('NETWORK_STOPPED', 'cannot start component: the network or node is stopped', {})
    this.parent?.assertOpen()
  }

  /** Stops everything in reverse order. A failure does not skip the rest; the first one is thrown at the end. */
  async stop(): Promise<void> {
    const failures: unknown[] = []
    for (let next = this.owned.pop(); next !== undefined; next = this.owned.pop()) {
      try {
        await this.warnIfSlow(`${next.name} to stop`, next.stop())
      } catch (error) {
        failures.push(error)
      }
    }
    if (failures.length > 0) throw failures[0]
  }

  /** A hook owns nothing yet, so one that hangs is abandoned when the scope closes. */
  private async awaitHook(hooked: Promise<void>): Promise<void> {
    const signals = [this.closed.signal]
    for (let scope = this.parent; scope !== undefined; scope = scope.parent) signals.push(scope.closed.signal)
    const closed = AbortSignal.any(signals)
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const abandon = (): void => resolve()
    closed.addEventListener('abort', abandon)
    hooked.then(resolve, reject)
    if (closed.aborted) abandon()
    try {
      await this.warnIfSlow(`overrides.${this.kind}`, promise)
    } finally {
      closed.removeEventListener('abort', abandon)
    }
    this.assertOpen()
  }

  /** Returns the component of a key, creating it and its dependencies if necessary. `dependents` is the path that led here. */
  private create(key: Key, dependents: readonly Key[]): Awaitable<unknown> {
    if (this.container.isRegistered(key)) return this.container.resolve(key)
    const path = [...dependents, key]
    if (dependents.includes(key)) {
      const hint = dependents.at(-1) === key ? '; to build on the default, use container.wrap' : ''
      this.cycle ??= this.error('CONTAINER_DEPENDENCY_CYCLE', path, `${nameOf(key)} depends on itself${hint}`)
      throw this.cycle
    }
    const { registrations, wrappers } = this.overrides
    const isDefinedHere = this.providers.has(key) || ((registrations.has(key) || wrappers.has(key)) && !this.isOfOtherRole(key))
    if (!isDefinedHere && (typeof key !== 'function' || this.container.isRegistered(key, true))) return this.inherit(path)
    const created = this.inFlight.get(key) ?? this.assemble(key, path)
    if (created instanceof Promise) this.inFlight.set(key, created)
    return created
  }

  private assemble(key: Key, path: readonly Key[]): Awaitable<unknown> {
    const provider = this.providers.get(key)
    return andThen(this.instantiate(key, path), (created) => {
      let component = created
      // Before the wrappers run, so that a store is closed even if one of them fails.
      if (provider?.stop !== undefined) this.own(nameOf(key), () => provider.stop!(component))
      const wrapped = inSequence(this.overrides.wrappers.get(key) ?? [], ({ wrap, dependencies }) => {
        const run = () => this.runOverride(path, () => wrap(component as never, this.resolver(path)))
        return andThen(andThen(this.createAll(dependencies, path), run), (changes) => {
          this.check(path, () => wrapperProblem(key, component as object, changes))
          component = this.checked(path, wrapPort(component as object, changes as object))
        })
      })
      const started = andThen(wrapped, () => {
        component = this.guarded(key, this.withStartErrorsNamed(path, component))
        if (provider?.start === undefined) return
        return andThen(this.createAll(provider.dependencies, path), (values) => toAwaitable(provider.start!(component, values)))
      })
      return andThen(started, () => {
        this.container.registerInstance(key, component)
        return component
      })
    })
  }

  /** Holds a port that an override has replaced or wrapped to the same contract as a plugin. */
  private guarded(key: Key, component: unknown): unknown {
    const { registrations, wrappers } = this.overrides
    const descriptor = rulesOf(key)
    if (descriptor?.contracts === undefined || !(registrations.has(key) || wrappers.has(key))) return component
    const node = this.find(Tokens.NodeName) ?? this.name
    return guardPort(component, descriptor, { plugin: `overrides.${this.kind}`, node, retrier: this.find(RetrierToken) })
  }

  private instantiate(key: Key, path: readonly Key[]): Awaitable<unknown> {
    const provider = this.providers.get(key)
    const isOwnClass = typeof key === 'function' && !this.container.isRegistered(key, true)
    const registration = this.overrides.registrations.get(key) ?? (isOwnClass ? { useClass: key } : undefined)
    if (registration !== undefined)
      return andThen(this.fromRegistration(registration, provider, path), (component) => this.checked(path, component))
    const useClass = provider?.useClass
    if (useClass !== undefined) return andThen(this.createParameters(useClass, path), () => this.container.resolve(useClass))
    if (provider?.create === undefined) return this.inherit(path)
    return andThen(this.createAll(provider.dependencies, path), (values) => toAwaitable(provider.create!(values)))
  }

  private fromRegistration(
    registration: ComponentSource<unknown>,
    replaced: Provider | undefined,
    path: readonly Key[],
  ): Awaitable<unknown> {
    if ('useValue' in registration) return toAwaitable(registration.useValue)
    if ('useClass' in registration) {
      const { useClass } = registration
      return andThen(this.createParameters(useClass, path), () => this.runOverride(path, () => this.container.resolve(useClass)))
    }
    const { useFactory, dependencies } = registration
    const ready =
      dependencies === undefined && replaced?.useClass !== undefined
        ? this.createParameters(replaced.useClass, path)
        : this.createAll(dependencies ?? replaced?.dependencies, path)
    return andThen<unknown, unknown>(ready, () => this.runOverride(path, () => useFactory(this.resolver(path))))
  }

  private createAll(keys: readonly Key[] = [], path: readonly Key[]): Awaitable<unknown[]> {
    const values: unknown[] = []
    const done = inSequence(keys, (key) => andThen(this.create(key, path), (value) => values.push(value)))
    return andThen(done, () => values)
  }

  /** Creates what the constructor of a class needs, so that tsyringe finds an instance for every parameter. */
  private createParameters(type: InjectableClass, path: readonly Key[]): Awaitable<void> {
    // A default class has the name of its token.
    const via = nameOf(path.at(-1)) === nameOf(type) ? path : [...path, type]
    return inSequence(constructorDependencies(type).entries(), ([index, { key, isOptional, problem }]) => {
      if (key === undefined)
        throw this.error('CONTAINER_MISSING_DEPENDENCY', via, `constructor parameter ${index + 1} of ${nameOf(type)} ${problem}`)
      const exists = this.providers.has(key) || (this.overrides.registrations.has(key) && !this.isOfOtherRole(key))
      return isOptional && !exists ? undefined : this.create(key, via)
    })
  }

  private inherit(path: readonly Key[]): unknown {
    const key = path.at(-1)!
    if (key !== undefined && this.container.isRegistered(key, true)) return this.container.resolve(key)
    const rules = rulesOf(key)
    const role = rules?.role === undefined ? '' : ` of ${rules.role}s`
    const reason = rules === undefined ? 'is not registered' : `exists only in the ${rules.scope} scope${role}`
    throw this.error('CONTAINER_MISSING_DEPENDENCY', path, `${nameOf(key)} ${reason}`)
  }

  private resolver(path: readonly Key[]): Resolver {
    const resolve = (key: Key): unknown => {
      if (!this.overrides.isSealed) return this.resolveInHook(key)
      const component = this.create(key, path)
      if (!(component instanceof Promise)) return component
      // The creation continues, and whatever it opens must be known to the scope before the scope stops.
      const settled = component.catch(() => {})
      this.owned.push({ name: nameOf(key), stop: () => settled as Promise<void> })
      const remedy = `list it in the dependencies of the registration or wrapper`
      throw (
        this.cycle ??
        this.error('CONTAINER_MISSING_DEPENDENCY', [...path, key], `${nameOf(key)} is still being opened; ${remedy}`)
      )
    }
    return { resolve } as Resolver
  }

  /** While the hook runs nothing is created, since the hook may still replace it. */
  private resolveInHook(key: Key): unknown {
    const registration = this.overrides.registrations.get(key)
    if (registration !== undefined && 'useValue' in registration) return registration.useValue
    if (this.container.isRegistered(key, true) || (!this.providers.has(key) && registration === undefined))
      return this.inherit([key])
    const remedy = 'resolve it in a factory, a wrapper or a service'
    throw this.error(
      'CONTAINER_MISSING_DEPENDENCY',
      [key],
      `${nameOf(key)} is created after overrides.${this.kind} returns; ${remedy}`,
    )
  }

  /** Whether the key is a component that only nodes of the other role have. One hook serves both roles. */
  private isOfOtherRole(key: Key): boolean {
    return rulesOf(key)?.role !== undefined && !this.providers.has(key) && !this.container.isRegistered(key, true)
  }

  private startService(key: Key): Awaitable<void> {
    const service = this.container.resolve(key) as Lifecycle
    const name = nameOf(key)
    const stop = async (): Promise<void> => {
      try {
        await service.stop()
      } catch (cause) {
        const { where, data } = this.locate([key])
        throw new PluginError('PLUGIN_FAILED', `${name} failed to stop: ${messageOf(cause)} ${where}`, data, { cause })
      }
    }
    this.own(name, stop)
    const started = this.runOverride([key], () => this.warnIfSlow(`${name} to start`, service.start()))
    return andThen(started, () => {
      // The scope stopped the service in the middle of its start: what the start opened afterwards needs another stop.
      if (!this.owned.some((each) => each.name === name)) this.own(name, stop)
    })
  }

  /** Runs user code. An error without a code is reported with the token that it belongs to. */
  private runOverride(path: readonly Key[], run: () => unknown): Awaitable<unknown> {
    const fail = (cause: unknown): never => {
      throw cause instanceof HeddleError ? cause : this.overrideError(path, `failed: ${messageOf(cause)}`, cause)
    }
    const outer = this.activePath
    this.activePath = path
    try {
      const result = toAwaitable(run())
      return result instanceof Promise ? result.catch(fail) : result
    } catch (cause) {
      return fail(cause)
    } finally {
      this.activePath = outer
    }
  }

  private checked(path: readonly Key[], component: unknown): unknown {
    const key = path.at(-1)!
    this.check(path, () => shapeProblem(key, component, this.overrides.services.includes(key)))
    return component
  }

  /** Inspecting an override runs its getters, which may throw. */
  private check(path: readonly Key[], findProblem: () => string | undefined): void {
    const problem = this.runOverride(path, findProblem)
    if (typeof problem === 'string') throw this.overrideError(path, problem)
  }

  /** The nodes start some components themselves, and would attribute the failure of an override to the configured plugin. */
  private withStartErrorsNamed(path: readonly Key[], component: unknown): unknown {
    const key = path.at(-1)!
    const isOverridden = this.overrides.registrations.has(key) || this.overrides.wrappers.has(key)
    if (!isOverridden || rulesOf(key)?.methods.includes('start') !== true) return component
    const startable = component as Lifecycle
    return wrapPort(startable, { start: async () => void (await this.runOverride(path, () => startable.start())) })
  }

  private overrideError(path: readonly Key[], problem: string, cause?: unknown): PluginError {
    const { where, data } = this.locate(path)
    return new PluginError('PLUGIN_CREATE_FAILED', `overrides.${this.kind}: ${data.token} ${problem} ${where}`, data, {
      cause,
    })
  }

  private error(code: ContainerError['code'], path: readonly Key[], problem: string): ContainerError {
    const { where, data } = this.locate(path)
    return new ContainerError(code, `${problem} ${where}`, data)
  }

  private locate(keys: readonly Key[]) {
    const path = keys.map(nameOf)
    const scope = `${this.kind} ${this.name}`
    return { where: `(${scope}: ${path.join(' -> ')})`, data: { token: path.at(-1), path, scope } }
  }

  private warnIfSlow(what: string, work: Awaitable<void>): Awaitable<void> {
    const { container } = this
    const has = (token: Token<unknown>): boolean => container.isRegistered(token, true)
    if (has(Tokens.Environment)) return warnIfSlow(this.get(Tokens.Environment), what, work)
    if (!has(Tokens.Clock) || !has(Tokens.Logger)) return work
    return warnIfSlow({ clock: container.resolve(Tokens.Clock), logger: container.resolve(Tokens.Logger) }, what, work)
  }
}

/**
 * Opens a scope that cannot wait.
 *
 * @throws ConfigError CONFIG_INVALID if the hook, a factory or a wrapper returned a promise
 */
export function openSync(scope: Scope, ...parameters: Parameters<Scope['open']>): Scope {
  const opened = scope.open(...parameters)
  if (!(opened instanceof Promise)) return scope
  opened.catch(() => {})
  throw new ConfigError('CONFIG_INVALID', 'overrides.gateway and its factories and wrappers must not return promises')
}

/** Runs a step for each item, one after another, without a promise unless a step returns one. */
function inSequence<T>(items: Iterable<T>, step: (item: T) => unknown): Awaitable<void> {
  let done: Awaitable<unknown>
  for (const item of items) done = andThen(done, () => step(item))
  return andThen(done, () => {})
}

/** Turns a promise of another realm or library into a native one, which is what `andThen` recognizes. */
function toAwaitable<T>(value: T | PromiseLike<T>): Awaitable<T> {
  return typeof (value as PromiseLike<T> | undefined)?.then === 'function' ? Promise.resolve(value) : (value as T)
}
