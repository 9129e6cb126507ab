import { existsSync } from 'node:fs'
import { cp, lstat, readdir, realpath, rm, stat } from 'node:fs/promises'
import { join, relative, sep } from 'node:path'
import type { BuildContext } from '../../builder.ts'
import { allowsUnconfined } from '../../options.ts'
import { findDependency, type Manifest, readJson } from './manifest.ts'

/** What npm gets without the operator's opt-in. */
const CONFINED_OPTIONS = [
  // A Git dependency runs its own build.
  '--git=git-dependencies-need-unconfined',
  // npm 10 runs the `prepare` script of a folder in spite of `ignore-scripts`.
  '--script-shell=/dev/null/scripts-need-unconfined',
  // `checkSources` reads what this would omit.
  '--omit-lockfile-registry-resolved=false',
  ...['--install-links=false', '--workspaces=false', '--no-bin-links'],
]
/** A URL without `..`. npm prefixes the dependency's name, which can turn it into a path. */
const DOWNLOAD = /^(?!.*(\.\.|%2e))https?:\/\/\S+$/i
/** A relative path without `..`, escapes, or an `@` after which npm would read an absolute one. */
const INNER_PATH = /^(?!.*(\.\.|@\s*\/))(file:)?[\w@.][\w@.+ /-]*$/

/** @throws Error if a project's dependencies are not installed */
export function checkInstalled(folder: string, names: readonly string[]): void {
  const missing = names.filter((name) => findDependency(folder, name) === undefined)
  if (missing.length === 0) return
  throw new Error(
    `${folder} needs ${missing.join(', ')}, which ${missing.length > 1 ? 'are' : 'is'} not installed: run npm install there`,
  )
}

/**
 * Restores the dependencies of an installed package as Fabric's fabric-nodeenv image does: `npm ci` if it has a
 * lockfile, and `npm install` otherwise. A package that contains node_modules needs neither npm nor a registry.
 *
 * @param forBuild whether development dependencies are needed too
 */
export async function restoreDependencies(context: BuildContext, manifest: Manifest, forBuild: boolean): Promise<void> {
  const { folder, options, run } = context
  const wanted = [...manifest.dependencies, ...(forBuild ? manifest.devDependencies : [])]
  if (wanted.length === 0 || existsSync(join(folder, 'node_modules'))) return
  if (options.installScripts) context.requireUnconfined('an install script')
  const lockfiles = ['npm-shrinkwrap.json', 'package-lock.json'].map((name) => join(folder, name)).filter(existsSync)
  const isTrusted = allowsUnconfined(options)
  if (!isTrusted) {
    // These settings can name programs for npm to run.
    await rm(join(folder, '.npmrc'), { force: true, recursive: true })
    for (const lockfile of lockfiles) checkLockfile(lockfile)
  }
  try {
    await run('npm', [
      ...[lockfiles.length > 0 ? 'ci' : 'install', `--prefix=${folder}`, forBuild ? '--include=dev' : '--omit=dev'],
      ...[`--ignore-scripts=${!options.installScripts}`, '--no-audit', '--no-fund', '--no-update-notifier', '--loglevel=error'],
      ...(isTrusted ? [] : CONFINED_OPTIONS),
    ])
  } catch (cause) {
    await rm(join(folder, 'node_modules'), { force: true, recursive: true })
    // An operator may provide the dependencies in a node_modules above the data folder.
    if (wanted.every((name) => /^(@[\w-][\w.-]*\/)?\w[\w.-]*$/.test(name) && findDependency(folder, name) !== undefined)) return
    const remedy = "fix package.json or its lockfile, or include the dependencies with 'heddle chaincode package --vendor'"
    throw new Error(`its dependencies could not be installed; ${remedy}. ${(cause as Error).message}`, { cause })
  }
  if (!isTrusted) await checkSources(join(folder, 'node_modules'))
}

/**
 * npm copies any archive or folder of the machine that a manifest or lockfile names, such as the peer's keys, and cannot be told not to.
 * Its record of the installed tree also covers the dependencies of dependencies.
 */
async function checkSources(modules: string): Promise<void> {
  if (!existsSync(modules)) return
  try {
    const record = readJson(join(modules, '.package-lock.json'), 'the list of its installed dependencies')
    const packages = record?.packages as Record<string, Record<string, string | undefined>>
    for (const [path, { resolved, name = path, version = '' }] of Object.entries(packages)) {
      // Without `resolved`, npm fetches NAME@VERSION, and either part may be a path.
      const source = resolved || `${name}@${version}`
      if (!DOWNLOAD.test(resolved ?? '') && !INNER_PATH.test(source)) throw outsideError(source)
    }
  } catch (error) {
    await rm(modules, { force: true, recursive: true })
    throw error
  }
}

/** npm writes to the paths that a lockfile lists. */
function checkLockfile(path: string): void {
  const packages = readJson(path, 'its lockfile')?.packages
  const outside = Object.keys(packages ?? {}).find((key) => /^[/\\]|^\w:|(^|[/\\])\.\.([/\\]|$)/.test(key))
  if (outside !== undefined) throw outsideError(outside)
}

/**
 * Replaces the links to folders, which npm creates for `file:` dependencies, with copies. Node's permission model checks
 * a path before links are resolved, so even a link within the package would lead out of it through `link/..`.
 *
 * @throws Error for a link that points outside the package
 */
export async function removeLinks(folder: string): Promise<void> {
  const root = await realpath(folder)
  const visit = async (parent: string): Promise<void> => {
    for (const entry of await readdir(parent, { withFileTypes: true })) {
      const path = join(parent, entry.name)
      if (entry.isDirectory()) await visit(path)
      if (!entry.isSymbolicLink()) continue
      const target = await realpath(path).catch(() => '')
      if (!target.startsWith(root + sep) || path.startsWith(target + sep)) throw outsideError(relative(root, path))
      if (!(await stat(target)).isDirectory()) continue
      await rm(path)
      await cp(target, path, { recursive: true, filter: async (source) => !(await lstat(source)).isSymbolicLink() })
    }
  }
  await visit(root)
}

function outsideError(path: string): Error {
  return new Error(
    `the dependency ${path.slice(0, 200)} lies outside the package; move it into the package, publish it, or use 'heddle chaincode package --vendor'`,
  )
}
