import { realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join, sep } from 'node:path'
import type { Project } from '../../builder.ts'
import { findDependency, type Manifest } from './manifest.ts'

/**
 * Returns the options that confine a process with Node's permission model. It may read its package, Heddle's code and
 * the node_modules folders above them. It may not write files, start processes or threads, or open the inspector.
 */
export function permissionFlags({ folder, isInstalled, options }: Project, manifest: Manifest): string[] {
  const require = createRequire(import.meta.url)
  const heddle = ['@heddle/fabric', '@heddle/core'].map((name) => dirname(require.resolve(`${name}/package.json`)))
  // The dependencies of the operator's own project may be linked from elsewhere, as in a workspace.
  const linked = isInstalled ? [] : manifest.dependencies.flatMap((name) => findDependency(folder, name) ?? [])
  const roots = [folder, realpathSync(folder), ...heddle, ...linked]
  const readable = [...new Set([...roots, ...roots.flatMap(modulesAbove)])]
  return [
    '--permission',
    ...readable
      .filter((path) => !readable.some((other) => path.startsWith(other + sep)))
      .map((path) => `--allow-fs-read=${join(path, '*')}`),
    // SQLite opens files without asking the permission model.
    '--no-experimental-sqlite',
    // Native addons are built by install scripts, for which the operator has already opted in.
    ...(options.installScripts && options.unconfined ? ['--allow-addons'] : []),
  ]
}

function modulesAbove(folder: string): string[] {
  const parent = dirname(folder)
  return parent === folder ? [] : [join(parent, 'node_modules'), ...modulesAbove(parent)]
}
