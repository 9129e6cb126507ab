import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { nearest } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import type { Output } from '../output.ts'
import { PACKAGES, shortName } from '../packages/catalog.ts'
import { librariesToBuild, PNPM_SETTINGS, pnpmSettings, withNpmSettings } from '../packages/install-settings.ts'
import { CLI_MANIFEST, foldersWith, jsonText, type Manifest, readManifest, type Specifiers } from '../packages/manifest.ts'
import { packageManagerOf, runPackageManager } from '../packages/package-manager.ts'
import { heddlePackages, packageSource } from '../packages/specifiers.ts'
import { readTextInput } from '../read-input.ts'

/**
 * Installs packages of Heddle into the project around a folder.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT, COMMAND_INSTALL_FAILED
 */
export async function add(given: readonly string[], folder: string, json: boolean, output: Output): Promise<void> {
  const names = [...new Set(given.map(packageNamed))]
  const [project] = foldersWith('package.json', folder)
  if (project === undefined) {
    const message = `there is no package.json in ${resolve(folder)} or above it; change to your project, or start one with \`npm init -y\``
    throw new CommandError('COMMAND_BAD_ARGUMENT', message)
  }
  const source = packageSource(project)
  // The workspaces of the clone are two levels below its root.
  const isClone = source.kind === 'clone' && [project, dirname(dirname(project))].includes(source.folder)
  if (!isClone) install(project, await heddlePackages(names, project, source), output)
  if (json) output.json({ project, packages: names, version: CLI_MANIFEST.version })
  else output.print(isClone ? 'This is a clone of Heddle, which has every package already.\n' : `Added ${names.join(', ')}.\n`)
}

function packageNamed(given: string): string {
  const name = shortName(given)
  const names = Object.keys(PACKAGES).map(shortName)
  if (names.includes(name)) return `@heddle/${name}`
  // A configuration names a plugin without its prefix, as in `ordering: kafka`, so that is what people try first.
  const spellings = new Map(names.flatMap((each) => [each, each.replace(/^\w+-/, '')].map((spelling) => [spelling, each])))
  const near = nearest(name, spellings.keys())
  const advice = near === undefined ? '`heddle add --help` lists them' : `did you mean '${spellings.get(near)}'?`
  throw new CommandError('COMMAND_BAD_ARGUMENT', `'${given}' is not one of Heddle's packages; ${advice}`, { name: given })
}

/** Edits the project's files and runs its package manager. If the installation fails, it restores the files. */
function install(project: string, packages: Specifiers, output: Output): void {
  const manager = packageManagerOf(project)
  const built = librariesToBuild(Object.keys(packages))
  const manifest = withNpmSettings(withPackages(readManifest(project), packages), built)
  const edits = new Map([[join(project, 'package.json'), jsonText(manifest)]])
  if (manager.name === 'pnpm' || existsSync(join(project, PNPM_SETTINGS))) {
    // The members of a workspace share the settings at its root.
    const path = join(foldersWith(PNPM_SETTINGS, project)[0] ?? project, PNPM_SETTINGS)
    edits.set(path, pnpmSettings(manifest, built, existsSync(path) ? readTextInput(path) : undefined))
  }
  const before = [...edits.keys()].map((path) => [path, existsSync(path) ? readFileSync(path) : undefined] as const)
  output.log(`installing with ${manager.name} in ${project}`)
  try {
    for (const [path, text] of edits) writeFileSync(path, text)
    runPackageManager(`${manager.name} ${manager.install}`, project)
  } catch (error) {
    for (const [path, bytes] of before) {
      if (bytes === undefined) rmSync(path, { force: true })
      else writeFileSync(path, bytes)
    }
    throw error
  }
  // The library may have been installed earlier, when its script was not allowed to run. Only npm and pnpm were told that.
  if (built.length > 0 && ['npm', 'pnpm'].includes(manager.name))
    runPackageManager(`${manager.name} rebuild ${built.join(' ')}`, project)
}

/**
 * A package that the project lists stays in its section. A new one joins the SDK or the CLI that loads it, so in a contract's project it
 * becomes a development dependency, which peers do not install.
 */
function withPackages(manifest: Manifest, packages: Specifiers): Manifest {
  const sectionOf = (name: string) =>
    (['dependencies', 'devDependencies'] as const).find((each) => name in (manifest[each] ?? {}))
  const usual = sectionOf('@heddle/sdk') ?? sectionOf('@heddle/cli') ?? 'devDependencies'
  const edited = { ...manifest }
  for (const [name, specifier] of Object.entries(packages)) {
    const section = sectionOf(name) ?? (name === '@heddle/contract' ? 'dependencies' : usual)
    const entries = Object.entries({ ...edited[section], [name]: specifier })
    edited[section] = Object.fromEntries(entries.sort(([a], [b]) => a.localeCompare(b, 'en')))
  }
  return edited
}
