import type { BlockFilesOptions } from '../../adapters/block-store/block-file-store.ts'
import type { WorkerRuntimeOptions } from '../../adapters/chaincode/worker/worker-runtime.ts'
import type { DeliverOptions } from '../../adapters/dissemination/deliver-dissemination.ts'
import type { X509IdentityOptions } from '../../adapters/identity/x509-identity-provider.ts'
import type { LevelStateOptions } from '../../adapters/state-db/level/level-state-db.ts'
import type { Plugin, PluginKind, PluginReference } from '../../ports/plugin.ts'
import { type PluginCatalog, resolveFirst } from './find-plugin.ts'
import { type LoadedPlugin, loadFromCatalog } from './load-plugin.ts'

/** The plugins that ship with the SDK, by configuration name. Each is imported on first use, so one that is replaced is never loaded. */
const BUILTIN_PLUGINS: PluginCatalog['builtins'] = {
  memory: async () => (await import('../../adapters/state-db/memory/plugin.ts')).memoryStateDb as Plugin<PluginKind, never>,
  level: async () => (await import('../../adapters/state-db/level/plugin.ts')).levelStateDb as Plugin<PluginKind, never>,
  files: async () => (await import('../../adapters/block-store/plugin.ts')).fileBlockStore as Plugin<PluginKind, never>,
  x509: async () => (await import('../../adapters/identity/x509-identity-provider.ts')).x509Identity as Plugin<PluginKind, never>,
  inline: async () =>
    (await import('../../adapters/chaincode/inline/inline-runtime.ts')).inlineRuntime as Plugin<PluginKind, never>,
  worker: async () =>
    (await import('../../adapters/chaincode/worker/worker-runtime.ts')).workerRuntime as Plugin<PluginKind, never>,
  deliver: async () => (await import('../../adapters/dissemination/plugin.ts')).deliverDissemination as Plugin<PluginKind, never>,
}

const CATALOG: PluginCatalog = { builtins: BUILTIN_PLUGINS, base: import.meta.url }

/**
 * Finds a plugin and checks its shape, kind, API version and options before any of its functions runs.
 *
 * @param base the URL against which names are resolved; default: the working directory
 * @throws PluginError
 */
export function loadPlugin<K extends PluginKind>(
  kind: K,
  reference: PluginReference<K>,
  base?: string,
): Promise<LoadedPlugin<K>> {
  return loadFromCatalog(CATALOG, kind, reference, base)
}

/**
 * Resolves a package name, path (of a file or a package folder) or URL to a module URL, using the `import` conditions.
 *
 * It first resolves from `base`, so that the application's own node_modules apply wherever Heddle is installed, and then
 * from the working directory. A package name is finally resolved from the SDK itself, because a configuration may be in a
 * folder without node_modules.
 *
 * @param messagePrefix identifies the referrer in the error message if the module is not a plugin
 * @throws PluginError PLUGIN_NOT_FOUND
 */
export function resolveModule(specifier: string, base: string | undefined, messagePrefix = ''): Promise<string> {
  return resolveFirst(CATALOG, specifier, [specifier], base, messagePrefix)
}

function byName<K extends PluginKind, O extends object>(use: string): (options?: O) => PluginReference<K> {
  return (options) => ({ use, options: (options ?? {}) as PluginReference['options'] })
}

/** Factories with typed options for the built-in plugins that take any, as in `stateDb: builtin.level({ ... })`. They load nothing. */
export const builtin = {
  level: byName<'stateDb', LevelStateOptions>('level'),
  files: byName<'blockStore', Omit<BlockFilesOptions, 'transactions'>>('files'),
  x509: byName<'identity', X509IdentityOptions>('x509'),
  worker: byName<'chaincodeRuntime', WorkerRuntimeOptions>('worker'),
  deliver: byName<'dissemination', DeliverOptions>('deliver'),
} as const
