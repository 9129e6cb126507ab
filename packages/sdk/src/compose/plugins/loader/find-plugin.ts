import type { Stats } from 'node:fs'
import nodeModule from 'node:module'
import { isAbsolute, resolve as resolvePath } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { PluginKind } from '@heddle/api'
import { nearest } from '@heddle/api/internal/config/nearest'
import { PluginError } from '@heddle/api/internal/ports/network-errors'
import { SUGGESTED_PLUGINS } from '@heddle/core/internal/config/defaults'

/** The plugins that come with the program which assembles the nodes. */
export interface PluginCatalog {
  /** By configuration name, functions that import the module of a plugin. The host trusts these plugins to keep the contracts of their ports. */
  readonly builtins: Readonly<Record<string, () => Promise<{ readonly default: unknown }>>>
  /** The URL of a module from which package names are resolved last, because a configuration may be in a folder without node_modules. */
  readonly base: string
}

const SHORT_NAME = /^[a-z][a-z0-9-]*$/
/** The package in a specifier such as `@scope/name/subpath`. */
const PACKAGE_NAME = /^(@[\w.-]+\/)?[\w.-]+(?=\/|$)/
const OWN_PREFIXES: Partial<Record<PluginKind, string>> = {
  chaincodeRuntime: 'chaincode-',
  stateDb: 'statedb-',
  transport: 'transport-',
}

/**
 * Returns the modules that a plugin name may refer to, in the order in which they are tried. A short name stands for
 * `@heddle/NAME` or `heddle-NAME`, where the NAME of an ordering plugin has the prefix `consensus-`. Heddle's own
 * chaincode runtimes, state databases and transports have a prefix too. The name as written comes last, because a package such as `redis`
 * is more likely a plugin's dependency than the plugin.
 */
export function pluginSpecifiers(kind: PluginKind, use: string): readonly string[] {
  if (!SHORT_NAME.test(use) || use.startsWith('heddle-')) return [use]
  const name = kind === 'ordering' ? `consensus-${use}` : use
  return [`@heddle/${OWN_PREFIXES[kind] ?? ''}${name}`, `heddle-${name}`, use]
}

/** Resolves a name to a built-in plugin, or else to the default export of a module. */
export async function findPlugin(
  catalog: PluginCatalog,
  kind: PluginKind,
  use: string,
  base: string | undefined,
): Promise<unknown> {
  if (Object.hasOwn(catalog.builtins, use)) return (await catalog.builtins[use]!()).default
  const url = await resolveFirst(catalog, use, pluginSpecifiers(kind, use), base, '', meantName(catalog, kind, use))
  let module: Record<string, unknown>
  try {
    module = (await import(url)) as Record<string, unknown>
  } catch (cause) {
    throw new PluginError(
      'PLUGIN_LOAD_FAILED',
      `plugin '${use}' failed to load: ${(cause as Error)?.message}`,
      { use, url },
      { cause },
    )
  }
  return pluginExport(module)
}

/** Returns the known plugin of a kind that a name resembles, as `rafft` and `etcdraft` resemble `raft`. */
function meantName({ builtins }: PluginCatalog, kind: PluginKind, use: string): string | undefined {
  const short = SUGGESTED_PLUGINS[kind] ?? []
  const packages = short.flatMap((name) => (Object.hasOwn(builtins, name) ? [] : pluginSpecifiers(kind, name)[0]!))
  // The name is right, and its package is not installed.
  if (short.includes(use) || packages.includes(use)) return undefined
  if (use.startsWith('@heddle/')) return nearest(use, packages)
  return nearest(use, short) ?? short.find((name) => use.toLowerCase().endsWith(name))
}

/**
 * Returns the URL of the first candidate for a specifier that exists: from `base`, else from the working directory, else from the catalog.
 *
 * @param near the name to suggest if none exists
 * @throws PluginError PLUGIN_NOT_FOUND
 */
