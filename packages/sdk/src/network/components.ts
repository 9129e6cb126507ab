// The components of a network in one process, and how each is made from the others.

import type { IdentityProvider } from '@heddle/api'
import { coreToken, type Token } from '@heddle/api/internal/ports/tokens'
import type { Clock, Environment } from '@heddle/api/utilities'
import type { Overrides } from '@heddle/core'
import { Tokens } from '@heddle/core'
import { Context } from '@heddle/core/internal/compose/context'
import type { NetworkPlugins } from '@heddle/core/internal/compose/plugins/network-plugins'
import { type Provider, useFactory, useStep } from '@heddle/core/internal/compose/provider'
import type { Scope } from '@heddle/core/internal/compose/scope'
import type { ChaincodeConfig, NetworkConfig } from '@heddle/core/internal/config/definition'
import type { ConsenterLookup } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import { logChanges } from '../admin/chaincode/deploy-chaincode.ts'
import { NetworkEnvironmentToken } from '../compose/network.ts'
import { OrderingSetups } from '../compose/plugins/ordering-setups.ts'
import { ProcessContext } from '../compose/process-context.ts'
import { consenterLookup } from '../directory/consenter-nodes.ts'
import type { NetworkDirectory } from '../directory/network-directory.ts'
import { localNodes } from '../nodes/local-nodes.ts'
import { NodeDisks } from '../nodes/node-disks.ts'
import type { PeerDeps } from '../nodes/peer-supervisor.ts'
import { LocalDirectory } from '../rpc/local-directory.ts'
import type { Wire } from '../rpc/wire.ts'
import { ChannelRegistry } from './channels/channel-registry.ts'
import { localConnection } from './connections/local-connection.ts'
import type { NetworkConnection } from './connections/network-connection.ts'
import { NetworkGateways } from './connections/network-gateways.ts'
import { transportConnection } from './connections/transport-connection.ts'
import { keepLocalSettings, recordedSettings } from './deployment/local-settings.ts'
import { NetworkChaincodes } from './deployment/network-chaincodes.ts'
import { NodeLauncher } from './hosting/node-launcher.ts'
import { NodeRegistry } from './hosting/node-registry.ts'
import { peerHost } from './hosting/peer-host.ts'
import { Topology } from './hosting/topology.ts'
import { OrganizationRegistry } from './identities/organization-registry.ts'
import { Generation } from './revert/generation.ts'
import { NetworkImages } from './revert/network-images.ts'

/** The components of a network in this process. Only the `Network` handle holds all of them; the others declare what they use. */
export interface NetworkComponents {
  readonly scope: Scope
  /** The configuration, completed by the orderers and chaincode settings that the data folder records. */
  readonly config: NetworkConfig
  readonly plugins: NetworkPlugins
  readonly environment: Environment
  readonly clock: Clock
  readonly setups: OrderingSetups
  readonly topology: Topology
  readonly disks: NodeDisks
  /** Undefined if the nodes have no addresses. */
  readonly wire: Wire | undefined
  readonly organizations: OrganizationRegistry
  readonly channels: ChannelRegistry
  readonly directory: NetworkDirectory
  readonly nodes: NodeRegistry
  readonly generation: Generation
  readonly gateways: NetworkGateways
  /** Returns the connection through which administrators change a channel. */
  readonly connect: (channel: string) => NetworkConnection
  readonly chaincodes: NetworkChaincodes
  readonly launcher: NodeLauncher
  readonly images: NetworkImages
}

/** What the caller of `openNetwork` has asked for, besides the configuration. */
interface Request {
  readonly overrides: Overrides
  /** The names of the nodes that this process runs; undefined for all. */
  readonly only: readonly string[] | undefined
}

const tokenOf = <K extends keyof NetworkComponents>(name: K): Token<NetworkComponents[K]> => coreToken(`network.${name}`)

