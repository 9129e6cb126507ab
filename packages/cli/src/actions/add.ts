import { dirname } from 'node:path'
import type { Output } from '../output.ts'
import { install, packageNamed, projectAround, withPackages } from '../packages/install.ts'
import { CLI_MANIFEST, readManifest } from '../packages/manifest.ts'
import { heddlePackages, packageSource } from '../packages/specifiers.ts'

/**
 * Installs packages of Heddle into the project around a folder.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT, COMMAND_INSTALL_FAILED
 */
export async function add(given: readonly string[], folder: string, json: boolean, output: Output): Promise<void> {
  const names = [...new Set(given.map(packageNamed))]
  const project = projectAround(folder)
  const source = packageSource(project)
  // The workspaces of the clone are two levels below its root.
  const isClone = source.kind === 'clone' && [project, dirname(dirname(project))].includes(source.folder)
  if (!isClone) {
    const packages = await heddlePackages(names, project, source)
    install(project, withPackages(readManifest(project), packages), names, output)
  }
  if (json) output.json({ project, packages: names, version: CLI_MANIFEST.version })
  else output.print(isClone ? 'This is a clone of Heddle, which has every package already.\n' : `Added ${names.join(', ')}.\n`)
}
