import { type Dirent, lstatSync, readdirSync, realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, join, sep } from 'node:path'
import type { Project } from '../../builder.ts'
import { findDependency, type Manifest } from './manifest.ts'

/**
 * Returns the options that confine a process with Node's permission model. It may read its package, Heddle's code and
 * the node_modules folders above them. It may not write files, start processes or threads, or open the inspector.
 */
export function permissionFlags({ folder, isInstalled, options }: Project, manifest: Manifest): string[] {
  // The dependencies of the operator's own project may be linked from elsewhere, as in a workspace.
  const linked = isInstalled ? [] : manifest.dependencies.flatMap((name) => findDependency(folder, name) ?? [])
  const roots = [folder, realpathSync(folder), ...heddleFolders(), ...linked]
  const readable = [...new Set([...roots, ...roots.flatMap(modulesAbove)])]
  // Splitting a folder on the package's search path has a price: importing an absent package is denied instead of not found. The operator's
  // own project is spared that. A folder that is itself a link cannot be split, because Node must read that link.
  const whole = [folder, realpathSync(folder), ...linked].flatMap(modulesAbove).filter((path) => !isInstalled || isLink(path))
  return [
    '--permission',
    ...readable
      .filter((path) => !readable.some((other) => path.startsWith(other + sep)))
      .flatMap((path) => (basename(path) === 'node_modules' && !whole.includes(path) ? splitAtLinks(path) : path))
      .map((path) => `--allow-fs-read=${join(path, '*')}`),
    // SQLite opens files without asking the permission model.
    '--no-experimental-sqlite',
    // Native addons are built by install scripts, for which the operator has already opted in. Their usual loader,
    // node-gyp-build, looks for Alpine's release file to choose a C library.
    ...(options.installScripts && options.unconfined ? ['--allow-addons', '--allow-fs-read=/etc/alpine-release'] : []),
  ]
}

/** Returns the folders of this package, which has the launcher, and of the SDK and its parts, which a chaincode may import. */
function heddleFolders(): string[] {
  const require = createRequire(import.meta.url)
  const sdk = require.resolve('@heddle/sdk/package.json')
  const parts = Object.keys((require(sdk) as { dependencies: object }).dependencies).filter((name) => name.startsWith('@heddle/'))
  const manifests = parts.map((name) => createRequire(sdk).resolve(`${name}/package.json`))
  return [require.resolve('@heddle/fabric/package.json'), sdk, ...manifests].map((path) => dirname(path))
}

function modulesAbove(folder: string): string[] {
  const parent = dirname(folder)
  return parent === folder ? [] : [join(parent, 'node_modules'), ...modulesAbove(parent)]
}

/**
 * Replaces a node_modules folder with its packages if any of them is a link, as in a workspace. The permission model
 * cancels `link/..` without resolving the link, so access to the folder that holds a link is access to every file.
 */
function splitAtLinks(modules: string): string[] {
  const packages = entriesOf(modules).flatMap((entry) =>
    entry.isDirectory() && entry.name.startsWith('@') ? entriesOf(join(modules, entry.name)) : entry,
  )
  if (!packages.some((entry) => entry.isSymbolicLink())) return [modules]
  return packages.map(({ parentPath, name }) => join(parentPath, name))
}

function isLink(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true
}

function entriesOf(folder: string): Dirent[] {
  try {
    return readdirSync(folder, { withFileTypes: true })
  } catch {
    // Most of the folders do not exist.
    return []
  }
}
