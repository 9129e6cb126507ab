import { createRequire } from 'node:module'

const FATAL_EVENTS = ['uncaughtException', 'unhandledRejection'] as const
type Listeners = ReadonlyMap<string, ReadonlySet<unknown>>

/** Returns the current listeners for uncaught exceptions and unhandled rejections. */
export function fatalListeners(): Listeners {
  return new Map(FATAL_EVENTS.map((event) => [event, new Set<unknown>(process.listeners(event as 'uncaughtException'))]))
}

/**
 * Removes the listeners that were added since `before`, if the module has loaded one of Fabric's packages. Their
 * loggers listen for uncaught errors and swallow them, but the host of the chaincode must see them.
 */
export function removeLoggers(module: string, before: Listeners): void {
  if (['fabric-shim', 'fabric-contract-api'].some((name) => loadedPackage(name, module) !== undefined)) removeListeners(before)
}

/** Removes the listeners that were added since `before`. */
export function removeListeners(before: Listeners): void {
  for (const event of FATAL_EVENTS) {
    for (const listener of process.listeners(event as 'uncaughtException')) {
      if (!before.get(event)!.has(listener)) process.removeListener(event, listener)
    }
  }
}

/** The started chaincodes by module URL, because a module is evaluated only once. */
const started = new Map<string, unknown>()

/**
 * Loads a fabric-shim chaincode that exports nothing and passes itself to `shim.start`, which fails without a peer
 * address. It evaluates the module again and captures the argument.
 *
 * @param failure the error that the module threw
 */
export async function startedChaincode(module: string, failure: unknown): Promise<unknown> {
  const shim = loadedPackage('fabric-shim', module)
  if (shim === undefined || !String((failure as Error)?.message).includes('peer.address')) return undefined
  if (started.has(module)) return started.get(module)
  const { start } = shim
  shim.start = (chaincode: unknown) => void started.set(module, chaincode)
  try {
    await import(`${module}?started`)
    return started.get(module)
  } catch {
    return undefined
  } finally {
    shim.start = start
  }
}

/** Returns the exports of a package as a module resolves it, if the package is already loaded. */
function loadedPackage(name: string, module: string): Record<string, unknown> | undefined {
  if (!module.startsWith('file:')) return undefined
  const require = createRequire(module)
  try {
    return require.cache[require.resolve(name)]?.exports as Record<string, unknown> | undefined
  } catch {
    return undefined
  }
}
