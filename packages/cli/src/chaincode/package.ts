import { createHash } from 'node:crypto'
import { existsSync, globSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { join, posix, relative, resolve, sep } from 'node:path'
import { gzipSync } from 'node:zlib'
import { compareUtf8 } from '@heddle/api/ledger'
import { isNetworkFile, secretsNamedIn } from '@heddle/chaincode-node'
import { DataFolder } from '@heddle/sdk/host'
import { PRIVATE_FOLDER } from '../compose/project.ts'
import { CommandError } from '../errors.ts'
import { MAX_PACKAGE_BYTES } from '../limits.ts'
import { foldersWith, readManifest } from '../packages/manifest.ts'
import { neededByPeer } from './node-files.ts'
import { goModuleOf, isJavaOutput, typeOfProject } from './project.ts'
import type { Selection } from './select-contract.ts'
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
 * Creates a Fabric package from a Node.js, Go or Java project. The source goes under `src/`, without dotfiles, network files and data
 * folders, but `META-INF` goes to the top level, as Fabric requires. The same files produce the same bytes, and thus the same package ID,
 * on every machine.
 *
 * @param vendor whether to include the installed production dependencies, so that the peer needs no registry
 * @throws CommandError COMMAND_NO_CHAINCODE, COMMAND_BAD_ARGUMENT
 */
export async function packageFolder(
  folder: string,
  label: string,
  vendor = false,
  { manifest, added = [], omitted = [] }: Selection = {},
): Promise<Uint8Array> {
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
  const isNeeded = type === 'node' ? await neededByPeer(folder, manifest ?? readManifest(folder), vendor) : () => true
  const isExcluded = (segments: readonly string[]): boolean => {
    const [path, name] = [segments.join('/'), segments.at(-1)!]
    if (!isNeeded(path) || isPasswordFolder(join(root, path)) || isDataFolder(join(root, path))) return true
    if (segments.includes('node_modules')) return !vendor || name.startsWith('.')
    return type === 'java' ? (name.startsWith('.') && name !== '.mvn') || isJavaOutput(segments) : name.startsWith('.')
  }
  const files = (await filesBelow(root, [], isExcluded)).map((path) => {
    const own = slashed(relative(folder, path))
    return { path, name: own.startsWith('META-INF/') ? own : `src/${slashed(relative(root, path))}` }
  })
  if (manifest !== undefined && !files.some(({ name }) => name === `src/${manifest.main}`))
    throw new CommandError('COMMAND_BAD_ARGUMENT', `a package leaves out ${manifest.main}; move the contract to the sources`, {
      folder,
    })
  files.sort((a, b) => compareUtf8(slashed(a.path), slashed(b.path)))
  const entries: TarEntry[] = []
  const secrets: string[] = []
  const networkFiles = foldersWith('network.yaml', resolve(folder)).map((each) => join(each, 'network.yaml'))
  const named = (await Promise.all(networkFiles.map(secretsNamedIn))).flat()
  let bytes = 0
  for (const { path, name } of files) {
    const content = await readFile(path)
    // The keys in a dependency are its published test data.
    if (!name.includes(type === 'golang' ? '/vendor/' : '/node_modules/')) {
      if (isPackage(content) || isNetworkFile(path, content)) continue
      const secret = secretIn(resolve(path), content, named)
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
  return packed(label, type, { path: mainPackage }, [
    ...entries.filter(({ name }) => !omitted.includes(name) && !added.some((each) => each.name === name)),
    ...added,
  ])
}

/** Whether a generated Compose project keeps its passwords at this path. Sources can have a folder of the same name. */
function isPasswordFolder(path: string): boolean {
  return `/${slashed(path)}`.endsWith(`/${PRIVATE_FOLDER}/secrets`) && globSync('*.env*', { cwd: path }).length > 0
}

/** Whether a network keeps its keys, ledgers or a snapshot at this path. A new organization's folder has only keys, and a restored one only ledgers. */
function isDataFolder(path: string): boolean {
  if (existsSync(join(path, '_snapshot_signable_metadata.json'))) return true
  const { orderingRecord, nodes } = new DataFolder(path)
  return (
    existsSync(nodes) &&
    (existsSync(orderingRecord) || globSync(['*/ledgers/*/blocks', '*/msp/keystore'], { cwd: nodes }).length > 0)
  )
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
export function packageServer(
  { address, rootCertificate }: ServerConnection,
  label: string,
  added: readonly TarEntry[] = [],
): Uint8Array {
  const connection = {
    address,
    dial_timeout: '10s',
    tls_required: rootCertificate !== undefined,
    ...(rootCertificate === undefined ? {} : { root_cert: rootCertificate }),
  }
  return packed(label, 'ccaas', {}, [
    { name: 'connection.json', content: Buffer.from(`${JSON.stringify(connection, undefined, 2)}\n`) },
    ...added,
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
      throw new CommandError(
        'COMMAND_BAD_ARGUMENT',
        `${path} is not a regular file or folder; packages cannot contain links, so replace it with a copy (npm install --install-links)`,
        {
          path,
        },
      )
  }
  return found
}
