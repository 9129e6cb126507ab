// Selects the files of a Node.js project that a peer needs.
import { existsSync, globSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join, sep } from 'node:path'
import { PACKAGES } from '../packages/catalog.ts'
import type { Manifest } from '../packages/manifest.ts'
import { archiveName } from '../packages/specifiers.ts'

/**
 * Returns a test of whether a peer needs a file or folder. The test takes a path relative to the project, with slashes.
 *
 * @param vendor whether the package includes the installed dependencies
 */
export async function neededByPeer(folder: string, manifest: Manifest, vendor: boolean): Promise<(path: string) => boolean> {
  if (awaitsBuild(folder, manifest)) return () => true
  const tools = vendor ? await developmentTools(folder) : new Set<string>()
  const isListed = listedIn(folder, manifest)
  return (path) => isListed(path) && !tools.has(path)
}

/** What a peer needs although `files` does not usually list it. */
const ALWAYS_LISTED = [
  '{package,package-lock,npm-shrinkwrap,tsconfig*}.json',
  'server.js',
  'META-INF',
  'contract-metadata',
  'node_modules',
  'vendor/*.tgz',
]

/** Returns a test of whether a relative path is among a project's `files`, or is a folder on the way to one. Without `files`, all are. */
function listedIn(cwd: string, manifest: Manifest): (path: string) => boolean {
  const { files, main = 'index.js', scripts, workspaces = [], dependencies, optionalDependencies } = manifest
  if (!Array.isArray(files)) return () => true
  const started = String(scripts?.start).match(/[\w./-]+\.[cm]?[jt]s\b/g) ?? []
  const local = Object.values({ ...dependencies, ...optionalDependencies }).flatMap(
    (each) => /^(?:file:|\.\/)(.+)/.exec(each)?.[1] ?? [],
  )
  // As for npm, the last pattern that matches wins, and an exclusion without a slash applies in every folder.
  const rules = [workspaces, local, files, main, `${main}.js`, started, ALWAYS_LISTED]
    .flat()
    .map(String)
    .flatMap((pattern) => {
      const glob = pattern.replace(/^!(?=[^/]+\/?$)/, '**/').replace(/^!?\/?/, '')
      return globSync(glob, { cwd }).map((match) => ({ match: match.replaceAll(sep, '/'), isListed: !pattern.startsWith('!') }))
    })
  const contains = (outer: string, inner: string) => outer === '.' || `${inner}/`.startsWith(`${outer}/`)
  return (path) =>
    rules.findLast(({ match, isListed }) => contains(match, path) || (isListed && contains(path, match)))?.isListed ?? false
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
  // `npm run create` also keeps the archives of the packages that it has not installed.
  const paths = new Set(Object.keys(PACKAGES).map((name) => `vendor/${archiveName(name)}`))
  for (const [path, { dev, resolved, bin }] of Object.entries(packages)) {
    if (dev !== true && bin?.node === undefined) continue
    paths.add(path)
    if (resolved?.startsWith('file:')) paths.add(resolved.slice('file:'.length))
  }
  return paths
}
