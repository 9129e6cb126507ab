import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { join, relative, resolve } from 'node:path'
import { connect } from 'node:tls'
import { type HeddleError } from '@heddle/api'
import { SerializedIdentity, sha256Hex } from '@heddle/api/model'
import { serverNameOf } from '@heddle/api/utilities'
import { builtin, openIdentity } from '@heddle/sdk'
import {
  type CheckedChain,
  checkChain,
  commonNameOf,
  coversHost,
  DataFolder,
  formatAddress,
  hasUsers,
  type ImportedLedger,
  ignoreDataFolder,
  importLedgers,
  isNodeKey,
  keyFingerprint,
  type LedgerNode,
  listFolderSync,
  nodesOf,
  parseAddress,
  parseChaincodePackage,
  privateKeyFingerprint,
  tlsAuthoritiesOf,
} from '@heddle/sdk/host'
import { CONNECT_TIMEOUT_MS } from '../bridge/limits.ts'
import { AdoptionError } from '../errors.ts'
import type { KeyPair } from '../tls/certificate-files.ts'
import { type AdoptedCredentials, checkMember, readIdentity, readKeyPair, readUser } from './credentials.ts'
import { channelsIn, continuedSince, FabricStore, isLocked, ledgerSource, packagesIn, recordedHeight } from './fabric-ledgers.ts'
import { badSource, type FabricSettings, readFabricSettings } from './fabric-settings.ts'
import { badTarget, type KnownChannel, NodeFile, nameFrom, type TargetOptions } from './node-file.ts'

/** The options of {@link importNode}. */
export interface ImportOptions extends TargetOptions {
  /** The path of the node's core.yaml or orderer.yaml. */
  readonly source: string
  /** The node's environment. Default: that of this process. */
  readonly env?: NodeJS.ProcessEnv
  /** By a folder in the node's container, the same folder on this machine. */
  readonly mounts?: Readonly<Record<string, string>>
  /** The MSP folder of an administrator, which is copied for the commands that need one. */
  readonly admin?: string | undefined
  /** The node's name without its organization. Default: the first label of its common name. */
  readonly name?: string | undefined
  /** The `host:port` at which it serves clients. Default: from its settings and its channels. */
  readonly address?: string | undefined
  /** Imports into a temporary folder, which is then removed. */
  readonly dryRun?: boolean | undefined
  /** Whether the data folder is a copy, whose node may run meanwhile. The new node cannot start until a further import without this option. */
  readonly backup?: boolean | undefined
  readonly onProgress?: (progress: {
    readonly stage: 'checking' | 'importing'
    readonly channel: string
    readonly blocks: number
    readonly height: number
  }) => void
}

/** The result of {@link importNode}. */
export interface ImportReport {
  readonly node: string
  readonly role: 'peer' | 'orderer'
  readonly address: string
  readonly channels: readonly (ImportedLedger & { readonly name: string })[]
  /** The IDs of the chaincode packages. */
  readonly packages: readonly string[]
  /** What the operator must know or do, as sentences. */
  readonly warnings: readonly string[]
}

const PLUGINS: Readonly<Record<string, string>> = { etcdraft: 'raft', BFT: 'bft' }

/**
 * Turns a stopped peer or orderer of Fabric into a node of a network file, with its keys, addresses, ledgers, private data and packages. It
 * only reads Fabric's files. Running it again continues an interrupted import, or adds the blocks that Fabric's node has made since.
 *
 * @throws AdoptionError, VerifyError, ChannelError, NetworkError NETWORK_CHANNEL_NOT_SUITED, ValidationHalted
 */