export async function resolveFirst(
  catalog: PluginCatalog,
  specifier: string,
  candidates: readonly string[],
  base: string | undefined,
  messagePrefix: string,
  near?: string,
): Promise<string> {
  const folder = pathToFileURL(`${process.cwd()}/`).href
  const from = base ?? folder
  const { resolve } = await import('import-meta-resolve')
  const isPath = /^[./]/.test(specifier) || isAbsolute(specifier)
  const wanted = isAbsolute(specifier) ? [pathToFileURL(specifier).href] : candidates
  const attempts = new Set([from, folder, ...(isPath ? [] : [catalog.base])])
  let cause: unknown
  for (const [candidate, parent] of wanted.flatMap((each) => [...attempts].map((parent) => [each, parent] as const))) {
    for (const resolver of isPath ? [resolve] : [resolve, resolveThroughHooks]) {
      try {
        const url = resolver(candidate, parent)
        if (!url.startsWith('file:') || (await exists(url))) return url
      } catch (error) {
        cause ??= error
      }
    }
    // Unlike in a URL, `#` and `%` are literal in a path: a folder may be named `c#`.
    const path = isPath && parent.startsWith('file:') ? resolvePath(fileURLToPath(new URL('.', parent)), specifier) : undefined
    const file = path === undefined ? undefined : await moduleAt(path)
    if (file !== undefined) return pathToFileURL(file).href
  }
  let hint = installHint(candidates, near)
  if (isPath) hint = (await statOf(new URL(wanted[0]!, from).href))?.isDirectory() === true ? ': the folder has no main file' : ''
  throw new PluginError(
    'PLUGIN_NOT_FOUND',
    `${messagePrefix}'${specifier}' is not found from ${from}${hint}`,
    { specifier, base: from },
    { cause },
  )
}

/**
 * Asks Node itself, for packages that only a module hook finds, as under Yarn's Plug'n'Play. Node's function takes no parent, so a hook of
 * our own supplies that. This cannot replace the search of node_modules, because test runners and bundlers replace `import.meta`.
 */
function resolveThroughHooks(specifier: string, parentURL: string): string {
  const hook = nodeModule.registerHooks({ resolve: (_, context, next) => next(specifier, { ...context, parentURL }) })
  try {
    return import.meta.resolve(specifier)
  } finally {
    hook.deregister()
  }
}

function installHint(candidates: readonly string[], near: string | undefined): string {
  const [own, thirdParty] = candidates.map((each) => PACKAGE_NAME.exec(each)?.[0])
  if (own === undefined) return ''
  const isKnown =
    thirdParty === undefined ||
    Object.entries(SUGGESTED_PLUGINS).some(([kind, names]) =>
      names.some((name) => pluginSpecifiers(kind as PluginKind, name)[0] === own),
    )
  if (near === undefined && own.startsWith('@heddle/') && isKnown)
    return `; run \`npx heddle add ${own.slice('@heddle/'.length)}\`, or install ${own} yourself if the project does not have @heddle/cli`
  // A mistyped name may belong to anybody on the registry, so it gets no command to copy.
  return near === undefined ? `; if the name is right, run \`npm install ${thirdParty ?? own}\`` : `; did you mean '${near}'?`
}

/**
 * Returns the file at a path, or the main file of the package there. Fabric's tools and `heddle dev` refer to a
 * chaincode by its folder.
 */
async function moduleAt(path: string): Promise<string | undefined> {
  if (await exists(pathToFileURL(path).href)) return path
  try {
    return nodeModule.createRequire(`${path}/`).resolve(path)
  } catch {
    return undefined
  }
}

async function exists(url: string): Promise<boolean> {
  return (await statOf(url))?.isFile() === true
}

async function statOf(url: string): Promise<Stats | undefined> {
  const { stat } = await import('node:fs/promises')
  return stat(new URL(url)).catch(() => undefined)
}

/** Returns the default export (unwrapped, for ES modules compiled to CommonJS), or else the export named `plugin`. */
function pluginExport(module: Record<string, unknown>): unknown {
  const value = module.default as { __esModule?: boolean; default?: unknown } | undefined
  if (value?.__esModule === true && value.default !== undefined) return value.default
  return value ?? module.plugin
}
