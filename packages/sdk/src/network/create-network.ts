import { isAbsolute } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { ConfigError } from '@heddle/api/internal/config/errors'
import { suggestion } from '@heddle/api/internal/config/nearest'
import { standardError } from '@heddle/api/internal/environment/log-stream'
import { formatAddress } from '@heddle/api/internal/model/address'
import { missingMethod } from '@heddle/api/internal/ports/descriptors/descriptor'
import { CLOCK, LOGGER, METRICS, RANDOM } from '@heddle/api/internal/ports/descriptors/environment'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Clock, Logger, Metrics, Random } from '@heddle/api/utilities'
import { noMetrics } from '@heddle/api/utilities'
import type { Overrides } from '@heddle/core'
import { Tokens } from '@heddle/core'
import type {
  ChaincodeDefinition,
  ChannelDefinition,
  NetworkConfig,
  NetworkDefinition,
  OrdererDefinition,
  OrganizationDefinition,
  PluginChoice,
} from '@heddle/core/internal/config/definition'
import { loadConfigFile } from '../config/load-file.ts'
import { resolveConfig } from '../config/resolve-config.ts'
import type { HealthMonitor } from '../features/status/health/health-monitor.ts'
import { monitorOverload } from '../features/status/health/overload-monitor.ts'
import type { NetworkComponents } from './components.ts'
import { Topology } from './hosting/topology.ts'
import { Network } from './network.ts'
import type { NetworkServices } from './network-host.ts'

/** The options of a network that cannot be written in a configuration file. */
export interface CodeOptions {
  /** Hooks that replace, wrap or add components in the network, node, channel and gateway scopes. */
  readonly overrides?: Overrides
  /** `clock`, `random`, `logger` and `metrics` are shorthand for overriding these components in the network scope. */
  readonly clock?: Clock
  readonly random?: Random
  readonly logger?: Logger
  readonly metrics?: Metrics
  /**
   * The names of the nodes to run in this process; the others run in other processes with the same configuration. Pass
   * `[]` for a process that only acts as a client or an operator. The data folder must have been prepared with {@link
   * prepareNetwork}. Default: all nodes.
   */
  readonly only?: readonly string[]
  /**
   * Starts the network even if channels still use an earlier `ordering`, so that `channel.migrate()` can move them. Default: false,
   * which rejects such a data folder with CONFIG_DIFFERS_FROM_LEDGER.
   */
  readonly allowMigration?: boolean
}

/** The options of {@link createNetwork}: everything that network.yaml can contain, plus {@link CodeOptions}. */
export interface NetworkOptions extends NetworkDefinition, CodeOptions {
  /**
   * The location from which relative paths and plugin names are resolved: pass `import.meta.url`, or `__filename` in
   * CommonJS. Default: the working directory.
   */
  readonly base?: string | URL
}

/** The keys of {@link NetworkOptions} that select a plugin, with the kind of each. */
export interface PluginKeys {
  ordering: 'ordering'
  stateDb: 'stateDb'
  identity: 'identity'
  chaincodeRuntime: 'chaincodeRuntime'
  externalChaincode: 'chaincodeRuntime'
  dissemination: 'dissemination'
  blockStore: 'blockStore'
  certificateAuthority: 'certificateAuthority'
}

/** Lets the compiler check `{ use, options }`. It infers `Options`, which has the type of each plugin's options under that plugin's key. */
export type TypedPlugins<Options> = {
  readonly [Key in keyof Options & keyof PluginKeys]?: PluginChoice<PluginKeys[Key], Options[Key]>
}

/** {@link NetworkOptions} in a form from which the compiler infers the names in the network. */
export interface NamedNetworkOptions<
  Organization extends string,
  Orderer extends string,
  Channel extends string,
  Chaincode extends string,
> extends Omit<NetworkOptions, 'organizations' | 'orderers' | 'channels' | 'chaincodes' | keyof PluginKeys> {
  readonly organizations: readonly (Organization | (OrganizationDefinition & { readonly name: Organization }))[]
  readonly orderers?:
    | number
    | (OrdererDefinition & { readonly organization?: Orderer })
    | readonly (OrdererDefinition & { readonly organization?: Orderer })[]
  readonly channels?: { readonly [Name in Channel]?: ChannelDefinition }
  readonly chaincodes?: { readonly [Name in Chaincode]?: ChaincodeDefinition }
}

