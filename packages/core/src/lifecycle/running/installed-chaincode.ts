import type { ChaincodeInstance } from '@heddle/api'
import type {
  ChaincodeConnection,
  ChaincodeResponse,
  ChaincodeSource,
  Invocation,
  LedgerAccess,
  ProjectType,
} from '@heddle/api/chaincode-runtime'
import { parseDuration } from '@heddle/api/internal/channel/duration'
import { checkShape, pathText, type Schema } from '@heddle/api/internal/config/check-shape'
import { parseAddress } from '@heddle/api/internal/model/address'
import { decodeText, messageOf, plainTextProblem } from '@heddle/api/utilities'
import { asGoStruct } from '../../config/go-json.ts'
import { CHAINCODE_ABSENCE_TIMEOUT_MS, DEFAULT_DIAL_TIMEOUT_MS, MAX_DIAL_TIMEOUT_MS } from '../../node/limits.ts'
import { type ChaincodePackage, codeFiles, MAX_DESCRIPTION_BYTES, parseChaincodePackage } from '../packages/chaincode-package.ts'
import type { InstalledPackage, PackageRegistry } from '../packages/package-registry.ts'
import { LifecycleRefusal } from '../system-chaincode/refusal.ts'

const ADDRESS = /^(\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):([0-9]{1,5})$/
const SERVER_TYPES = new Set(['ccaas', 'external'])
const PROJECT_TYPES = new Map<string, ProjectType>([
  ['golang', 'golang'],
  ['java', 'java'],
  ['node', 'node'],
  ['javascript', 'node'],
  ['typescript', 'node'],
])
const SOURCE_FOLDER = 'src/'
const TEXT: Schema = { type: 'string' }
const FLAG: Schema = { type: 'boolean' }
/** The fields of Fabric's ChaincodeServerUserData. */
const CONNECTION: Schema = {
  type: 'object',
  properties: {
    address: TEXT,
    domain: TEXT,
    dial_timeout: { anyOf: [TEXT, { type: 'number' }] },
    tls_required: FLAG,
    client_auth_required: FLAG,
    root_cert: TEXT,
    client_key: TEXT,
    client_cert: TEXT,
  },
}

/**
 * Returns what a package asks the peer to run: a connection to a chaincode server, or source code.
 *
 * @param node the peer's name, which replaces `{{.peername}}` in connection.json
 * @throws LifecycleRefusal
 */
export async function packageSource(id: string, contents: ChaincodePackage, node: string): Promise<ChaincodeSource> {
  if (SERVER_TYPES.has(contents.type))
    return { kind: 'server', connection: connectionOf(await codeFiles(contents), node), ids: [id] }
  const { label, path } = contents
  const type = PROJECT_TYPES.get(contents.type)
  if (type !== undefined) return { kind: 'package', type, id, label, path, files: () => sourceFiles(contents) }
  throw buildError(`packages of type '${contents.type}' are not supported; the types are golang, java, node and ccaas`)
}

/** Returns a function that reads the source files of a package from the peer's store. */
export function storedFiles(packages: PackageRegistry, installed: InstalledPackage) {
  return async (): Promise<ReadonlyMap<string, Uint8Array>> => {
    const bytes = await packages.bytesOf(installed)
    if (bytes === undefined) throw buildError('the stored package is damaged; restart the peer and install it again')
    return sourceFiles(await parseChaincodePackage(bytes))
  }
}

async function sourceFiles(contents: ChaincodePackage): Promise<ReadonlyMap<string, Uint8Array>> {
  const source = new Map<string, Uint8Array>()
  for (const [path, content] of await codeFiles(contents))
    if (path.startsWith(SOURCE_FOLDER)) source.set(path.slice(SOURCE_FOLDER.length), content)
  return source
}

