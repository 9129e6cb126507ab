import type { Token } from '@heddle/api/internal/ports/tokens'
import type { Awaitable, Lifecycle } from '@heddle/api/utilities'

/** The public members of a component, which is all that a replacement must have. */
export type PublicMembers<T> = T extends object ? Pick<T, keyof T> : T

/** A class whose constructor parameters are annotated for tsyringe: `@injectable()` on the class, `@inject(token)` on each parameter. */
export type InjectableClass<T = unknown> = new (...dependencies: never[]) => T

/** Looks up components. */
export interface Resolver {
  /**
   * Returns the component of a token in this scope or an enclosing one.
   *
   * @throws ContainerError CONTAINER_MISSING_DEPENDENCY, CONTAINER_DEPENDENCY_CYCLE
   */
  resolve<T>(token: Token<T> | InjectableClass<T>): T
}

/** How a component is obtained. The scope creates it once and shares it. */
export type ComponentSource<T> =
  | { readonly useValue: T }
  | { readonly useClass: InjectableClass<T> }
  | {
      /** May return a promise. */
      readonly useFactory: (resolver: Resolver) => Awaitable<T>
      /**
       * Components of the same scope that must exist before the factory runs, because `resolve` cannot wait for one that is created
       * asynchronously. Default: the dependencies of the component that is replaced.
       */
      readonly dependencies?: readonly Token<unknown>[]
    }

/**
 * The container of one scope, as an override hook receives it. The hook runs before the scope creates any component. Calls that change
 * the container are allowed only until the hook returns, or until its promise settles.
 */
export interface Container extends Resolver {
  /**
   * Replaces the component of one of the `Tokens`, or adds a component under a token from `createToken`. The scope starts and stops a
   * replacement as it would the default. It does not start or stop added components: use `addService` for that.
   *
   * @throws ConfigError CONFIG_INVALID when the token belongs to another scope
   */
  register<T>(token: Token<T>, registration: ComponentSource<PublicMembers<NoInfer<T>>>): void

  /** Short for `register(token, { useValue })`. */
  registerInstance<T>(token: Token<T>, instance: PublicMembers<NoInfer<T>>): void

  /**
   * Wraps a component. The wrapper receives the default or its replacement, and returns the members that it changes; all other members
   * are forwarded. Of several wrappers the last one is outermost. Calls that a component makes on itself do not pass through a wrapper.
   *
   * @param dependencies components of the same scope that the wrapper resolves
   * @throws ConfigError CONFIG_INVALID when the token belongs to another scope
   */
  wrap<T extends object>(
    token: Token<T>,
    wrapper: (inner: T, resolver: Resolver) => Awaitable<Partial<NoInfer<T>>>,
    dependencies?: readonly Token<unknown>[],
  ): void

  /**
   * Adds a service that lives as long as the scope. The scope starts it once all components exist and before they do any work, and
   * stops it after that work has ended and before any store is closed. Services start in the order in which they were added.
   */
  addService(service: InjectableClass<Lifecycle> | ComponentSource<Lifecycle>): void
}

/** The node that a scope belongs to. */
export interface NodeScope {
  readonly name: string
  readonly role: 'peer' | 'orderer'
  readonly mspId: string
}

/** The channel and node that a scope belongs to. */
export interface ChannelScope {
  readonly channel: string
  readonly node: NodeScope
}

/** The clients that a gateway service answers. */
export interface GatewayScope {
  /** The organization whose peers the service prefers. */
  readonly mspId: string
  /** The peer that clients in other processes connect to; undefined for the service of this process's own clients. */
  readonly peer: string | undefined
}

/**
 * Hooks that change the components of a network, one for each kind of scope. A node's hooks run again whenever the node starts.
 * A registration for a component that the node's role does not have, such as `Endorser` on an orderer, has no effect.
 */
export interface Overrides {
  readonly network?: (container: Container) => Awaitable<void>
  readonly node?: (container: Container, node: NodeScope) => Awaitable<void>
  readonly channel?: (container: Container, channel: ChannelScope) => Awaitable<void>
  /** Must be synchronous, as must its factories and wrappers, because `network.gateway()` is. It cannot add services. */
  readonly gateway?: (container: Container, gateway: GatewayScope) => void
}

/** The kinds of scope. A node's and a gateway's scope are children of the network's; a channel's scope is a child of its node's. */
export type ScopeKind = keyof Overrides