/**
 * Creates and starts a network. This issues the identities, starts the orderers and peers, creates the channels and
 * deploys the chaincodes; the network is ready for transactions when the promise resolves. An existing data folder is
 * reopened, and its ledgers continue.
 *
 * ```ts
 * await using network = await createNetwork({ organizations: ['Org1', 'Org2'], chaincodes: { asset: { chaincode } } })
 * await network.gateway('Org1').contract('asset').submit('put', 'key', 'value')
 * ```
 *
 * If any step fails, everything that was started is stopped before the promise rejects. The compiler infers the type
 * parameters. With them it checks the options of the plugins, and the names that are passed to the network's methods.
 *
 * @throws ConfigError if the options are invalid or contradict the ledgers in the data folder
 * @throws PluginError if a plugin cannot be found, loaded or created
 * @throws NetworkError, or the error of the component that failed to start
 */
export async function createNetwork<
  Options,
  Organization extends string = string,
  Orderer extends string = 'Orderer',
  Channel extends string = 'main',
  Chaincode extends string = string,
>(
  options: NamedNetworkOptions<Organization, Orderer, Channel, Chaincode> & TypedPlugins<Options>,
): Promise<Network<{ organization: Organization | Orderer; channel: Channel; chaincode: Chaincode }>> {
  if (typeof options !== 'object' || options === null)
    throw new ConfigError('CONFIG_INVALID', `createNetwork requires an object with organizations, not ${typeof options}`)
  const { base, overrides, clock, random, logger, metrics, only, allowMigration, ...definition } = options
  const config = resolveConfig(definition as unknown as NetworkDefinition, { from: 'code', base: baseUrl(base) })
  return startNetwork(config, {
    ...withoutUndefined({ overrides, clock, random, logger, metrics, only, allowMigration }),
  }) as Promise<Network<never>>
}

/** @throws ConfigError CONFIG_INVALID */
export function baseUrl(base: string | URL | undefined): string | undefined {
  if (base === undefined) return undefined
  const text = String(base)
  if (isAbsolute(text)) return pathToFileURL(text).href
  if (URL.canParse(text)) return text
  throw new ConfigError('CONFIG_INVALID', `base must be import.meta.url, or in CommonJS __filename, not '${text}'`)
}

/**
 * Creates and starts the network that a network.yaml or network.json file describes. Throws as {@link createNetwork}.
 *
 * @param file a path relative to the working directory, or a file URL such as `new URL('network.yaml',
 * import.meta.url)`
 */
export async function createNetworkFromFile(file: string | URL, options: CodeOptions = {}): Promise<Network> {
  return startNetwork(await loadConfigFile(file instanceof URL ? fileURLToPath(file) : file), options)
}

/** Starts a network from the result of `resolveConfig` or `loadConfigFile`. Throws as {@link createNetwork}. */
export async function startNetwork(config: NetworkConfig, options: CodeOptions = {}): Promise<Network> {
  if (!Array.isArray((config as Partial<NetworkConfig> | undefined)?.authorities))
    throw new ConfigError(
      'CONFIG_INVALID',
      'startNetwork requires a resolved configuration; use createNetwork for options in code, or createNetworkFromFile for a file',
    )
  checkRuntime()
  checkCodeOptions(options)
  // Chaincode and clients import the SDK too, and never need the code of the nodes.
  const { openNetwork, startNodes } = await import('./open-network.ts')
  return openNetwork(config, overridesOf(options), options.only, async (components) => {
    const services: NetworkServices = { authorities: new Map(), activities: new Set() }
    const network = new Network(components, services)
    const step = { kind: 'starting' as const, activity: 'starting' }
    services.activities.add(step)
    watchProcess(components)
    // Before the nodes, because one may replay its blocks or wait for its database for longer than a liveness probe would.
    const health = await watchHealth(components, network, services)
    await startNodes(components, options.allowMigration === true, (next) => (step.activity = next))
    step.activity = 'starting its services'
    await startServices(components, services)
    if (health !== undefined) components.scope.own('health monitor', () => health.stop())
    health?.start()
    services.activities.delete(step)
    return network
  })
}

