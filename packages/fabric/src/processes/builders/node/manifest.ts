import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { decodeText } from '@heddle/api/utilities'

/** Parsing blocks the peer's event loop, and a package can unpack to hundreds of megabytes. A lockfile of 10,000 packages fits. */
const MAX_JSON_BYTES = 8 * 1024 * 1024

/** The fields of a package.json that building and starting need. */
export interface Manifest {
  readonly main: string
  readonly scripts: Readonly<Record<string, string | undefined>>
  readonly dependencies: readonly string[]
  readonly devDependencies: readonly string[]
}

/**
 * Parses a package.json or a lockfile.
 *
 * @param what names the file in errors
 * @throws Error if the file is missing, too large or not JSON
 */
export function readJson(path: string, what: string): Record<string, unknown> | null {
  if (statSync(path).size > MAX_JSON_BYTES) throw new Error(`${what} exceeds ${MAX_JSON_BYTES / 2 ** 20} MiB; make it smaller`)
  try {
    return JSON.parse(decodeText(readFileSync(path)))
  } catch (cause) {
    throw new Error(`${what} is not JSON: ${(cause as Error).message}`, { cause })
  }
}

/** @throws Error if the file is missing, is too large, is not a JSON object, or asks for fabric-shim 1 */
export function readManifest(folder: string): Manifest {
  const path = join(folder, 'package.json')
  if (!existsSync(path)) throw new Error('its code has no package.json')
  const fields = readJson(path, 'package.json')
  if (typeof fields !== 'object' || fields === null) throw new Error('package.json is not a JSON object')
  const shim = (fields.dependencies as Record<string, unknown> | null | undefined)?.['fabric-shim']
  // The installed version is checked at the start. This saves restoring the many dependencies of an old one first.
  if (typeof shim === 'string' && /^[~^]?1\.[\w.]+$/.test(shim))
    throw new Error(`it depends on fabric-shim ${shim}, and only versions 2.2 to 2.5 are supported: depend on one of those`)
  const table = (name: string) => Object.entries(fields[name] ?? {}).filter(([, value]) => typeof value === 'string')
  return {
    main: typeof fields.main === 'string' ? fields.main : 'index.js',
    scripts: Object.fromEntries(table('scripts')),
    dependencies: table('dependencies').map(([name]) => name),
    devDependencies: table('devDependencies').map(([name]) => name),
  }
}

/** Returns the file that Node runs for a path, if there is one. `require.resolve` would remember an earlier build. */
export function findFile(folder: string, path: string): string | undefined {
  const base = resolve(folder, path)
  return [`${base}.js`, join(base, 'index.js'), base].find((file) => existsSync(file))
}

/** Returns the real folder of a dependency, which may be installed above the project. */
export function findDependency(folder: string, name: string): string | undefined {
  const parents = createRequire(join(folder, 'package.json')).resolve.paths('package') ?? []
  const found = parents.map((parent) => join(parent, name)).find((path) => existsSync(path))
  return found && realpathSync(found)
}
