// The packages of this repository, as the tests of its structure see them.
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { filesBelow, root, type SourceFile, sourcesBelow } from './source-tree.ts'

/** The four packages beside core, on which a plugin may build. */
export const KITS: readonly string[] = ['consensus-kit', 'storage', 'identity-x509', 'chaincode-node']
/** The eight packages that may import each other's internal modules. */
export const BASE: readonly string[] = ['api', 'client', 'core', ...KITS, 'sdk']

type Versions = Readonly<Record<string, string>>

interface Manifest {
  readonly version: string
  readonly exports: Readonly<Record<string, string | { readonly default: string }>>
  readonly dependencies?: Versions
  readonly peerDependencies?: Versions
  readonly optionalDependencies?: Versions
}

export interface Package {
  /** The folder below `packages`, which is also the name without `@heddle/`. */
  readonly name: string
  readonly manifest: Manifest
  /** What it needs at run time, of whichever kind, with the version that it asks for. */
  readonly dependencies: Versions
  /** The sources in `src`, `ui` and `bin`, without tests. */
  readonly product: readonly SourceFile[]
  /** The source of each public entry, by its key in the manifest's `exports`. */
  readonly entries: ReadonlyMap<string, SourceFile>
}

/** Every source file below `packages`, tests included. */
export const packageSources: readonly SourceFile[] = sourcesBelow('packages')
const byPath = new Map(packageSources.map((file) => [file.path, file]))

/** The files that are compiled into the packages. */
export const shipped: readonly SourceFile[] = packageSources.filter((file) => !file.isTest && file.path.split('/')[2] === 'src')

/**
 * Returns the shipped files of packages or of their folders, such as `api` or `core/order`.
 *
 * @throws Error if one of them has no files, because a rule about it could then never fail
 */
export function shippedBelow(...places: readonly string[]): SourceFile[] {
  return places.flatMap((place) => {
    const prefix = `packages/${place.replace(/^[^/]+/, '$&/src')}/`
    const files = shipped.filter(({ path }) => `${path}/`.startsWith(prefix))
    if (files.length === 0) throw new Error(`${prefix} has no source files. If they have moved, update the rule that names it.`)
    return files
  })
}

export const packages: readonly Package[] = filesBelow('packages')
  .filter((path) => /^packages\/[^/]+\/package\.json$/.test(path))
  .map((path) => {
    const name = path.split('/')[1]!
    const manifest = JSON.parse(readFileSync(join(root, path), 'utf8')) as Manifest
    const entries = new Map<string, SourceFile>()
    for (const [key, target] of Object.entries(manifest.exports)) {
      if (key === './package.json' || key === './internal/*') continue
      const compiled = typeof target === 'string' ? target : target.default
      const source = byPath.get(compiled.replace(/^\.\/dist\/(.*)\.js$/, `packages/${name}/src/$1.ts`))
      if (source === undefined) throw new Error(`${path} exports ${compiled}, which has no source file`)
      entries.set(key, source)
    }
    return {
      name,
      manifest,
      dependencies: { ...manifest.dependencies, ...manifest.peerDependencies, ...manifest.optionalDependencies },
      product: packageSources.filter((file) => !file.isTest && new RegExp(`^packages/${name}/(src|ui|bin)/`).test(file.path)),
      entries,
    }
  })

/** Returns the name of the package of this repository that a specifier refers to, without `@heddle/`. */
export const heddlePackageOf = (specifier: string): string | undefined => /^@heddle\/([^/]+)/.exec(specifier)?.[1]

/** Finds the source that `from` imports with a specifier, if it is in a package of this repository. */
export function resolveImport(from: SourceFile, specifier: string): SourceFile | undefined {
  if (specifier.startsWith('.')) return byPath.get(posix.join(posix.dirname(from.path), specifier))
  const owner = packages.find(({ name }) => name === heddlePackageOf(specifier))
  if (owner === undefined) return undefined
  const key = specifier.replace(`@heddle/${owner.name}`, '.')
  return owner.entries.get(key) ?? byPath.get(key.replace(/^\.\/internal\/(.*)/, `packages/${owner.name}/src/$1.ts`))
}

/** Where an exported name is declared, and what it is called there. */
interface Origin {
  readonly file: SourceFile
  readonly name: string
}

/** Returns the names that a module exports, types included, and follows each through re-exports to its declaration. */
export function exportsOf(file: SourceFile): Map<string, Origin> {
  const found = new Map<string, Origin>()
  for (const { moduleRequest, importName, exportName, localName } of file.exports) {
    const source = moduleRequest === null ? undefined : resolveImport(file, moduleRequest.value)
    const theirs = source === undefined ? new Map<string, Origin>() : exportsOf(source)
    if (importName.kind === 'AllButDefault') {
      for (const [name, origin] of theirs) if (name !== 'default') found.set(name, origin)
      continue
    }
    const name = exportName.name ?? 'default'
    found.set(name, theirs.get(importName.name ?? '') ?? { file, name: localName.name ?? name })
  }
  return found
}
