// What npm and pnpm must be told to install Heddle's packages without a warning.
import { parseDocument } from 'yaml'
import { CommandError } from '../errors.ts'
import { PACKAGES } from './catalog.ts'
import { jsonText, type Manifest } from './manifest.ts'

export const PNPM_SETTINGS = 'pnpm-workspace.yaml'

/**
 * The libraries whose install scripts need not run, each with the packages that bring it, because pnpm warns of a decision on a library
 * that is not installed.
 */
const NEEDLESS_SCRIPTS: Readonly<Record<string, readonly string[]>> = {
  // These two come with their compiled code.
  'classic-level': Object.keys(PACKAGES),
  esbuild: ['@heddle/chaincode-sandbox'],
  // Its script only prints advice.
  protobufjs: Object.keys(PACKAGES),
}

// npm asks the registry in advance even for a package that an archive will provide. It would retry any valid URL for minutes.
export const NPMRC = `# Heddle's packages come from archives. This is not a URL, so npm never asks a registry for one of the same name.
@heddle:registry=none-use-npx-heddle-add
`

/** Returns the libraries that must be compiled for these packages of Heddle. */
export const librariesToBuild = (names: readonly string[]): string[] => (names.includes('@heddle/pkcs11') ? ['pkcs11js'] : [])

/** Returns the files from which npm or pnpm installs a new project, by name. */
export function installFiles(manifest: Manifest): Record<string, string> {
  return {
    'package.json': jsonText(withNpmSettings(manifest)),
    [PNPM_SETTINGS]: pnpmSettings(manifest),
    ...(archivesOf(manifest).length > 0 && { '.npmrc': NPMRC }),
  }
}

/** Adds the decisions on install scripts that a manifest lacks, and allows the scripts of `approved`. */
export function withNpmSettings(manifest: Manifest, approved: readonly string[] = []): Manifest {
  return { ...manifest, allowScripts: { ...manifest.allowScripts, ...newDecisions(manifest, manifest.allowScripts, approved) } }
}

/** Does the same for the text of pnpm's settings, and keeps its comments. */
export function pnpmSettings(
  manifest: Manifest,
  approved: readonly string[] = [],
  text = '# Only pnpm reads this file.\n',
): string {
  const settings = parseDocument(text)
  const [error] = settings.errors
  if (error !== undefined) throw new CommandError('COMMAND_BAD_ARGUMENT', `${PNPM_SETTINGS} is not valid YAML: ${error.message}`)
  for (const [name, isAllowed] of Object.entries(newDecisions(manifest, settings.toJS()?.allowBuilds, approved)))
    settings.setIn(['allowBuilds', name], isAllowed)
  // Unlike npm, pnpm does not use the project's archive of a package for the packages that depend on it.
  for (const [name, archive] of archivesOf(manifest)) settings.setIn(['overrides', name], archive)
  return settings.toString()
}

function newDecisions(
  { dependencies, devDependencies }: Manifest,
  current: object | undefined,
  approved: readonly string[],
): Record<string, boolean> {
  // A decision may be about one version, as in `esbuild@0.28.2`. pnpm writes a text where it waits for one.
  const decided = Object.entries(current ?? {}).flatMap(([key, value]) => (typeof value === 'boolean' ? key.split('@', 1) : []))
  const listed = { ...dependencies, ...devDependencies }
  const missing = Object.entries(NEEDLESS_SCRIPTS).filter(
    ([name, users]) => !decided.includes(name) && users.some((each) => each in listed),
  )
  return Object.fromEntries([...missing.map(([name]) => [name, false]), ...approved.map((name) => [name, true])])
}

function archivesOf({ dependencies, devDependencies }: Manifest): [string, string][] {
  return Object.entries({ ...dependencies, ...devDependencies }).filter(
    ([name, specifier]) => Object.hasOwn(PACKAGES, name) && specifier.endsWith('.tgz'),
  )
}