// The tokens have the names of the properties in which the components expect them.
const { Plugins: plugins, PluginContext: context } = Context
const { Setups: setups, Resources: resources } = ProcessContext
const { Clock: clock, IdentityProvider: provider } = Tokens
const environment = NetworkEnvironmentToken
const scope = tokenOf('scope')
const config = tokenOf('config')
const topology = tokenOf('topology')
const disks = tokenOf('disks')
const organizations = tokenOf('organizations')
const channels = tokenOf('channels')
const directory = tokenOf('directory')
const nodes = tokenOf('nodes')
const generation = tokenOf('generation')
const gateways = tokenOf('gateways')
const connect = tokenOf('connect')
const chaincodes = tokenOf('chaincodes')
const launcher = tokenOf('launcher')
const images = tokenOf('images')
/** The configuration as it was given. */
const configured = coreToken<NetworkConfig>('network.configured')
const request = coreToken<Request>('network.request')
const consentersOf = coreToken<ConsenterLookup>('network.consentersOf')
const nodeDeps = coreToken<PeerDeps>('network.nodeDeps')

/** They are created in this order, after those that an override can replace. Nothing is written to the data folder before its lock. */
const PROVIDERS: readonly Provider[] = [
  // What this process runs
  useFactory(setups, { configured, plugins }, ({ configured, plugins }) => OrderingSetups.open(configured, plugins.ordering)),
  useFactory(disks, { configured }, ({ configured }) => new NodeDisks(configured.folder)),
  useFactory(topology, { setups, request }, ({ setups, request }) => new Topology(setups.withAllOrderers(), request.only)),
  useFactory(config, { configured, setups, disks, topology, environment }, async (deps) =>
    deps.setups.withAllOrderers({ chaincodes: await keptChaincodes(deps) }),
  ),
  // From here on, the nodes see the completed configuration too.
  useStep('configuration', { scope, config }, ({ scope, config }) => void scope.set(Context.Config, config)),
  useStep('data folder lock', { config, topology }, ({ config, topology }) => lockDataFolder(config, topology)),

  // Organizations and channels
  useFactory(organizations, { config, topology, provider, environment, request }, openOrganizations),
  useFactory(channels, { config, configured, topology, plugins, organizations, environment }, (deps) => {
    const { config, configured, topology, plugins, organizations, environment } = deps
    return new ChannelRegistry(
      config,
      configured,
      topology,
      plugins.ordering,
      organizations,
      environment.clock,
      environment.logger,
    )
  }),
  useFactory(directory, { channels }, ({ channels }) => channels.directory),
  useFactory(consentersOf, { directory }, ({ directory }) => consenterLookup(directory)),

  // What the nodes share
  useFactory(resources, { config, plugins, context, provider, organizations, directory, disks }, async (deps) => {
    const { config, plugins, context, provider, organizations, directory, disks } = deps
    const transports = await plugins.transport?.create(context)
    if (transports === undefined) return { disks, wire: undefined }
    const { Wire } = await import('../rpc/wire.ts')
    return { disks, wire: new Wire(transports, config, provider, organizations.store.organizations, directory) }
  }),
  useFactory(nodes, {}, () => new NodeRegistry()),
  useFactory(generation, {}, () => new Generation()),
  useFactory(Context.LocalNodes, { nodes, disks }, ({ nodes, disks }) =>
    localNodes(
      () => [...nodes.orderers.keys(), ...nodes.peers.keys()],
      () => disks.common(),
    ),
  ),

  // Clients and administrators
  useFactory(
    gateways,
    {
      config,
      topology,
      scope,
      request,
      environment,
      resources,
      nodes,
      channels,
      directory,
      organizations,
      generation,
      consentersOf,
    },
    ({ request, resources, ...deps }) =>
      new NetworkGateways({ ...deps, wire: resources.wire, override: request.overrides.gateway }),
  ),
  useFactory(
    connect,
    { topology, scope, environment, nodes, directory, organizations, gateways, generation },
    ({ topology, generation, ...deps }) =>
      (channel) =>
        generation.bind(
          topology.isClient ? transportConnection(deps, channel) : localConnection(deps, channel, topology.hasAllNodes),
        ),
  ),
  useFactory(
    chaincodes,
    { config, topology, environment, nodes, disks, channels, organizations, connect, generation },
    (deps) => new NetworkChaincodes(deps),
  ),

  // Starting, stopping and reverting nodes
  useFactory(
    nodeDeps,
    { scope, request, topology, environment, organizations, channels, directory, nodes, gateways, consentersOf },
    depsOfNodes,
  ),
  useFactory(
    launcher,
    { config, topology, setups, clock, nodeDeps, nodes, channels, organizations, chaincodes, generation },
    (deps) => new NodeLauncher(deps),
  ),
  useFactory(
    images,
    { disks, setups, nodes, channels, organizations, chaincodes, generation, gateways, clock },
    (deps) => new NetworkImages(deps),
  ),
]

