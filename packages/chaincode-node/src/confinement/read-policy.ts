import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { basename, dirname, join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { PluginContext } from '@heddle/api'
import { isKeyFile, isNetworkFile, isSecretName, secretsNamedIn, startOfFile } from './secret-files.ts'

const CODE = /\.[cm]?[jt]s$/
/** Packages import these, or load them with their code. */
const CODE_DATA = /\.(json|map|wasm)$/
const KEY_NAME = /(\.key|_sk|^keystore|^ordering-options\.json)$/i

/** The reason for most refusals. */
export const OUTSIDE = 'it is outside the packages that the chaincode imports'

/** Where a node keeps what its chaincode must not see. */
export interface NodePaths {
  /** The network file, or the module that created the network. */
  readonly configuration: string | undefined
  /** The node's own folder in the data folder. */
  readonly folder: string | undefined
}

/** Returns the paths of the node that a runtime serves. */
export function nodePathsOf({
  base,
  environment,
}: Pick<PluginContext, 'base'> & { readonly environment: Pick<PluginContext['environment'], 'disk'> }): NodePaths {
  return { configuration: base?.startsWith('file:') ? fileURLToPath(base) : undefined, folder: environment.disk.realPath('') }
}

/**
 * Decides which files the peer hands to a confined process. Every path here is a real one, so no link can lead anywhere else.
 *
 * The process gets JavaScript and TypeScript, and the other files of the packages that it imports. A project often holds its network
 * too, with secrets under names that nobody can list. Of such a package, it gets only JSON, and the folder of its code.
 */
export class ReadPolicy {
  private readonly configuration: string | undefined
  private readonly secrets: readonly string[]
  /** The node's folder, and the data folder around it. */
  private readonly dataFolders: readonly string[]
  private readonly packages = new Set<string>()
  /** The folders within `packages` whose files of any type are readable. */
  private readonly open = new Set<string>()

  static async of(node: NodePaths): Promise<ReadPolicy> {
    return new ReadPolicy(node, node.configuration === undefined ? [] : await secretsNamedIn(node.configuration))
  }

  private constructor({ configuration, folder }: NodePaths, secrets: readonly string[]) {
    this.configuration = configuration && realPathOf(configuration)
    this.secrets = secrets.map(realPathOf)
    const data = folder !== undefined && basename(dirname(folder)) === 'nodes' ? [dirname(dirname(folder))] : []
    this.dataFolders = (folder === undefined ? [] : [folder, ...data]).map(realPathOf)
  }

  /** Adds the package of a module that was imported by name. A package can import itself so, which must not open it to a stranger. */
  addImport(module: string, importer: string): void {
    const root = packageOf(module)
    if (!contains(root, importer)) this.addPackage(module, root)
  }

  /** Adds the package of a module that the peer has chosen. */
  addPackage(module: string, root = packageOf(module)): void {
    this.packages.add(root)
    const folders = contains(root, module) ? foldersAbove(module).filter((folder) => contains(root, folder)) : [root]
    const open = folders.findLast((folder) => !this.holdsNetwork(folder))
    if (open !== undefined) this.open.add(open)
  }

  /** Whether packages may be imported from this place. */
  isInPackage(path: string): boolean {
    return [...this.packages].some((root) => contains(root, path))
  }

  /** Returns why a file or folder is closed to the process, if its path tells. */
  refusalOfPath(path: string, isFolder: boolean): string | undefined {
    if (path === this.configuration && !isFolder) return 'it configures the network'
    if (this.secrets.includes(path)) return 'the network file names it as a secret'
    if (!isFolder && CODE.test(path)) return undefined
    const above = foldersAbove(join(path, 'self'))
    const root = above.find((folder) => this.packages.has(folder))
    if (root === undefined) return OUTSIDE
    const inner = above.slice(0, above.indexOf(root))
    if (inner.map((each) => basename(each)).some((name) => name.startsWith('.') || KEY_NAME.test(name) || isSecretName(name)))
      return 'it may hold secrets'
    if (inner.some((each) => this.dataFolders.includes(each) || isPartOfDataFolder(each))) return 'it is in a data folder'
    if ((!isFolder && CODE_DATA.test(path)) || above.some((folder) => this.open.has(folder))) return undefined
    return "it lies beside the network's own files; keep a chaincode and its files in a folder of their own"
  }

  /** Returns why a file is closed to a runtime that limits imports to the project and its dependencies by itself. */
  refusalOfImport(path: string, content: Buffer): string | undefined {
    if (path.includes(`${sep}node_modules${sep}`)) this.addPackage(path)
    const refusal = this.refusalOfPath(path, false)
    return (refusal === OUTSIDE ? undefined : refusal) ?? this.refusalOfContent(path, content)
  }

  /** Returns why a file is closed to the process although its path is not. */
  refusalOfContent(path: string, content: Buffer): string | undefined {
    if (CODE.test(path) || basename(path) === 'package.json') return undefined
    if (isNetworkFile(path, content)) return 'it configures a network'
    if (isKeyFile(path, content)) return 'it holds a private key'
    return startOfFile(content).toString('latin1', 257, 262) === 'ustar' ? 'it may be a backup' : undefined
  }

  private holdsNetwork(folder: string): boolean {
    const own = [this.configuration ?? [], this.dataFolders].flat()
    return dirname(folder) === folder || own.some((path) => contains(folder, path))
  }
}

/** Returns the nearest folder with a package.json, or else the module's own. A file that only sets `type` does not begin a package. */
function packageOf(module: string): string {
  const withManifest = foldersAbove(module).filter((folder) => existsSync(join(folder, 'package.json')))
  return withManifest.find((folder) => !setsOnlyType(join(folder, 'package.json'))) ?? withManifest[0] ?? dirname(module)
}

function setsOnlyType(manifest: string): boolean {
  if (!manifest.includes(`${sep}node_modules${sep}`)) return false
  return !readFileSync(manifest, 'latin1').includes('"name"')
}

/** Recognizes the keys and ledgers of another network in the same project. */
function isPartOfDataFolder(path: string): boolean {
  if (!['nodes', 'organizations'].includes(basename(path))) return false
  const marks = ['public/ordering.json', 'organizations/peerOrganizations', 'organizations/ordererOrganizations']
  return marks.some((mark) => existsSync(join(path, '..', mark)))
}

/** Returns the folders that contain a path, the nearest first. */
function foldersAbove(path: string): string[] {
  const parent = dirname(path)
  return parent === path ? [] : [parent, ...foldersAbove(parent)]
}

function contains(folder: string, path: string): boolean {
  return path === folder || path.startsWith(folder.endsWith(sep) ? folder : folder + sep)
}

/** Resolves the links in a path whose end may not exist yet. */
export function realPathOf(path: string): string {
  const existing = [path, ...foldersAbove(path)].find((each) => existsSync(each)) ?? path
  return join(realpathSync.native(existing), relative(existing, path))
}
