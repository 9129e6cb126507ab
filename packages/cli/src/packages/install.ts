import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { nearest } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import type { Output } from '../output.ts'
import { readTextInput } from '../read-input.ts'
import { INSTALLER, PACKAGES, shortName } from './catalog.ts'
import { librariesToBuild, PNPM_SETTINGS, pnpmSettings, withNpmSettings } from './install-settings.ts'
import { foldersWith, jsonText, type Manifest, type Specifiers } from './manifest.ts'
import { packageManagerOf, runPackageManager } from './package-manager.ts'

/** A file's path and its new content. Without content, the file is deleted. */
export type Edit = readonly [path: string, content?: string | Uint8Array | undefined]

/** @throws CommandError COMMAND_BAD_ARGUMENT */
export function projectAround(folder: string): string {
  const [project] = foldersWith('package.json', folder)
  if (project !== undefined) return project
  const message = `there is no package.json in ${resolve(folder)} or above it; change to your project, or start one with \`npm init -y\``
  throw new CommandError('COMMAND_BAD_ARGUMENT', message)
}

/**
 * Returns the full name of a package that the user has named.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export function packageNamed(given: string): string {
  const name = shortName(given)
  const names = Object.keys(PACKAGES).map(shortName)
  if (names.includes(name)) return `@heddle/${name}`
  // A configuration names a plugin without its prefix, as in `ordering: kafka`, so that is what people try first.
  const spellings = new Map(names.flatMap((each) => [each, each.replace(/^\w+-/, '')].map((spelling) => [spelling, each])))
  const near = nearest(name, spellings.keys())
  const advice = near === undefined ? '`heddle add --help` lists them' : `did you mean '${spellings.get(near)}'?`
  throw new CommandError('COMMAND_BAD_ARGUMENT', `'${given}' is not one of Heddle's packages; ${advice}`, { name: given })
}

/**
 * Gives a project a new manifest and runs its package manager. If the installation fails, it restores the files.
 *
 * @param names the packages of Heddle that were asked for
 * @param otherEdits what else to change before the installation
 * @throws CommandError COMMAND_INSTALL_FAILED
 */
export function install(
  project: string,
  manifest: Manifest,
  names: readonly string[],
  output: Output,
  otherEdits: readonly Edit[] = [],
): void {
  const manager = packageManagerOf(project)
  const built = librariesToBuild(names)
  const edits: Edit[] = [...otherEdits, [join(project, 'package.json'), jsonText(withNpmSettings(manifest, built))]]
  if (manager.name === 'pnpm' || existsSync(join(project, PNPM_SETTINGS))) {
    // The members of a workspace share the settings at its root.
    const path = join(foldersWith(PNPM_SETTINGS, project)[0] ?? project, PNPM_SETTINGS)
    edits.push([path, pnpmSettings(manifest, built, existsSync(path) ? readTextInput(path) : undefined)])
  }
  const before = edits.map(([path]): Edit => [path, existsSync(path) ? readFileSync(path) : undefined])
  output.log(`installing with ${manager.name} in ${project}`)
  try {
    edits.forEach(apply)
    runPackageManager(`${manager.name} ${manager.install}`, project)
  } catch (error) {
    before.forEach(apply)
    throw error
  }
  // The library may have been installed earlier, when its script was not allowed to run. Only npm and pnpm were told that.
  if (built.length > 0 && ['npm', 'pnpm'].includes(manager.name))
    runPackageManager(`${manager.name} rebuild ${built.join(' ')}`, project)
}

function apply([path, content]: Edit): void {
  if (content === undefined) rmSync(path, { force: true })
  else {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, content)
  }
}

/**
 * A package that the project lists stays in its section. A new one joins the SDK or the CLI that loads it, so in a contract's project it
 * becomes a development dependency, which peers do not install.
 */
export function withPackages(manifest: Manifest, packages: Specifiers): Manifest {
  const sectionOf = (name: string) =>
    (['dependencies', 'devDependencies'] as const).find((each) => name in (manifest[each] ?? {}))
  const usual = sectionOf('@heddle/sdk') ?? sectionOf('@heddle/cli') ?? sectionOf(INSTALLER) ?? 'devDependencies'
  const edited = { ...manifest }
  for (const [name, specifier] of Object.entries(packages)) {
    const section = sectionOf(name) ?? (name === '@heddle/contract' ? 'dependencies' : usual)
    const entries = Object.entries({ ...edited[section], [name]: specifier })
    edited[section] = Object.fromEntries(entries.sort(([a], [b]) => a.localeCompare(b, 'en')))
  }
  return edited
}