/** Measures the overload of the process, and counts the lines that its log drops. */
function watchProcess({ config, topology, scope, environment }: NetworkComponents): void {
  const { logger, metrics } = environment
  // A network in memory without listeners is a test. Like a process that only administers others, it has no callers to shed.
  const hasListeners =
    topology.operations !== undefined || config.services.length + config.peerServices.length + config.authorities.length > 0
  if (config.folder === undefined && !hasListeners) return
  if (topology.isClient && !config.authorities.some(({ name }) => topology.runs(name))) return
  const node = topology.processName
  const monitor = monitorOverload(logger, metrics, node)
  const dropped = metrics.counter('heddle_log_dropped_lines_total', 'Lines that standard error could not take.', { node })
  const count = (lines: number): void => dropped.add(lines)
  count(0)
  standardError.onDropped.add(count)
  scope.own('process monitor', () => {
    standardError.onDropped.delete(count)
    monitor[Symbol.dispose]()
  })
}

/** Opens the operations endpoint, and returns the monitor behind it, which is not started yet. */
async function watchHealth(
  { config, topology, scope, environment, nodes }: NetworkComponents,
  network: Network,
  services: NetworkServices,
): Promise<HealthMonitor | undefined> {
  const { operations } = topology
  // A network in memory without an operations endpoint is a test, which stops its nodes on purpose.
  if (config.folder === undefined && operations === undefined) return undefined
  const health = new (await import('../features/status/health/health-monitor.ts')).HealthMonitor({
    ...environment,
    status: () => network.status(),
    activities: services.activities,
    awaitsOrderers: !topology.hasAllNodes,
    peerChannels: () =>
      [...nodes.peers.values()].flatMap(({ node }) => node?.channelNames.map((name) => node.channel(name)!.host) ?? []),
    observers: () => [...nodes.peers.values(), ...nodes.orderers.values()].flatMap(({ observers }) => observers),
    certificates: () => services.renewals?.expiries ?? [],
  })
  if (config.folder !== undefined && environment.metrics !== noMetrics) {
    const { exportLedgerSizes } = await import('../features/status/health/ledger-sizes.ts')
    const folders = () =>
      [...nodes.peers.values(), ...nodes.orderers.values()].map(({ name, disk }) => ({ name, folder: disk.folder! }))
    const stopped = new AbortController()
    scope.own('ledger sizes', () => stopped.abort())
    exportLedgerSizes(folders, environment, stopped.signal).catch((err: unknown) =>
      environment.logger.error({ err }, 'failed to measure the ledgers'),
    )
  }
  if (operations === undefined) return health
  const { serveOperations } = await import('../features/status/health/operations-server.ts')
  const channels = () =>
    [...network.peers, ...network.orderers].flatMap((node) => node.status().channels.map(({ channel }) => channel))
  const { host, port } = operations.address
  const server = await serveOperations(operations.listen, { ...environment, channels, check: () => health.check() }, [host])
  scope.own('operations endpoint', () => server.close())
  services.operations = { port: server.port, url: `http://${formatAddress({ host, port: port || server.port })}` }
  return health
}

/** Starts what runs beside the nodes: certificate authorities and certificate renewal. */
async function startServices(components: NetworkComponents, services: NetworkServices): Promise<void> {
  const { config, topology, nodes, launcher } = components
  if (config.authorities.some(({ name }) => topology.runs(name))) {
    const { authorityService, serveAuthorities } = await import('./identities/authority-services.ts')
    services.authorities = await serveAuthorities(components, await authorityService(components))
  }
  // A network in memory does not live long enough for a certificate to expire.
  if (config.folder === undefined) return
  const renewals = new (await import('./identities/node-renewal.ts')).NodeRenewals(components)
  renewals.manageNodes([...nodes.peers.values(), ...nodes.orderers.values()])
  launcher.onNodesStarted = (started) => renewals.manageNodes(started)
  services.renewals = renewals
}

