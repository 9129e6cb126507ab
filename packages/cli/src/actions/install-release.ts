import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Output } from '../output.ts'
import { INSTALLER, PACKAGES } from '../packages/catalog.ts'
import { type Edit, install, packageNamed, projectAround, withPackages } from '../packages/install.ts'
import { NPMRC } from '../packages/install-settings.ts'
import { CLI_FOLDER, CLI_MANIFEST, foldersWith, jsonText, type Manifest, readManifest } from '../packages/manifest.ts'
import { packageManagerOf } from '../packages/package-manager.ts'
import { archiveName, VENDOR, withDependencies } from '../packages/specifiers.ts'
import { readTextInput } from '../read-input.ts'

/** The installer's archives. In its bundle, `CLI_FOLDER` is the root of the installer's package. */
const ARCHIVES = join(CLI_FOLDER, 'dist/archives')
const LOCKFILE = 'package-lock.json'

/**
 * Copies the installer's archives into the project around a folder. From them it installs the full `heddle` command, the given packages,
 * and those that the project already lists. The project then no longer depends on the installer, so its clones need neither Heddle's
 * repository nor a build.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT, COMMAND_INSTALL_FAILED
 */
export async function installRelease(given: readonly string[], folder: string, json: boolean, output: Output): Promise<void> {
  const added = given.map(packageNamed)
  const project = projectAround(folder)
  const manifest = readManifest(project)
  const listed = Object.keys({ ...manifest.dependencies, ...manifest.devDependencies }).filter((name) =>
    Object.hasOwn(PACKAGES, name),
  )
  const names = (await withDependencies(['@heddle/cli', ...added, ...listed], ARCHIVES)).sort()
  const packages = Object.fromEntries(names.map((name) => [name, `file:${VENDOR}/${archiveName(name)}`]))
  // The members of an npm workspace share the lockfile and the settings at its root.
  const root = foldersWith(LOCKFILE, project).find((each) => each === project || 'workspaces' in readManifest(each)) ?? project
  const edits = [...replaceArchives(join(project, VENDOR)), ...blockRegistry(root)]
  // Two commits can have the same version, and so the same names of archives. npm would then keep the old code, which it finds
  // through the lockfile or, if there is none, in node_modules.
  if (existsSync(join(root, LOCKFILE))) edits.push(unlockPackages(root))
  else if (packageManagerOf(project).name === 'npm') rmSync(join(root, 'node_modules/@heddle'), { recursive: true, force: true })
  install(project, withoutInstaller(withPackages(manifest, packages)), names, output, edits)
  // In a workspace, npm would remove the installer only later, and the link to the full command with it.
  rmSync(join(root, 'node_modules', INSTALLER), { recursive: true, force: true })
  if (json) output.json({ project, packages: names, version: CLI_MANIFEST.version })
  else
    output.print(
      `Installed Heddle ${CLI_MANIFEST.version}. Commit ${VENDOR}/ and .npmrc together with package.json and the lockfile.\n`,
    )
}

function replaceArchives(vendor: string): Edit[] {
  const present = existsSync(vendor) ? readdirSync(vendor) : []
  const isOurs = (file: string) => Object.hasOwn(PACKAGES, file.replace(/^heddle-(.+?)-\d+\.\d.*\.tgz$/, '@heddle/$1'))
  const edits = [
    ...present.filter(isOurs).map((file): Edit => [join(vendor, file)]),
    ...readdirSync(ARCHIVES).map((file): Edit => [join(vendor, file), readFileSync(join(ARCHIVES, file))]),
  ]
  // The usual .gitignore of a Node.js project lists *.tgz, and a clone without the archives cannot be installed.
  return present.includes('.gitignore') ? edits : [...edits, [join(vendor, '.gitignore'), '!heddle-*.tgz\n']]
}

function blockRegistry(root: string): Edit[] {
  const path = join(root, '.npmrc')
  const settings = existsSync(path) ? readTextInput(path) : ''
  return /^@heddle:registry\b/m.test(settings) ? [] : [[path, `${settings.trimEnd()}\n${NPMRC}`.trimStart()]]
}

/** Removes Heddle's packages from npm's lockfile. The project's other dependencies keep their versions. */
function unlockPackages(root: string): Edit {
  const lock = readManifest(root, LOCKFILE)
  const others = Object.entries(lock.packages ?? {}).filter(([path]) => !path.includes('node_modules/@heddle/'))
  return [join(root, LOCKFILE), jsonText({ ...lock, packages: Object.fromEntries(others) })]
}

function withoutInstaller(manifest: Manifest): Manifest {
  const edited = { ...manifest }
  for (const section of ['dependencies', 'devDependencies'] as const) {
    const { [INSTALLER]: installer, ...others } = manifest[section] ?? {}
    if (installer !== undefined) edited[section] = others
  }
  return edited
}
