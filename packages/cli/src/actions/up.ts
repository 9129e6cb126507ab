import process from 'node:process'
import { type Network, type NetworkConfig, NetworkError, prepareNetwork, startNetwork } from '@heddle/core'
import { formatAddress, openSnapshotFolder } from '@heddle/core/host'
import { serveConfigured } from '@heddle/fabric'
import { CommandError } from '../errors.ts'
import { Exit } from '../exit.ts'
import { setUpEngine } from '../network/engine.ts'
import { loadNetwork } from '../network/load-network.ts'
import { type Output, signaled } from '../output.ts'

export interface UpOptions {
  readonly config: string
  readonly snapshot?: readonly string[]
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

/** Runs all nodes, or one, until interrupted. */
export async function up(options: UpOptions, only: string | undefined, output: Output): Promise<void> {
  const { config: file, json } = options
  const started = performance.now()
  setUpEngine()
  const config = await withSnapshots(await loadNetwork(file), only, options.snapshot ?? [])
  output.log(only === undefined ? `starting ${config.name}` : `starting ${only} of ${config.name}`)
  const stopped = signaled()
  const starting = startNetwork(
    config,
    only === undefined ? { allowMigration: options.migrate === true } : { only: [only] },
  ).catch((error: unknown) => explainUnknownNode(error, only))
  // Startup may wait a minute for other systems, such as Kafka brokers. Exiting is safe, because the data on disk is
  // crash-consistent.
  if (await Promise.race([starting.then(() => false), stopped.then(() => true)])) {
    output.log('interrupted during startup')
    process.exit(Exit.INTERRUPTED)
  }
  await using network = await starting
  await using services = await serveConfigured(network)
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
      operationsPort: network.operationsPort ?? null,
    })
  else output.print(description(network, nodes, milliseconds))
  if (options.migrate === true) await (await import('./migrate.ts')).migrateChannels(network, { ...options, yes: true }, output)
  // Nodes without addresses have no socket to keep the process alive.
  const keepAlive = setInterval(() => {}, 2 ** 30)
  await stopped
  clearInterval(keepAlive)
  output.log('stopping')
}

/** Adds snapshots to the configuration, as if `channels.NAME.snapshots` named them for the peer. */
async function withSnapshots(
  config: NetworkConfig,
  peer: string | undefined,
  folders: readonly string[],
): Promise<NetworkConfig> {
  if (peer === undefined || folders.length === 0) return config
  const channels = [...config.channels]
  const organization = config.organizations.find(({ peers }) => peers.includes(peer))?.name ?? ''
  for (const folder of folders) {
    const { channel } = (await openSnapshotFolder(folder)).info
    const at = channels.findIndex(({ name, organizations }) => name === channel && organizations.includes(organization))
    if (at < 0) {
      const message = `--snapshot ${folder}: ${peer} is not a configured peer of channel ${channel}; use \`heddle snapshot join\` for other channels`
      throw new CommandError('COMMAND_BAD_ARGUMENT', message, { channel })
    }
    channels[at] = { ...channels[at]!, snapshots: { ...channels[at]!.snapshots, [peer]: folder } }
  }
  return { ...config, channels }
}

/** The network knows more nodes than the file: during a migration, also the orderers that the file retires. */
function explainUnknownNode(error: unknown, node: string | undefined): never {
  if (!(error instanceof NetworkError) || error.code !== 'NETWORK_UNKNOWN_NAME' || error.data.name !== node) throw error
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
  return `${network.name} is up (${milliseconds} ms), channels ${network.channels.join(', ')}\n\n${lines.join('')}\n${urls.join('')}${operations}stop        Ctrl-C\n`
}

/** Returns the addresses that service plugins report in their status, such as that of the explorer. */
function serviceUrls({ peers }: Network): readonly { readonly peer: string; readonly service: string; readonly url: string }[] {
  return peers.flatMap((peer) =>
    peer
      .status()
      .services.flatMap(({ name, details: { url } }) => (typeof url === 'string' ? { peer: peer.name, service: name, url } : [])),
  )
}
