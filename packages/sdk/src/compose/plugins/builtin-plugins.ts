import type { PluginKind } from '@heddle/api'
import type { PluginReference } from '@heddle/api/utilities'
import type { ProcessRuntimeOptions } from '@heddle/chaincode-node/process'
import type { WorkerRuntimeOptions } from '@heddle/chaincode-node/worker'
import type { LoadedPlugin } from '@heddle/core/internal/compose/plugins/network-plugins'
import type { DeliverOptions } from '@heddle/core/internal/deliver/peer/deliver-dissemination'
import type { X509IdentityOptions } from '@heddle/identity-x509'
import type { BlockFilesOptions } from '@heddle/storage/files'
import type { LevelStateOptions } from '@heddle/storage/level'
import { type PluginCatalog, resolveFirst } from './loader/find-plugin.ts'
import { loadFromCatalog } from './loader/load-plugin.ts'

/** The plugins that ship with the SDK, by configuration name. Each is imported on first use, so one that is replaced is never loaded. */
const BUILTIN_PLUGINS: PluginCatalog['builtins'] = {
  memory: () => import('@heddle/storage/memory'),
  level: () => import('@heddle/storage/level'),
  files: () => import('@heddle/storage/files'),
  x509: () => import('@heddle/identity-x509'),
  inline: () => import('@heddle/chaincode-node/inline'),
  worker: () => import('@heddle/chaincode-node/worker'),
  process: () => import('@heddle/chaincode-node/process'),
  deliver: () => import('@heddle/core/internal/deliver/peer/plugin'),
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
  files: byName<'blockStore', BlockFilesOptions>('files'),
  x509: byName<'identity', X509IdentityOptions>('x509'),
  worker: byName<'chaincodeRuntime', WorkerRuntimeOptions>('worker'),
  process: byName<'chaincodeRuntime', ProcessRuntimeOptions>('process'),
  deliver: byName<'dissemination', DeliverOptions>('deliver'),
} as const
