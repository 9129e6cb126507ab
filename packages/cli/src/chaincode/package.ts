import { createHash } from 'node:crypto'
import { existsSync, globSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { join, posix, relative, sep } from 'node:path'
import { gzipSync } from 'node:zlib'
import { compareUtf8 } from '@heddle/api/model'
import { DataFolder } from '@heddle/sdk/host'
import { PRIVATE_FOLDER } from '../compose/project.ts'
import { CommandError } from '../errors.ts'
import { MAX_PACKAGE_BYTES } from '../limits.ts'
import { PACKAGES } from '../packages/catalog.ts'
import { archiveName } from '../packages/specifiers.ts'
import { goModuleOf, isJavaOutput, typeOfProject } from './project.ts'
import { isPackage, secretIn } from './stray-files.ts'
import { type TarEntry, tarArchive } from './tar.ts'

const LABEL = /^[a-zA-Z0-9][a-zA-Z0-9_.+-]{0,255}$/

/** The connection details of a chaincode server (type `ccaas`). */
export interface ServerConnection {
  readonly address: string
  /** PEM. */
  readonly rootCertificate: string | undefined
}

/**
 * Creates a Fabric package from a Node.js, Go or Java project. The source goes under `src/`, without dotfiles, data folders and build output,
 * but `META-INF` goes to the top level, as Fabric requires. `files` in package.json narrows the selection. The same files produce the same bytes, and thus the same package ID,
 * on every machine.
 *
 * @param vendor whether to include the installed production dependencies, so that the peer needs no registry
 * @throws CommandError COMMAND_NO_CHAINCODE, COMMAND_BAD_ARGUMENT
 */
export async function packageFolder(folder: string, label: string, vendor = false): Promise<Uint8Array> {
  const type = await typeOfProject(folder)
  if (vendor && (type !== 'node' || !existsSync(join(folder, 'node_modules')))) {
    const remedy = {
      node: 'run `npm ci`',
      golang: 'omit it and run `go mod vendor`',
      java: 'omit it and package the folder with the built jars',
    }
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--vendor needs a node_modules folder; ${remedy[type]}`, { folder })
  }
  const { root, path: mainPackage } = type === 'golang' ? await goPackageOf(folder) : { root: folder, path: '.' }
  const manifest = type === 'node' ? await readManifest(folder) : {}
  const isBuilt = !awaitsBuild(folder, manifest)
  const tools = vendor && isBuilt ? await developmentTools(folder) : new Set<string>()
  const isListed = isBuilt ? listedIn(folder, manifest) : undefined
  const isExcluded = (segments: readonly string[]): boolean => {
    if (isListed?.(segments.join('/')) === false) return true
    if (tools.has(segments.join('/')) || isDataFolder(join(root, ...segments))) return true
    const name = segments.at(-1)!
    if (name === PRIVATE_FOLDER && existsSync(join(root, ...segments, 'secrets'))) return true
    if (segments.includes('node_modules')) return !vendor || name === '.bin' || name === '.cache'
    return (name.startsWith('.') && name !== '.mvn') || (type === 'java' && isJavaOutput(segments))
  }
  const files = (await filesBelow(root, [], isExcluded)).map((path) => {
    const own = slashed(relative(folder, path))
    return { path, name: own.startsWith('META-INF/') ? own : `src/${slashed(relative(root, path))}` }
  })
  files.sort((a, b) => compareUtf8(slashed(a.path), slashed(b.path)))
  const entries: TarEntry[] = []
  const secrets: string[] = []
  let bytes = 0
  for (const { path, name } of files) {
    const content = await readFile(path)
    // The keys in a dependency are its published test data.
    if (!name.includes(type === 'golang' ? '/vendor/' : '/node_modules/')) {
      if (isPackage(content)) continue
      const secret = secretIn(content)
      if (secret !== undefined) secrets.push(`${path} holds ${secret}`)
    }
    bytes += content.length
    if (bytes > MAX_PACKAGE_BYTES)
      throw new CommandError('COMMAND_BAD_ARGUMENT', `${folder} holds more than ${MAX_PACKAGE_BYTES} bytes`, { folder })
    entries.push({ name, content })
  }
  if (secrets.length > 0) {
    const remedy = type === 'node' ? 'list the sources under "files" in package.json, or move' : 'move'
    const message = `${secrets.join('\n')}\nEvery organization can read a package, so ${remedy} the secrets out of the project`
    throw new CommandError('COMMAND_BAD_ARGUMENT', message, { folder })
  }
  return packed(label, type, { path: mainPackage }, entries)
}

/** Whether a network keeps its keys or ledgers at this path. A new organization's folder has only keys, and a restored one only ledgers. */
function isDataFolder(path: string): boolean {
  const { orderingRecord, nodes } = new DataFolder(path)
  return (
    existsSync(nodes) &&
    (existsSync(orderingRecord) || globSync(['*/ledgers/*/blocks', '*/msp/keystore'], { cwd: nodes }).length > 0)
  )
}

interface Manifest {
  readonly name?: string
  readonly version?: string
  readonly main?: string
  readonly files?: readonly string[]
  readonly scripts?: { readonly build?: string }
  readonly workspaces?: readonly string[]
  readonly optionalDependencies?: Readonly<Record<string, string>>
  readonly dependencies?: Readonly<Record<string, string>>
}

/** @throws CommandError COMMAND_NO_CHAINCODE */
export async function readManifest(folder: string): Promise<Manifest> {
  try {
    return { ...JSON.parse(await readFile(join(folder, 'package.json'), 'utf8')) }
  } catch (cause) {
    throw new CommandError('COMMAND_NO_CHAINCODE', `${folder}/package.json is not JSON`, { folder }, { cause })
  }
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

/** If a project has `files`, returns a test of whether a relative path is among them, or is a folder on the way to one. */
function listedIn(cwd: string, manifest: Manifest): ((path: string) => boolean) | undefined {
  const { files, main = 'index.js', workspaces = [], dependencies, optionalDependencies } = manifest
  if (!Array.isArray(files)) return undefined
  const local = Object.values({ ...dependencies, ...optionalDependencies }).flatMap(
    (each) => /^(?:file:|\.\/)(.+)/.exec(each)?.[1] ?? [],
  )
  // As for npm, the last pattern that matches wins, and an exclusion without a slash applies in every folder.
  const rules = [workspaces, local, files, main, `${main}.js`, ALWAYS_LISTED]
    .flat()
    .map(String)
    .flatMap((pattern) => {
      const glob = pattern.replace(/^!(?=[^/]+\/?$)/, '**/').replace(/^!?\/?/, '')
      return globSync(glob, { cwd }).map((match) => ({ match: slashed(match), isListed: !pattern.startsWith('!') }))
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

/** Returns the root of the module that contains a Go package, and the package's import path. */
async function goPackageOf(folder: string): Promise<{ root: string; path: string }> {
  const root = goModuleOf(folder)
  const module = root && /^\s*module\s+"?([^\s"]+)/m.exec(await readFile(join(root, 'go.mod'), 'utf8'))?.[1]
  if (root === undefined || module === undefined)
    throw new CommandError('COMMAND_NO_CHAINCODE', `${folder} is not in a Go module; run \`go mod init\` there`, { folder })
  return { root, path: posix.join(module, slashed(relative(root, folder))) }
}

function slashed(path: string): string {
  return path.split(sep).join('/')
}

/**
 * Creates a Fabric package with the connection.json of a chaincode server.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export function packageServer({ address, rootCertificate }: ServerConnection, label: string): Uint8Array {
  const connection = {
    address,
    dial_timeout: '10s',
    tls_required: rootCertificate !== undefined,
    ...(rootCertificate === undefined ? {} : { root_cert: rootCertificate }),
  }
  return packed(label, 'ccaas', {}, [
    { name: 'connection.json', content: Buffer.from(`${JSON.stringify(connection, undefined, 2)}\n`) },
  ])
}

/** Returns the ID that peers assign to a package. */
export function packageIdOf(label: string, bytes: Uint8Array): string {
  return `${label}:${createHash('sha256').update(bytes).digest('hex')}`
}

function packed(label: string, type: string, more: object, code: readonly TarEntry[]): Uint8Array {
  if (!LABEL.test(label))
    throw new CommandError(
      'COMMAND_BAD_ARGUMENT',
      `--label ${label}: expected letters, digits and . + - _, starting with a letter or digit`,
    )
  const metadata = JSON.stringify({ ...more, type, label })
  return zipped([
    { name: 'metadata.json', content: Buffer.from(metadata) },
    { name: 'code.tar.gz', content: zipped(code) },
  ])
}

/** Compresses an archive and clears the time and operating system fields of the gzip header. */
function zipped(entries: readonly TarEntry[]): Uint8Array {
  const bytes = gzipSync(tarArchive(entries), { level: 9 })
  bytes.fill(0, 4, 8)
  bytes[9] = 255
  return bytes
}

async function filesBelow(
  folder: string,
  above: readonly string[],
  isExcluded: (segments: readonly string[]) => boolean,
): Promise<string[]> {
  const found: string[] = []
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    const segments = [...above, entry.name]
    if (isExcluded(segments)) continue
    const path = join(folder, entry.name)
    if (entry.isDirectory()) found.push(...(await filesBelow(path, segments, isExcluded)))
    else if (entry.isFile()) found.push(path)
    else
      throw new CommandError('COMMAND_BAD_ARGUMENT', `${path} is not a regular file or folder; packages cannot contain links`, {
        path,
      })
  }
  return found
}
