/** Puts a proxy in the place of a member, and returns the function that restores it. */
export function intercept<T extends object, K extends keyof T>(
  owner: T,
  name: K,
  traps: ProxyHandler<T[K] & object>,
): () => void {
  return replace(owner, name, new Proxy(owner[name] as T[K] & object, traps))
}

/** Returns the function that restores the member, unless a test has replaced it meanwhile, as with fake timers. */
export function replace(owner: object, name: PropertyKey, value: unknown): () => void {
  const real: unknown = Reflect.get(owner, name)
  Reflect.set(owner, name, value)
  return () => void (Reflect.get(owner, name) === value && Reflect.set(owner, name, real))
}