export async function importNode(options: ImportOptions): Promise<ImportReport> {
  const settings = await readFabricSettings(options.source, options.env ?? process.env, options.mounts)
  const { role, mspId, blocks, data } = settings
  const own = {
    ...(await readIdentity(settings.msp, mspId)),
    server: await readKeyPair(settings.server),
    client: settings.client && (await readKeyPair(settings.client)),
  }
  const admin = options.admin === undefined ? undefined : await readUser(options.admin, mspId)
  const file = await NodeFile.open(
    options,
    role,
    mspId,
    nameFrom(options.name ?? commonNameOf(own.certificate)?.split('.')[0] ?? role),
  )
  await checkStopped(settings, options.backup ? undefined : own.server)
  checkOutside(data, options.file)
  await using scratch = await scratchFolder(resolve(options.file, '..', `.import-${file.node}`))

  const heights = await recordedHeights(blocks, scratch.path)
  await using committed =
    role === 'peer' ? await FabricStore.open(join(data, 'ledgersData', 'pvtdataStore'), scratch.path) : undefined
  await using transient = role === 'peer' ? await FabricStore.open(join(data, 'transientstore'), scratch.path) : undefined
  const sources = [...heights].map(([channel, height]) => ledgerSource(blocks, channel, height, { committed, transient }))
  const progress = (stage: 'checking' | 'importing') => (channel: string, done: number) =>
    options.onProgress?.({ stage, channel, blocks: done, height: Math.max(done, heights.get(channel)!) })
  using identity = await openIdentity(file.before ?? {})
  const channels: CheckedChain[] = []
  for (const source of sources) channels.push(await checkChain(source, identity.provider, progress('checking')))
  for (const { config } of channels) checkMember(config, own)
  const packages = []
  for await (const bytes of packagesIn(data)) {
    const { label, type } = await parseChaincodePackage(bytes)
    packages.push({ id: `${label}:${sha256Hex(bytes)}`, type })
  }
  const address = describeNode(file, settings, own, channels, options.address)
  const network = await file.load()
  await file.checkFits(network, own, channels)
  checkOutside(data, network.folder!)

  const folder = options.dryRun ? join(scratch.path, 'data') : network.folder!
  const created = [folder, new DataFolder(folder).node(file.node)].find((path) => !existsSync(path))
  await ignoreDataFolder(folder)
  const target = options.dryRun
    ? { ...network, folder, stateDb: builtin.level(), stateDbByPeer: {}, blockStore: builtin.files() }
    : network
  const how = {
    origin: blocks,
    packages: packagesIn(data),
    allowsOtherCommitHashes: settings.usesCouchDb === true,
    onBlock: progress('importing'),
  }
  const ledgers = await importLedgers(target, file.node, channels, how).catch(async (error: HeddleError) => {
    // After any other failure, such as a full disk, the import can continue.
    if (created && /^(VERIFY_|VALIDATION_(PLUGIN|DIFFERS))/.test(error.code)) await rm(created, { recursive: true, force: true })
    throw error
  })
  const imported = ledgers.map((ledger, i) => ({ name: sources[i]!.channel, ...ledger }))
  for (const { name, height } of imported) {
    const problem = await continuedSince(blocks, name, height)
    if (problem !== undefined) throw new AdoptionError('ADOPT_SOURCE_RUNNING', problem)
  }
  if (!options.dryRun && !options.backup) await file.save(network, withTlsAuthorities(own, channels), admin, channels)
  const warnings = warningsOf(settings, imported, new Set(packages.map(({ type }) => type)))
  if (admin === undefined && !hasUsers(network, role, file.organization))
    warnings.push('commands such as `heddle status` need a user; import again with --admin')
  return { node: file.node, role, address, channels: imported, packages: packages.map(({ id }) => id), warnings }
}

function checkOutside(data: string, path: string): void {
  if (!relative(data, path).startsWith('..')) throw badTarget(`${path} is inside Fabric's data folder; use another one`)
}

/** The folder gets private values. Its name is fixed, so that the next import removes what a killed one has left. */
async function scratchFolder(path: string) {
  const remove = () => rm(path, { recursive: true, force: true })
  await remove()
  await mkdir(path, { recursive: true, mode: 0o700 })
  await writeFile(join(path, '.gitignore'), '*\n')
  return { path, [Symbol.asyncDispose]: remove }
}

/** The lock is not visible from another container, so this also looks for the node's certificate at its addresses. */
async function checkStopped({ blocks, listen, address = listen }: FabricSettings, server: KeyPair | undefined): Promise<void> {
  const running = (sign: string) =>
    new AdoptionError('ADOPT_SOURCE_RUNNING', `the node is running: ${sign}; stop it first, or import a copy with --backup`)
  if (await isLocked(blocks)) throw running(`a process has locked ${blocks}`)
  if (server === undefined) return
  for (const each of new Set([listen, address])) {
    const socket = connect({
      ...parseAddress(each),
      servername: serverNameOf(parseAddress(each).host),
      key: server.key,
      cert: server.certificate,
      rejectUnauthorized: false,
      ALPNProtocols: ['h2'],
    }).on('error', () => {})
    const found = await once(socket, 'secureConnect', { signal: AbortSignal.timeout(CONNECT_TIMEOUT_MS) }).then(
      () => socket.getPeerCertificate().raw,
      () => undefined,
    )
    socket.destroy()
    if (found?.equals(new X509Certificate(server.certificate).raw)) throw running(`it answers at ${each}`)
  }
}

async function recordedHeights(blocks: string, scratch: string): Promise<Map<string, number>> {
  const names = await channelsIn(blocks)
  await using index = await FabricStore.open(join(blocks, 'index'), scratch)
  for await (const name of index.channels())
    if (!names.includes(name)) throw badSource(`${join(blocks, 'chains')} lacks the blocks of channel ${name}`)
  return new Map(await Promise.all(names.map(async (name) => [name, await recordedHeight(index, name)] as const)))
}