function connectionOf(files: ReadonlyMap<string, Uint8Array>, node: string): ChaincodeConnection {
  const given = asGoStruct(CONNECTION, json(files.get('connection.json'), 'connection.json')) as Record<string, unknown>
  const [problem] = checkShape(CONNECTION, given)
  if (problem !== undefined) throw buildError(`connection.json: ${pathText(problem.path)} ${problem.message}`)
  // Fabric's builder for such packages reads the same variable.
  const variable = 'CHAINCODE_AS_A_SERVICE_BUILDER_CONFIG'
  const fields = new Map(Object.entries({ peername: node, ...json(Buffer.from(process.env[variable] || '{}'), variable) }))
  const text = (name: string): string =>
    String(given[name] ?? '').replaceAll(/\{\{\s*\.(\w+)\s*\}\}/g, (all, field) => String(fields.get(field) ?? all))
  const address = text('address')
  if (address === '') throw buildError('connection.json: chaincode address not provided')
  const port = Number(ADDRESS.exec(address)?.[2] ?? 0)
  if (port < 1 || port > 65_535) throw buildError(`connection.json: '${address.slice(0, 200)}' is not a host:port address`)
  // Go reads a number as nanoseconds.
  const timeout = `${text('dial_timeout')}${typeof given.dial_timeout === 'number' ? 'ns' : ''}`
  const connection = { address, dialTimeout: dialTimeoutOf(timeout), absence: CHAINCODE_ABSENCE_TIMEOUT_MS }
  const plainText = plainTextProblem(
    parseAddress(address).host,
    given.tls_required,
    'set tls_required and root_cert',
    '"tls_required": false',
  )
  if (plainText !== undefined) throw buildError(`connection.json: ${plainText}`)
  if (given.tls_required !== true) return connection
  const rootCertificate = text('root_cert')
  if (rootCertificate === '') throw buildError('connection.json: chaincode tls root cert not provided')
  const domain = text('domain')
  const serverName = domain === '' ? {} : { serverName: domain }
  if (given.client_auth_required !== true) return { ...connection, tls: { rootCertificate, ...serverName } }
  const key = text('client_key')
  const certificate = text('client_cert')
  if (key === '') throw buildError('connection.json: chaincode tls key not provided')
  if (certificate === '') throw buildError('connection.json: chaincode tls cert not provided')
  return { ...connection, tls: { rootCertificate, client: { key, certificate }, ...serverName } }
}

function dialTimeoutOf(text: string): number {
  if (text === '') return DEFAULT_DIAL_TIMEOUT_MS
  const found = parseDuration(text)
  if (found === undefined || found < 0)
    throw buildError(`connection.json: '${text.slice(0, 100)}' is not a duration, such as 10s`)
  return found === 0 ? DEFAULT_DIAL_TIMEOUT_MS : Math.min(found, MAX_DIAL_TIMEOUT_MS)
}

function json(bytes: Uint8Array | undefined, name: string): Readonly<Record<string, unknown>> {
  if (bytes === undefined) throw buildError(`its code contains no ${name}`)
  if (bytes.length > MAX_DESCRIPTION_BYTES) throw buildError(`${name} exceeds ${MAX_DESCRIPTION_BYTES} bytes`)
  try {
    const value: unknown = JSON.parse(decodeText(bytes))
    if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Record<string, unknown>
  } catch (cause) {
    // The parser's message may quote a key.
    if (!(cause instanceof SyntaxError)) throw buildError(`${name}: ${messageOf(cause)}`)
  }
  throw buildError(`${name} is not a JSON object`)
}

/** Returns the refusal with which Fabric reports a package that cannot run. */
export function buildError(reason: string): LifecycleRefusal {
  return new LifecycleRefusal(`could not build chaincode: ${reason}`)
}

/** The code of an installed package. It is loaded on first use or by `prepare`, and again after a failed load. */
export class InstalledChaincode implements ChaincodeInstance {
  private readonly load: () => Promise<ChaincodeInstance>
  private loading: Promise<ChaincodeInstance> | undefined
  private loaded: ChaincodeInstance | undefined
  /** Why the last load has failed, if it has. */
  private failure: string | undefined
  private inFlight = 0
  /** Set while `unload` waits for the invocations in flight. */
  private idle: PromiseWithResolvers<void> | undefined

  constructor(load: () => Promise<ChaincodeInstance>) {
    this.load = load
  }

  get notReadyReason(): string | undefined {
    return this.failure ?? this.loaded?.notReadyReason
  }

  async invoke(invocation: Invocation, ledger: LedgerAccess, signal: AbortSignal): Promise<ChaincodeResponse> {
    this.inFlight++
    try {
      const instance = this.loaded ?? (await this.prepare())
      return await instance.invoke(invocation, ledger, signal)
    } finally {
      if (--this.inFlight === 0) this.idle?.resolve()
    }
  }

  /** Closes the code once no invocation is in flight. A later invocation loads it again. */
  async unload(): Promise<void> {
    while (this.inFlight > 0) {
      this.idle ??= Promise.withResolvers()
      await this.idle.promise
      this.idle = undefined
    }
    const { loaded } = this
    if (loaded === undefined) return
    this.loaded = this.loading = undefined
    await loaded.close()
  }

  /**
   * Loads the code unless it is loaded already.
   *
   * @throws ChaincodeError CHAINCODE_LOAD_FAILED
   */
  async prepare(): Promise<ChaincodeInstance> {
    this.loading ??= this.load()
    const { loading } = this
    try {
      this.loaded = await loading
      this.failure = undefined
      return this.loaded
    } catch (error) {
      if (this.loading === loading) this.loading = undefined
      this.failure = messageOf(error)
      throw error
    }
  }

  /** Does not wait for a load in progress, which may never finish. Stopping the runtime ends that load. */
  async close(): Promise<void> {
    if (this.loaded === undefined) this.loading?.then((late) => late.close()).catch(() => {})
    await this.loaded?.close()
  }
}