/** Creates the components in a network scope that is open. It starts no node. */
export async function assemble(network: Scope, overrides: Overrides, only: Request['only']): Promise<NetworkComponents> {
  network.set(scope, network).set(configured, network.get(Context.Config)).set(request, { overrides, only })
  await network.add(PROVIDERS)
  const tokens = {
    scope,
    config,
    plugins,
    environment,
    clock,
    setups,
    topology,
    disks,
    organizations,
    channels,
    directory,
    nodes,
    generation,
    gateways,
    connect,
    chaincodes,
    launcher,
    images,
  }
  return { ...network.getNamed(tokens), wire: network.get(resources).wire }
}

/** Two processes would overwrite each other's identities. Returns the function that releases the lock. */
async function lockDataFolder({ folder }: NetworkConfig, { ownsFolder }: Topology): Promise<(() => Promise<void>) | undefined> {
  if (folder === undefined || !ownsFolder) return undefined
  const { fileDisk } = await import('@heddle/storage/internal/disk/file-disk')
  const lock = await fileDisk(folder).lock('')
  return () => lock.release()
}

async function openOrganizations(
  deps: Pick<NetworkComponents, 'config' | 'topology' | 'environment'> & { provider: IdentityProvider; request: Request },
): Promise<OrganizationRegistry> {
  const { config, topology, provider, environment, request } = deps
  // An override may replace the Signer of a node.
  const externalKeys = provider.signWith !== undefined || request.overrides.node !== undefined ? provider : undefined
  return new OrganizationRegistry(config, await topology.openIdentities({ ...environment, externalKeys }), provider, environment)
}

/** Returns what a node may know of the network around it. */
function depsOfNodes(
  deps: Pick<
    NetworkComponents,
    'scope' | 'topology' | 'environment' | 'organizations' | 'channels' | 'directory' | 'nodes' | 'gateways'
  > & { request: Request; consentersOf: ConsenterLookup },
): PeerDeps {
  const { scope, request, topology, environment, organizations, channels, directory, nodes, gateways, consentersOf } = deps
  return {
    scope,
    overrides: request.overrides,
    organizations: organizations.byName,
    channels: channels.records,
    directory,
    organizationOf: (mspId) => organizations.configs.find((each) => each.mspId === mspId),
    isLocal: (node) => topology.isLocal(node),
    tlsKeyOf: (node) => nodes.orderers.get(node)?.member.tlsKey,
    fabricOf: (channel) => channels.fabricOf(channel),
    listeners: new LocalDirectory(),
    localOrderers: (channel) => nodes.deliverers(channel),
    consentersOf,
    remoteNodes: (via) => gateways.remoteNodes(via),
    hostOf: (peer) => peerHost({ environment, organizations, gateways }, peer),
  }
}

/** Returns the configured chaincodes, with the local settings that they do not name as the peers of this process last had them. */
async function keptChaincodes(
  deps: Pick<NetworkComponents, 'disks' | 'topology' | 'environment'> & { configured: NetworkConfig },
): Promise<ChaincodeConfig[]> {
  const { configured: config, disks, topology, environment } = deps
  if (config.folder === undefined || config.chaincodes.length === 0) return [...config.chaincodes]
  const peers = config.organizations.flatMap(({ peers }) => peers).filter((peer) => topology.runs(peer))
  const recorded = await recordedSettings(disks, peers)
  return Promise.all(
    config.chaincodes.map(async (named) => {
      const { chaincode, changes } = await keepLocalSettings(named, recorded.get(named.name), config)
      logChanges(environment.logger, { chaincode: named.name }, changes)
      return chaincode
    }),
  )
}