/** Writes the node's addresses and channels, and returns the address of its service. */
function describeNode(
  file: NodeFile,
  settings: FabricSettings,
  own: AdoptedCredentials,
  channels: readonly KnownChannel[],
  given: string | undefined,
): string {
  const { role, listen, clusterListen, mutualTls, operations } = settings
  const consenter = role === 'orderer' ? ownConsenter(own, channels) : undefined
  // Where a consenter has a port of its own, the config does not say which endpoint goes with it.
  const withOwnPort = consenter && formatAddress({ host: consenter.address.host, port: parseAddress(listen).port })
  const endpoint = channels.flatMap(({ config }) => config.ordererAddresses).find((each) => each === withOwnPort)
  const address =
    given ??
    settings.address ??
    (consenter &&
      (clusterListen
        ? (endpoint ?? formatAddress(consenter.service ?? parseAddress(withOwnPort!)))
        : formatAddress(consenter.address)))
  if (address === undefined)
    throw badSource('no channel names this orderer as a consenter; check its keys, or give its address with --address')
  const { host } = parseAddress(address)
  if (!coversHost(own.server!.certificate, host))
    throw badSource(`${settings.server[0]} is not a certificate for ${host}; give the node's address with --address`)
  const admin = settings.admin && {
    address: formatAddress({ host, port: parseAddress(settings.admin).port }),
    listen: settings.admin,
  }
  const forNodes = consenter && clusterListen ? { address: formatAddress(consenter.address), listen: clusterListen } : { address }
  file.setDefault(['nodes', file.node], { ...forNodes, operations })
  file.setDefault(['services', file.node], { address, listen, admin, ...(mutualTls && { mutualTls }) })
  const types = new Set(channels.map(({ config }) => config.ordering.consensusType))
  const [type = ''] = types
  if (role === 'orderer' && (types.size > 1 || !Object.hasOwn(PLUGINS, type)))
    throw badSource(
      `the orderer's channels use ${[...types].join(' and ')}, but all must use either etcdraft or BFT; migrate them first`,
    )
  if (role === 'orderer') file.setDefault(['ordering'], PLUGINS[type])
  const bootstrap = settings.bootstrap?.filter((each) => each !== address) ?? []
  const extras = Object.entries({ bootstrap, addressOverrides: settings.addressOverrides ?? {} }).filter(
    ([, value]) => Object.keys(value).length > 0,
  )
  for (const { config } of channels) file.addChannel(config.channel, extras.length === 0 || Object.fromEntries(extras))
  return address
}

function ownConsenter(
  { privateKey, client, server }: AdoptedCredentials,
  channels: readonly KnownChannel[],
): LedgerNode | undefined {
  const consenters = channels.flatMap(({ config }) => nodesOf(config)).filter(({ isConsenter }) => isConsenter)
  for (const key of [privateKey, (client ?? server)!.key]) {
    const found = consenters.find(
      ({ identity }) => keyFingerprint(SerializedIdentity.decode(identity).idBytes) === privateKeyFingerprint(key),
    )
    if (found !== undefined && !isNodeKey(key))
      throw badSource('the TLS key by which its channels know this orderer is not a P-256 or Ed25519 key')
    if (found !== undefined) return found
  }
  return undefined
}

/** A local MSP from Fabric CA has no TLS roots, but the channels have them. */
function withTlsAuthorities(own: AdoptedCredentials, channels: readonly KnownChannel[]): AdoptedCredentials {
  const all = [...new Set(channels.flatMap(({ config }) => tlsAuthoritiesOf(config, own.definition.mspId)))]
  const isRoot = (pem: string): boolean => new X509Certificate(pem).checkIssued(new X509Certificate(pem))
  return {
    ...own,
    definition: { ...own.definition, tlsRoots: all.filter(isRoot), tlsIntermediates: all.filter((pem) => !isRoot(pem)) },
  }
}

function warningsOf(
  { isHidden, usesCouchDb, data, dropped, admin, isAdminPlain }: FabricSettings,
  channels: ImportReport['channels'],
  types: ReadonlySet<string>,
): string[] {
  const unknown = [...types].filter((type) => !['golang', 'java', 'node', 'ccaas', 'external'].includes(type))
  const hasLegacy = existsSync(join(data, 'chaincodes')) && listFolderSync(join(data, 'chaincodes')).length > 0
  return [
    ...dropped,
    admin !== undefined &&
      isAdminPlain === true &&
      `the admin listener at ${admin} had no TLS, and now requires mutual TLS; give osnadmin --ca-file, and an administrator's --client-cert and --client-key`,
    (types.has('golang') || types.has('java')) &&
      "Go and Java packages run only with their toolchains and 'processChaincode: { options: { unconfined: true } }'",
    unknown.length > 0 && `packages of type ${unknown.join(', ')} need an external builder, and will not run`,
    hasLegacy && "the packages of Fabric 1.4's lifecycle were left behind",
    isHidden === true && 'the peer had no external endpoint, but other organizations will now learn of it',
    usesCouchDb === true && "the state was built from the blocks; Fabric's databases in CouchDB are no longer updated",
    usesCouchDb === true &&
      'chaincode now reads JSON as it was written, not as CouchDB reorders it; endorsements that copy such bytes differ from those of CouchDB peers',
    ...channels.flatMap(({ name, missing = [] }) =>
      missing.map(
        ({ chaincode, collection, transactions: count }) =>
          `the source lacks the private values of ${count} transaction${count === 1 ? '' : 's'} in ${name}/${chaincode}/${collection}; keep its files until \`heddle private-data missing\` lists none`,
      ),
    ),
    ...channels.map(
      ({ name, otherCommitHashFrom: block }) =>
        block !== undefined &&
        `from block ${block} of ${name} on, the source has the same verdicts but other commit hashes, as a peer on CouchDB can`,
    ),
  ].filter((warning) => warning !== false)
}