/**
 * Rejects an unsupported runtime with a clear error. npm only warns about `engines`, and test runners do not check it.
 * @throws NetworkError
 */
function checkRuntime(): void {
  if (typeof Promise.withResolvers !== 'function')
    throw new NetworkError(
      'NETWORK_OLD_NODE',
      `this is Node ${process.versions.node}: install Node 22.22 or later, or 24.6 or later`,
    )
  if (!(Buffer.alloc(0) instanceof Uint8Array))
    throw new NetworkError(
      'NETWORK_BROWSER_ENVIRONMENT',
      "this code runs in a browser environment (jsdom), but a network needs Node; set `environment: 'node'` in the test runner's configuration",
    )
}

/** The components that can be passed directly as options. */
const SHORTHAND_OPTIONS = { clock: CLOCK, random: RANDOM, logger: LOGGER, metrics: METRICS } as const

/**
 * Checks options from untyped callers.
 *
 * @throws ConfigError CONFIG_INVALID
 */
function checkCodeOptions(options: CodeOptions): void {
  const known = [...Object.keys(SHORTHAND_OPTIONS), 'overrides', 'only', 'allowMigration']
  for (const name of Object.keys(options))
    if (!known.includes(name))
      throw new ConfigError('CONFIG_INVALID', `${name} is not a valid option here; the options are ${known.join(', ')}`)
  for (const [name, descriptor] of Object.entries(SHORTHAND_OPTIONS)) {
    const component = options[name as keyof typeof SHORTHAND_OPTIONS]
    if (component instanceof Promise) throw new ConfigError('CONFIG_INVALID', `${name} is a promise: await it`)
    const missing = component === undefined ? undefined : missingMethod(descriptor, component)
    if (missing !== undefined) throw new ConfigError('CONFIG_INVALID', `${name} has no method '${missing}'`)
  }
  const hooks = ['network', 'node', 'channel', 'gateway']
  if (typeof options.overrides === 'function')
    throw new ConfigError('CONFIG_INVALID', `overrides must be an object with a function for each scope: ${hooks.join(', ')}`)
  for (const [name, hook] of Object.entries(options.overrides ?? {})) {
    if (!hooks.includes(name)) throw new ConfigError('CONFIG_INVALID', `overrides.${name} is unknown${suggestion(name, hooks)}`)
    if (hook !== undefined && typeof hook !== 'function')
      throw new ConfigError('CONFIG_INVALID', `overrides.${name} must be a function, not ${typeof hook}`)
  }
}

/**
 * Prepares the data folder of a network whose nodes run in separate processes. Call it once; existing files are
 * preserved. It creates:
 *
 * - `organizations/`, with all private keys, for the operator of the certificate authorities only;
 * - `public/`, for every process;
 * - `nodes/NAME/`, for the machine of that node only.
 *
 * @throws ConfigError, PluginError, NetworkError
 */
export async function prepareNetwork(
  config: NetworkConfig,
  options: Omit<CodeOptions, 'only' | 'allowMigration'> = {},
): Promise<void> {
  checkRuntime()
  if (config.folder === undefined || !new Topology(config, undefined).isPrepared) {
    const message = "a network of several processes needs a data folder (storage) and addresses of its nodes ('nodes')"
    throw new NetworkError('NETWORK_NOT_PREPARED', message, {})
  }
  const { openNetwork } = await import('./open-network.ts')
  await openNetwork(config, overridesOf(options), undefined, ({ scope }) => scope.stop())
}

function overridesOf({ overrides = {}, clock, random, logger, metrics }: CodeOptions): Overrides {
  return {
    ...overrides,
    network(container) {
      if (clock !== undefined) container.registerInstance(Tokens.Clock, clock)
      if (random !== undefined) container.registerInstance(Tokens.Random, random)
      if (logger !== undefined) container.registerInstance(Tokens.Logger, logger)
      if (metrics !== undefined) container.registerInstance(Tokens.Metrics, metrics)
      return overrides.network?.(container)
    },
  }
}

function withoutUndefined<T extends object>(options: { [K in keyof T]: T[K] | undefined }): Partial<T> {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as Partial<T>
}
