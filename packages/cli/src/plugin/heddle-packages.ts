import { existsSync, readFileSync } from 'node:fs'
import { basename, dirname, join, relative, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'

interface Manifest {
  readonly version: string
  readonly engines: Readonly<Record<string, string>>
  readonly dependencies?: Readonly<Record<string, string>>
  readonly peerDependencies?: Readonly<Record<string, string>>
  readonly devDependencies?: Readonly<Record<string, string>>
}

const readManifest = (folder: string): Manifest => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))

/** The folder of this package. */
export const CLI_FOLDER = resolve(fileURLToPath(new URL('../..', import.meta.url)))

/** The manifest of this package. All packages of Heddle have its version and engines. */
export const CLI_MANIFEST = readManifest(CLI_FOLDER)

/** Packages by name, each with the npm specifier that installs it. */
export type Specifiers = Readonly<Record<string, string>>

/**
 * Returns the dependencies that install packages of Heddle into a project from where this command came from: a clone of the
 * repository, a folder of packed archives, or the registry.
 *
 * @param folder the folder of the project
 */
export function heddlePackages(names: readonly string[], folder: string): Specifiers {
  const parent = dirname(CLI_FOLDER)
  const owner = resolve(parent, '../..')
  const isClone = basename(parent) === 'packages'
  const archives = isClone ? undefined : archiveFolderOf(owner)
  const specifierOf = (name: string): string => {
    const short = name.slice('@heddle/'.length)
    const path = archives === undefined ? join(parent, short) : join(archives, `heddle-${short}-${CLI_MANIFEST.version}.tgz`)
    if ((!isClone && archives === undefined) || !existsSync(path)) return CLI_MANIFEST.version
    // A project inside the one that has the archives is moved and committed with it.
    const movesAlong = !isClone && [path, resolve(folder)].every((each) => `${each}${sep}`.startsWith(`${owner}${sep}`))
    return `file:${movesAlong ? relative(folder, path).replaceAll(sep, '/') : path}`
  }
  // npm would look in the registry for what an archive depends on, unless the project names that too.
  const all = archives === undefined ? names : withDependencies(names)
  return Object.fromEntries(all.toSorted().map((name) => [name, specifierOf(name)]))
}

/** If `project` installed this command from an archive, returns the folder of that archive. */
function archiveFolderOf(project: string): string | undefined {
  if (!existsSync(join(project, 'package.json'))) return undefined
  const { dependencies, devDependencies } = readManifest(project)
  const archive = /^file:(.+\.tgz)$/.exec({ ...dependencies, ...devDependencies }['@heddle/cli'] ?? '')?.[1]
  return archive === undefined ? undefined : resolve(project, archive, '..')
}

/** Adds the packages of Heddle that these need, directly or not, as far as they are installed next to this command. */
function withDependencies(names: readonly string[]): string[] {
  const all = new Set(names)
  for (const name of all) {
    const folder = join(CLI_FOLDER, '../..', name)
    if (!existsSync(folder)) continue
    const { dependencies, peerDependencies } = readManifest(folder)
    for (const each of Object.keys({ ...dependencies, ...peerDependencies })) if (each.startsWith('@heddle/')) all.add(each)
  }
  return [...all]
}
