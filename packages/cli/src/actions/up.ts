import { existsSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { setTimeout as sleep } from 'node:timers/promises'
import { type FabricServices, serveConfigured } from '@heddle/fabric'
import { type Network, type NetworkConfig, NetworkError, prepareNetwork, startNetwork } from '@heddle/sdk'
import {
  DataFolder,
  formatAddress,
  hostOf,
  openSnapshotFolder,
  organizationPath,
  standardError,
  standardOutput,
} from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { Exit } from '../exit.ts'
import { DRAIN_TIMEOUT_MS } from '../limits.ts'
import type { Migrate, MigrationRequest } from '../network/control-socket.ts'
import { serveControl } from '../network/control-socket.ts'
import { setUpEngine } from '../network/engine.ts'
import { shrinkHeapWhenIdle } from '../network/idle-collection.ts'
import { loadNetwork } from '../network/load-network.ts'
import { answerCaRequest, type CaRequest } from '../network/running-ca.ts'
import { type Output, outputAsLog, signaled } from '../output.ts'

export interface UpOptions {
  readonly config: string
  readonly snapshot?: readonly string[]
  /** In seconds. */
  readonly shutdownDelay?: number
  readonly migrate?: true
  readonly allowWeaker?: true
  readonly json?: true
}

/** Creates identities, genesis blocks and a folder for each node. */
export async function prepare({ config: file, json }: UpOptions, output: Output): Promise<void> {
  const config = await loadNetwork(file)
  await prepareNetwork(config)
  const nodes = config.nodes.map(({ name }) => name)
  if (json === true) output.json({ event: 'prepared', folder: config.folder, nodes })
  else output.print(`prepared ${config.folder}\n${nodes.map((name) => `  ${name}\n`).join('')}`)
}

/**
 * Runs nodes until interrupted.
 *
 * @param selection their names, `local` for those whose keys are on this machine, or undefined for the whole network
 * @param whileRunning starts something that ends before the nodes do
 */
export async function up(
  options: UpOptions,
  selection: readonly string[] | 'local' | undefined,
  output: Output,
  whileRunning?: (network: Network) => Disposable,
): Promise<void> {
  const { config: file, json, shutdownDelay = 0 } = options
  if (!(shutdownDelay >= 0 && shutdownDelay <= 3_600))
    throw new CommandError('COMMAND_BAD_ARGUMENT', '--shutdown-delay: expected 0 to 3600 seconds')
  const started = performance.now()
  outputAsLog(standardOutput, standardError)
  setUpEngine()
  const loaded = await loadNetwork(file)
  const only = selection === 'local' ? localNodes(loaded, output) : selection && [...new Set(selection)]
  const config = await withSnapshots(loaded, only ?? [], options.snapshot ?? [])
  output.log(only === undefined ? `starting ${config.name}` : `starting ${only.join(', ')} of ${config.name}`)
  const stopped = signaled()
  const starting = startNetwork(config, only === undefined ? { allowMigration: options.migrate === true } : { only }).catch(
    (error: unknown) => explainUnknownNode(error, only),
  )
  // Startup may wait a minute for other systems, such as Kafka brokers. Exiting is safe, because the data on disk is
  // crash-consistent.
  if (await Promise.race([starting.then(() => false), stopped.then(() => true)])) {
    output.log('interrupted during startup')
    process.exit(Exit.INTERRUPTED)
  }
  await using network = await starting
  await using services = await serveConfigured(network, only && { limits: { drain: DRAIN_TIMEOUT_MS } })
  await using _control = only === undefined ? await acceptCommands(network, services, output) : undefined
  const milliseconds = Math.round(performance.now() - started)
  const served = [...network.peers, ...network.orderers].map(({ name, mspId }) => ({
    name,
    mspId,
    services: services.address(name) ?? null,
  }))
  const authorities = network.authorities.map(({ name, address }) => ({
    name,
    mspId: config.authorities.find((each) => each.name === name)!.mspId,
    services: formatAddress(address),
  }))
  const nodes = [...served, ...authorities]
  if (json === true)
    output.json({
      event: 'ready',
      milliseconds,
      network: network.name,
      nodes,
      urls: serviceUrls(network),
      operationsPort: hostOf(network).operationsPort ?? null,
    })
  else output.print(description(network, nodes, milliseconds))
  if (options.migrate === true) {
    const migrate: Migrate = (channel, each) => network.channel(channel).migrate(each)
    await (await import('./migrate.ts')).migrateChannels(network.channels, migrate, { ...options, yes: true }, output)
  }
  using _task = whileRunning?.(network)
  using _collection = shrinkHeapWhenIdle(hostOf(network).logger)
  // Nodes without addresses have no socket to keep the process alive.
  const keepAlive = setInterval(() => {}, 2 ** 30)
  await stopped
  clearInterval(keepAlive)
  output.log('stopping')
  hostOf(network).markUnready('stopped', 'stopping')
  await sleep(shutdownDelay * 1_000)
}

/** Serves `heddle ca`, and `heddle channel migrate` with the orderers that a migration adds. */
async function acceptCommands(network: Network, first: FabricServices, output: Output): Promise<AsyncDisposable | undefined> {
  const { folder } = network.config
  if (folder === undefined) return undefined
  let served = new Set(network.orderers.map(({ name }) => name))
  const added: FabricServices[] = []
  const serveOrderers = async (): Promise<void> => {
    const before = served
    served = new Set(network.orderers.map(({ name }) => name))
    const nodes = [...served].filter((name) => !before.has(name))
    const retired = [...before].filter((name) => !served.has(name))
    // A later migration may bring a retired orderer back.
    for (const each of [first, ...added]) await each.stop(retired)
    if (nodes.length > 0) added.push(await serveConfigured(network, { nodes }))
  }
  const control = await serveControl(folder, async (request: CaRequest | MigrationRequest, onProgress) => {
    if ('organization' in request) return answerCaRequest(network, request)
    const { file, channel, options } = request
    try {
      return await network.channel(channel).migrate({ ...options, onProgress, configuration: await loadNetwork(file) })
    } finally {
      await serveOrderers().catch((error: Error) => output.log(`the new orderers serve no clients: ${error.message}`))
    }
  }).catch(
    (error: Error) => void output.log(`\`heddle ca\` and \`heddle channel migrate\` cannot reach this process: ${error.message}`),
  )
  return {
    async [Symbol.asyncDispose]() {
      for (const each of [control, ...added]) await each?.[Symbol.asyncDispose]()
    },
  }
}

/** Returns the nodes and certificate authorities whose keys are in the data folder. */
function localNodes({ folder = '', nodes, authorities }: NetworkConfig, output: Output): readonly string[] {
  const folders = [
    ...nodes.map(({ name }) => [name, new DataFolder(folder).msp(name)] as const),
    ...authorities.map(
      ({ name, kind, organization }) => [name, join(organizationPath(folder, kind, organization), 'ca')] as const,
    ),
  ]
  const local = folders.flatMap(([name, path]) => (existsSync(path) ? name : []))
  if (local.length === 0) {
    const message = "the data folder has the keys of no node; nodes need addresses under 'nodes', or else use `heddle up`"
    throw new NetworkError('NETWORK_NOT_PREPARED', message, { folder })
  }
  const others = folders.flatMap(([name]) => (local.includes(name) ? [] : name))
  if (others.length > 0) output.log(`not starting ${others.join(', ')}: no keys in ${folder}`)
  return local
}

/** Adds snapshots to the configuration, as if `channels.NAME.snapshots` named them for the peers among `nodes`. */
async function withSnapshots(
  config: NetworkConfig,
  nodes: readonly string[],
  folders: readonly string[],
): Promise<NetworkConfig> {
  if (folders.length === 0) return config
  const channels = [...config.channels]
  for (const folder of folders) {
    const { channel } = (await openSnapshotFolder(folder)).info
    const at = channels.findIndex(({ name }) => name === channel)
    const peers = config.organizations
      .flatMap((each) => (channels[at]?.organizations.includes(each.name) ? each.peers : []))
      .filter((peer) => nodes.includes(peer))
    if (peers.length === 0) {
      const message = `--snapshot ${folder}: ${nodes.join(', ')} is not a configured peer of channel ${channel}; use \`heddle snapshot join\` for other channels`
      throw new CommandError('COMMAND_BAD_ARGUMENT', message, { channel })
    }
    channels[at] = {
      ...channels[at]!,
      snapshots: { ...channels[at]!.snapshots, ...Object.fromEntries(peers.map((peer) => [peer, folder])) },
    }
  }
  return { ...config, channels }
}

/** The network knows more nodes than the file: during a migration, also the orderers that the file retires. */
function explainUnknownNode(error: unknown, only: readonly string[] | undefined): never {
  if (!(error instanceof NetworkError) || error.code !== 'NETWORK_UNKNOWN_NAME') throw error
  const node = only?.find((name) => name === error.data.name)
  if (node === undefined) throw error
  const names = error.data.names as readonly string[]
  throw new CommandError('COMMAND_BAD_ARGUMENT', `--node ${node}: expected one of ${names.join(', ')}`, { node })
}

function description(
  network: Network,
  nodes: readonly { readonly name: string; readonly mspId: string; readonly services: string | null }[],
  milliseconds: number,
): string {
  const width = Math.max(...nodes.map(({ name }) => name.length))
  const lines = nodes.map(
    ({ name, mspId, services }) => `  ${name.padEnd(width)}  ${(services ?? '(no services)').padEnd(21)}  ${mspId}\n`,
  )
  const urls = serviceUrls(network).map(({ peer, service, url }) => `${service.padEnd(10)}  ${url} (${peer})\n`)
  const operations = network.operationsUrl === undefined ? '' : `operations  ${network.operationsUrl}/metrics\n`
  return `${network.name} is up (${milliseconds} ms), channels ${network.channels.join(', ') || '(none yet)'}\n\n${lines.join('')}\n${urls.join('')}${operations}stop        Ctrl-C\n`
}

/** Returns the addresses that service plugins report in their status, such as that of the explorer. */
function serviceUrls({ peers }: Network): readonly { readonly peer: string; readonly service: string; readonly url: string }[] {
  return peers.flatMap((peer) =>
    peer
      .status()
      .services.flatMap(({ name, details: { url } }) => (typeof url === 'string' ? { peer: peer.name, service: name, url } : [])),
  )
}
