// Selects the files of a Node.js project that a peer needs.
import { existsSync, globSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { dirname, join, posix, sep } from 'node:path'
import { CommandError } from '../errors.ts'
import { PACKAGES } from '../packages/catalog.ts'
import { foldersWith, type Manifest, readManifest } from '../packages/manifest.ts'
import { archiveName } from '../packages/specifiers.ts'

/**
 * Returns a test of whether a package has a file or folder: what `npm pack` takes, and what a peer needs besides. The test takes a path
 * relative to the project, with slashes.
 *
 * @param vendor whether the package includes the installed dependencies
 * @throws CommandError COMMAND_BAD_ARGUMENT if the project cannot be read
 */
export async function neededByPeer(folder: string, manifest: Manifest, vendor: boolean): Promise<(path: string) => boolean> {
  const isUnbuilt = awaitsBuild(folder, manifest)
  const tools = vendor && !isUnbuilt ? await developmentTools(folder) : new Set<string>()
  // `files` names the output of a build, and not its sources.
  const files = Array.isArray(manifest.files) && !isUnbuilt ? manifest.files.map(String) : undefined
  const packed = await npmFiles(folder, files)
  const needed = [
    ...globSync(PEER_FILES, { cwd: folder }).map((path) => path.replaceAll(sep, '/')),
    ...programsOf(manifest),
    ...(files === undefined ? ignoredOutput(folder, manifest, packed) : []),
  ]
  // A folder of which npm takes something is left as npm has it.
  const folders = [...localPackagesOf(folder, manifest), ...(isUnbuilt ? ['src'] : [])].filter((each) => !hasAnyOf(packed, each))
  const all = [...packed, ...needed, ...(await npmFiles(folder, [...PEER_FOLDERS, ...folders]))]
  const paths = new Set(all.flatMap((path) => path.split('/').map((_, i, segments) => segments.slice(0, i + 1).join('/'))))
  return (path) => (paths.has(path) || path.split('/').includes('node_modules')) && !tools.has(path)
}

/** What a peer reads although npm leaves it out, or a project does not usually list it. */
const PEER_FILES = ['{package-lock,npm-shrinkwrap,tsconfig*}.json', 'server.js', 'vendor/*.tgz']
const PEER_FOLDERS = ['META-INF', 'contract-metadata']

type Packlist = (tree: object, options: object) => Promise<string[]>

/** Returns what `npm pack` takes if package.json has these `files`. */
async function npmFiles(folder: string, files: readonly string[] | undefined): Promise<string[]> {
  // Its type declarations would bring those of npm's whole installer.
  const require = createRequire(import.meta.url)
  const packlist = require('npm-packlist') as Packlist
  // npm applies the ignore files of a workspace's root to its members.
  const prefix = foldersWith('package.json', dirname(folder)).find((each) => readManifest(each).workspaces !== undefined)
  const { bin, browser } = readManifest(folder)
  const fields = { files, browser, bin: typeof bin === 'string' ? [bin] : bin }
  try {
    return await packlist({ path: folder, package: fields, isProjectRoot: true }, { prefix, workspaces: [folder] })
  } catch (cause) {
    const message = `the files of ${folder} cannot be listed: ${(cause as Error).message}`
    throw new CommandError('COMMAND_BAD_ARGUMENT', message, { folder }, { cause })
  }
}

/** Returns the files that a peer may start: `main`, and those in the start script. Not all of them exist. */
function programsOf({ main = 'index.js', scripts }: Manifest): string[] {
  const started = String(scripts?.start).match(/[\w./-]+\.[cm]?[jt]s\b/g) ?? []
  return [main, `${main}.js`, `${main}/index.js`, ...started].map((path) => posix.normalize(path))
}

/**
 * Returns the output of a build that an ignore file excludes. npm would take only `main` of it, and a peer does not build. The output is
 * the folder of a program, such as `dist`, or else the JavaScript beside the TypeScript sources.
 */
function ignoredOutput(folder: string, manifest: Manifest, packed: readonly string[]): string[] {
  const ignored = programsOf(manifest).filter((path) => existsSync(join(folder, path)) && !packed.includes(path))
  if (ignored.length === 0) return []
  const folders = ignored.map((path) => path.split('/')[0]!).filter((top) => top !== '..' && !hasAnyOf(packed, top))
  const below = folders.flatMap((top) => globSync(`${top}/**`, { cwd: folder }).map((path) => path.replaceAll(sep, '/')))
  return [...below, ...packed.map((path) => path.replace(/\.([cm]?)ts$/, '.$1js'))]
}

/** Returns the workspaces and the `file:` dependencies, which npm installs from the package itself. */
function localPackagesOf(cwd: string, { workspaces, dependencies, optionalDependencies }: Manifest): string[] {
  const local = Object.values({ ...dependencies, ...optionalDependencies }).flatMap(
    (each) => /^(?:file:|\.\/)(.+)/.exec(each)?.[1] ?? [],
  )
  const patterns = [...(Array.isArray(workspaces) ? workspaces.map(String) : []), ...local]
  return globSync(patterns, { cwd }).map((path) => path.replaceAll(sep, '/'))
}

function hasAnyOf(files: readonly string[], path: string): boolean {
  return files.some((file) => `${file}/`.startsWith(`${path}/`))
}

/** Whether a Node.js project leaves its build to the peer, which then needs all sources and the development dependencies. */
function awaitsBuild(folder: string, { main = 'index.js', scripts }: Manifest): boolean {
  return scripts?.build !== undefined && ![main, `${main}.js`].some((file) => existsSync(join(folder, file)))
}

/** An entry of npm's record of the installed packages, node_modules/.package-lock.json. */
interface InstalledPackage {
  readonly dev?: boolean
  readonly resolved?: string
  readonly bin?: Readonly<Record<string, string>>
}

/**
 * Returns the relative paths of what npm has installed but a peer does not need: development dependencies, the archives in the project
 * that they came from, and a copy of Node itself. Other package managers keep no such record, so nothing is left out for them.
 */
async function developmentTools(folder: string): Promise<Set<string>> {
  const record = join(folder, 'node_modules', '.package-lock.json')
  if (!existsSync(record)) return new Set()
  const { packages = {} } = JSON.parse(await readFile(record, 'utf8')) as { packages?: Record<string, InstalledPackage> }
  // A project also keeps the archives of the packages that it has not installed.
  const paths = new Set(Object.keys(PACKAGES).map((name) => `vendor/${archiveName(name)}`))
  for (const [path, { dev, resolved, bin }] of Object.entries(packages)) {
    if (dev !== true && bin?.node === undefined) continue
    paths.add(path)
    if (resolved?.startsWith('file:')) paths.add(resolved.slice('file:'.length))
  }
  return paths
}
