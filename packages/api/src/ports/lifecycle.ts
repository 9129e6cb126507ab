/** A component that is started once and stopped once. */
export interface Lifecycle {
  /** Resolves when the component is ready. Its dependencies have already started, and its dependents have not. */
  start(): Promise<void>
  /**
   * Stops all work and releases resources. Its dependents have already stopped. It must be safe to call twice, and
   * before `start`.
   */
  stop(): Promise<void>
}

/** A value or a promise of a value. It lets a port return synchronously when its store can. */
export type Awaitable<T> = T | Promise<T>
