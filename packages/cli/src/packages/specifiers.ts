import { readFileSync } from 'node:fs'
import { basename, dirname, join, relative, resolve, sep } from 'node:path'
import { json } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { extract } from 'tar-stream'
import { CommandError } from '../errors.ts'
import { PACKAGES, shortName } from './catalog.ts'
import { CLI_FOLDER, CLI_MANIFEST, foldersWith, type Manifest, readManifest, type Specifiers } from './manifest.ts'

/** Where a project gets Heddle's packages from. */
export type PackageSource =
  | { readonly kind: 'registry' }
  | { readonly kind: 'clone'; readonly folder: string }
  /** `owner` is the project that installed this command from the archives. */
  | { readonly kind: 'archives'; readonly folder: string; readonly owner: string }

/** The folder in which a project keeps an archive of every package. */
export const VENDOR = 'vendor'

export const archiveName = (name: string): string => `heddle-${shortName(name)}-${CLI_MANIFEST.version}.tgz`

const isInside = (path: string, folder: string): boolean => `${resolve(path)}${sep}`.startsWith(`${folder}${sep}`)

/** Returns the archives of the project around a folder, if it has any, and otherwise the source that this command came from. */
export function packageSource(folder: string): PackageSource {
  for (const owner of [folder, CLI_FOLDER].flatMap((start) => foldersWith('package.json', start))) {
    const { dependencies, devDependencies } = readManifest(owner)
    const archive = /^file:(.+\.tgz)$/.exec({ ...dependencies, ...devDependencies }['@heddle/cli'] ?? '')?.[1]
    if (archive !== undefined) return { kind: 'archives', folder: resolve(owner, archive, '..'), owner }
  }
  return basename(dirname(CLI_FOLDER)) === 'packages'
    ? { kind: 'clone', folder: resolve(CLI_FOLDER, '../..') }
    : { kind: 'registry' }
}

/**
 * Returns the dependencies that install packages of Heddle into a project, at the version of this command.
 *
 * @throws CommandError COMMAND_INSTALL_FAILED if an archive is missing or damaged
 */
export async function heddlePackages(
  names: readonly string[],
  project: string,
  source = packageSource(project),
): Promise<Specifiers> {
  const specifierOf = (name: string): string => {
    if (source.kind === 'registry') return CLI_MANIFEST.version
    if (source.kind === 'clone') return `file:${join(source.folder, 'packages', shortName(name))}`
    const path = join(source.folder, archiveName(name))
    // A project inside the one that has the archives is moved and committed with it.
    const movesAlong = isInside(path, source.owner) && isInside(project, source.owner)
    return `file:${movesAlong ? relative(project, path).replaceAll(sep, '/') : path}`
  }
  // npm would look in the registry for what an archive depends on, unless the project names that too.
  const all = source.kind === 'archives' ? await withDependencies(names, source.folder) : names
  return Object.fromEntries(all.toSorted().map((name) => [name, specifierOf(name)]))
}

/** Adds the packages of Heddle that these need, directly or not. */
export async function withDependencies(names: readonly string[], archives: string): Promise<string[]> {
  const all = new Set(names)
  for (const name of all) {
    const path = join(archives, archiveName(name))
    const { dependencies, peerDependencies, peerDependenciesMeta } = await manifestIn(path).catch((cause: unknown) => {
      const message = `${path} is missing or damaged; restore it, or run \`npx GIT_URL upgrade\` with the URL of Heddle's repository`
      throw new CommandError('COMMAND_INSTALL_FAILED', message, { path }, { cause })
    })
    for (const each of Object.keys({ ...dependencies, ...peerDependencies }))
      if (Object.hasOwn(PACKAGES, each) && peerDependenciesMeta?.[each]?.optional !== true) all.add(each)
  }
  return [...all]
}

async function manifestIn(archive: string): Promise<Manifest> {
  const entries = extract()
  entries.end(gunzipSync(readFileSync(archive)))
  for await (const entry of entries) {
    if (entry.header.name === 'package/package.json') return (await json(entry)) as Manifest
    entry.resume()
  }
  throw new Error('the archive has no package.json')
}
