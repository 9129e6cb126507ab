import { ConfigError } from '@heddle/api/internal/config/errors'
import { nearest } from '@heddle/api/internal/config/nearest'
import { missingMethod } from '@heddle/api/internal/ports/descriptors/descriptor'
import { SERVICE } from '@heddle/api/internal/ports/descriptors/services'
import { nameOf } from '../injection.ts'
import type { ComponentSource, Container, Resolver, ScopeKind } from './container.ts'
import type { Key } from './provider.ts'
import { rulesOf } from './tokens.ts'

interface Wrapper {
  readonly wrap: (inner: never, resolver: Resolver) => unknown
  readonly dependencies: readonly Key[]
}

/** Records and checks what the override hook of one scope registers. */
export class ScopeOverrides {
  readonly registrations = new Map<Key, ComponentSource<unknown>>()
  readonly wrappers = new Map<Key, Wrapper[]>()
  /** Each service is a registration under a key of its own. */
  readonly services: Key[] = []
  /** Set when the hook has returned. */
  isSealed = false
  private readonly kind: ScopeKind

  constructor(kind: ScopeKind) {
    this.kind = kind
  }

  /** Returns the object that the hook receives. */
  container(resolver: Resolver): Container {
    return {
      resolve: (token) => resolver.resolve(token),
      register: (token, registration) => this.register(token, registration),
      registerInstance: (token, useValue) => this.register(token, { useValue }),
      wrap: (token, wrap, dependencies = []) => {
        this.checkKey(token)
        if (typeof wrap !== 'function' || !Array.isArray(dependencies))
          throw invalid(token, `the wrapper of ${nameOf(token)} must be a function, and its dependencies an array of tokens`)
        this.wrappers.set(token, [...(this.wrappers.get(token) ?? []), { wrap, dependencies }])
      },
      addService: (service) => {
        const registration = typeof service === 'function' ? { useClass: service } : service
        // Under its class, so that other components can inject the same instance.
        const key = (registration as { useClass?: Key } | undefined)?.useClass ?? Symbol(`service ${this.services.length + 1}`)
        if (this.kind === 'gateway') throw invalid(key, 'a gateway scope has no services: add the service in overrides.network')
        this.register(key, registration)
        if (!this.services.includes(key)) this.services.push(key)
      },
    }
  }

  private register(key: Key, registration: ComponentSource<unknown>): void {
    this.checkKey(key)
    const { useClass, useFactory, dependencies = [] } = Object(registration)
    const isUsable = 'useValue' in Object(registration) || typeof (useClass ?? useFactory) === 'function'
    if (!isUsable)
      throw invalid(key, `the registration of ${nameOf(key)} needs useValue, a useClass class or a useFactory function`)
    if (!Array.isArray(dependencies)) throw invalid(key, `the dependencies of ${nameOf(key)} must be an array of tokens`)
    this.registrations.set(key, registration)
  }

  /** A registration that no component would ever look up is rejected, not ignored. */
  private checkKey(key: Key): void {
    const { kind } = this
    const name = nameOf(key)
    if (!['symbol', 'function', 'string'].includes(typeof key))
      throw invalid(key, `overrides.${kind}: ${name} is not a token; use one of Tokens or the result of createToken`)
    if (this.isSealed) throw invalid(key, `${name} was registered after overrides.${kind} returned; await the work in the hook`)
    const rules = rulesOf(key)
    if (rules?.isFixed === true) throw invalid(key, `${name} names the scope and cannot be replaced or wrapped`)
    if (rules === undefined || rules.scope === kind || rules.alsoIn?.includes(kind) === true) return
    throw invalid(
      key,
      `${name} belongs to the ${rules.scope} scope, not the ${kind} scope: register it in overrides.${rules.scope}`,
    )
  }
}

function invalid(key: Key, message: string): ConfigError {
  return new ConfigError('CONFIG_INVALID', message, { token: nameOf(key) })
}

/** Returns what is wrong with a component that an override supplied; undefined if Heddle can use it. */
export function shapeProblem(key: Key, component: unknown, isService: boolean): string | undefined {
  if (component === undefined || component === null) return `is ${component}`
  const members = component as Readonly<Record<string, unknown>>
  const descriptor = rulesOf(key) ?? (isService ? SERVICE : undefined)
  if (descriptor === undefined) return undefined
  const { properties = [], promises = [] } = descriptor
  const method = missingMethod(descriptor, component)
  if (method !== undefined) return `has no method '${method}'`
  const property = properties.find((name) => members[name] === undefined)
  if (property !== undefined) return `has no property '${property}'`
  const promise = promises.find((name) => typeof Object(members[name]).catch !== 'function')
  return promise === undefined ? undefined : `has no promise '${promise}'`
}

/** Returns what is wrong with the result of a wrapper; undefined if it can be used. */
export function wrapperProblem(key: Key, inner: object, changes: unknown): string | undefined {
  if (typeof changes !== 'object' || changes === null)
    return `has a wrapper that returned ${String(changes)}; return an object with the members to change`
  if (Object.getPrototypeOf(changes) !== Object.prototype) return undefined
  // A misspelled method would never be called, and the check that it was written for would silently not happen.
  for (const name of Object.keys(changes)) {
    const meant = name in inner ? undefined : nearest(name, rulesOf(key)?.methods ?? [])
    if (meant !== undefined) return `has a wrapper with an unknown member '${name}'; did you mean '${meant}'?`
  }
  return undefined
}
