import { keepAlive } from '@heddle/api/internal/concurrency/keep-alive'
import { ConfigError } from '@heddle/api/internal/config/errors'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { refuseOldFolder } from '@heddle/api/internal/files/old-folder'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Overrides } from '@heddle/core'
import { Tokens } from '@heddle/core'
import { Context } from '@heddle/core/internal/compose/context'
import { Scope } from '@heddle/core/internal/compose/scope'
import type { ChaincodeConfig, NetworkConfig } from '@heddle/core/internal/config/definition'
import { logChanges } from '../admin/chaincode/deploy-chaincode.ts'
import { NETWORK_PROVIDERS, NetworkEnvironmentToken } from '../compose/network.ts'
import { ordererNames } from '../compose/plugins/ordering-setup.ts'
import { OrderingSetups } from '../compose/plugins/ordering-setups.ts'
import { ProcessContext } from '../compose/process-context.ts'
import { joinedChannelNames } from '../config/consortium.ts'
import { consenterLookup } from '../directory/consenter-nodes.ts'
import { localNodes } from '../nodes/local-nodes.ts'
import { NodeDisks } from '../nodes/node-disks.ts'
import type { PeerDeps } from '../nodes/peer-supervisor.ts'
import { hasKey } from '../pki/identities.ts'
import { LocalDirectory } from '../rpc/local-directory.ts'
import { ChannelRegistry } from './channel-registry.ts'
import { localConnection } from './connections/local-connection.ts'
import type { NetworkConnection } from './connections/network-connection.ts'
import { transportConnection } from './connections/transport-connection.ts'
import { keepLocalSettings, recordedSettings } from './deployment/local-settings.ts'
import { NetworkChaincodes } from './deployment/network-chaincodes.ts'
import { Generation } from './generation.ts'
import { NetworkGateways } from './network-gateways.ts'
import { NodeLauncher } from './node-launcher.ts'
import { NodeRegistry } from './node-registry.ts'
import { OrganizationRegistry } from './organization-registry.ts'
import { peerHost } from './peer-host.ts'
import { publishIdentities } from './publish-identities.ts'
import { Snapshots } from './snapshots.ts'
import { stopAll } from './start-nodes.ts'
import { Topology } from './topology.ts'

/** The components of a network in this process. Only the `Network` handle holds all of them; the others declare what they use. */
export type NetworkComponents = Awaited<ReturnType<typeof assemble>>

/**
 * Opens the network scope, reads or creates identities and genesis blocks, and then runs `start`. If any step fails, everything that
 * was opened is stopped.
 *
 * @param only the names of the nodes that this process runs; undefined for all
 */
export async function openNetwork<T>(
  config: NetworkConfig,
  overrides: Overrides,
  only: readonly string[] | undefined,
  start: (network: NetworkComponents) => Promise<T>,
): Promise<T> {
  const scope = new Scope('network', config.name).set(Context.Config, config)
  try {
    await scope.open(NETWORK_PROVIDERS, overrides.network)
    const network = await assemble(scope, overrides, only)
    const started = prepare(network).then(() => start(network))
    return await keepAlive(network.clock, started)
  } catch (error) {
    scope.close()
    await scope.stop().catch(() => {})
    throw error
  }
}

async function assemble(scope: Scope, overrides: Overrides, selected: readonly string[] | undefined) {
  const configured = scope.get(Context.Config)
  const plugins = scope.get(Context.Plugins)
  const setups = await OrderingSetups.open(configured, plugins.ordering)
  const disks = new NodeDisks(configured.folder)
  const topology = new Topology(setups.withAllOrderers(), selected)
  await refuseOldNodes(setups.withAllOrderers(), topology)
  const config = setups.withAllOrderers({ chaincodes: await keptChaincodes(scope, disks, topology) })
  scope.set(ProcessContext.Setups, setups).set(Context.Config, config)
  const provider = scope.get(Tokens.IdentityProvider)
  const environment = scope.get(NetworkEnvironmentToken)
  const { clock } = environment
  if (config.folder !== undefined && topology.ownsFolder) {
    // Two processes would overwrite each other's identities.
    const { fileDisk } = await import('@heddle/storage/internal/disk/file-disk')
    const lock = await fileDisk(config.folder).lock('')
    scope.own('data folder lock', () => lock.release())
  }
  // An override may replace the Signer of a node.
  const externalKeys = provider.signWith !== undefined || overrides.node !== undefined ? provider : undefined
  const store = await topology.openIdentities({ ...environment, externalKeys })
  const organizations = new OrganizationRegistry(config, store, provider, environment)
  const channels = new ChannelRegistry(config, configured, topology, plugins.ordering, organizations, clock, environment.logger)
  const { directory } = channels
  const transports = await plugins.transport?.create(scope.get(Context.PluginContext))
  const wire =
    transports && new (await import('../rpc/wire.ts')).Wire(transports, config, provider, store.organizations, directory)
  const nodes = new NodeRegistry()
  const generation = new Generation()
  const local = localNodes(
    () => [...nodes.orderers.keys(), ...nodes.peers.keys()],
    () => disks.common(),
  )
  scope.set(ProcessContext.Resources, { disks, wire }).set(Context.LocalNodes, local)

  const shared = { config, setups, topology, scope, environment, clock, organizations, channels, directory, nodes, generation }
  const consentersOf = consenterLookup(directory)
  const gateways = new NetworkGateways({ ...shared, wire, consentersOf, override: overrides.gateway })
  const connect = (channel: string): NetworkConnection =>
    topology.isClient
      ? transportConnection({ ...shared, gateways }, channel)
      : localConnection({ ...shared, gateways }, channel, topology.hasAllNodes)
  const chaincodes = new NetworkChaincodes({ ...shared, disks, connect })
  const nodeDeps: PeerDeps = {
    scope,
    overrides,
    organizations: organizations.byName,
    channels: channels.records,
    directory,
    isLocal: (node) => topology.isLocal(node),
    tlsKeyOf: (node) => nodes.orderers.get(node)?.member.tlsKey,
    fabricOf: (channel) => channels.fabricOf(channel),
    listeners: new LocalDirectory(),
    localOrderers: (channel) => nodes.deliverers(channel),
    consentersOf,
    remoteNodes: (via) => gateways.remoteNodes(via),
    hostOf: (peer) => peerHost({ ...shared, gateways }, peer),
  }
  const launcher = new NodeLauncher({ ...shared, nodeDeps, chaincodes })
  const snapshots = new Snapshots({ ...shared, disks, chaincodes, gateways })
  return { ...shared, wire, plugins, disks, gateways, connect, chaincodes, launcher, snapshots }
}

/** Each node checks its folder when it starts, but by then the network has written to the data folder. */
async function refuseOldNodes(config: NetworkConfig, topology: Topology): Promise<void> {
  if (config.folder === undefined) return
  const { fileDisk } = await import('@heddle/storage/internal/disk/file-disk')
  for (const node of [...ordererNames(config), ...config.organizations.flatMap(({ peers }) => peers)])
    if (topology.runs(node)) await refuseOldFolder(fileDisk(new DataFolder(config.folder).node(node)))
}

/** Returns the configured chaincodes, with the local settings that they do not name as the peers of this process last had them. */
async function keptChaincodes(scope: Scope, disks: NodeDisks, topology: Topology): Promise<ChaincodeConfig[]> {
  const config = scope.get(Context.Config)
  if (config.folder === undefined || config.chaincodes.length === 0) return [...config.chaincodes]
  const peers = config.organizations.flatMap(({ peers }) => peers).filter((peer) => topology.runs(peer))
  const recorded = await recordedSettings(disks, peers)
  return Promise.all(
    config.chaincodes.map(async (named) => {
      const { chaincode, changes } = await keepLocalSettings(named, recorded.get(named.name), config)
      logChanges(scope.get(NetworkEnvironmentToken).logger, { chaincode: named.name }, changes)
      return chaincode
    }),
  )
}

/** Stores identities and genesis blocks, and with a data folder also what the processes of single nodes need. */
async function prepare(network: NetworkComponents): Promise<void> {
  const { config, setups, topology, organizations, channels, environment } = network
  // Identities first: a genesis block is worthless if the keys of its authorities are lost.
  if (topology.ownsFolder) await organizations.store.save()
  await channels.open()
  if (topology.hasAllNodes) await setups.save()
  else if (ordererNames(config).some((name) => topology.runs(name)))
    await setups.saveOptions().catch((err: unknown) => environment.logger.warn({ err }, 'failed to record the ordering options'))
  await publishIdentities(network)
}

/**
 * Starts the orderers, then the peers, and deploys the configured chaincodes.
 *
 * @param onStep called with each step, as in `starting its peers`
 */
export async function startNodes(
  network: NetworkComponents,
  allowMigration: boolean,
  onStep: (step: string) => void,
): Promise<void> {
  const { config, topology, scope, clock, nodes, launcher, gateways, chaincodes } = network
  const missed = topology.isConsortium && joinedChannelNames(config.folder).find((name) => !network.channels.records.has(name))
  if (missed)
    throw new ConfigError('CONFIG_INVALID', `channel ${missed} was joined after the configuration was loaded; load it again`)
  checkKeys(network)
  // A faulty gateway override should fail the start, not the first client.
  for (const { mspId } of config.organizations) gateways.ofOrganization(mspId)
  scope.own('orderers', () => stopAll(nodes.orderers.values()))
  onStep('starting its orderers')
  await launcher.startOrderers()
  onStep('starting its peers')
  scope.own('peers', () => stopAll(nodes.peers.values()))
  for (const organization of config.organizations) await launcher.startPeers(organization)
  if (config.folder !== undefined) await checkLedgers(network, allowMigration || config.previousOrdering !== undefined)
  onStep('installing its chaincodes')
  for (const chaincode of config.chaincodes) await chaincodes.install(chaincode)
  await chaincodes.recordSettings()
  // With several processes, `Network.deploy` commits the definitions once all nodes run.
  if (!topology.hasAllNodes) return
  onStep('waiting for its peers to catch up')
  // A peer that was behind at the last stop would answer from stale state, and its organization would approve a definition twice.
  await Promise.all(config.channels.map(({ name }) => nodes.waitForCatchUp(name, clock)))
  onStep('deploying its chaincodes')
  // A deployment on a halted channel would fail, and with it the start of the other channels.
  const isWorking = (channel: string): boolean => nodes.haltedPeers(channel).length === 0
  await Promise.all(
    config.chaincodes.flatMap((chaincode) =>
      chaincode.channels.filter(isWorking).map((channel) => chaincodes.define(channel, chaincode)),
    ),
  )
}

/** Fails before any node starts if the process should run a node of an organization that it has only public files of. */
function checkKeys({ config, topology, organizations }: NetworkComponents): void {
  if (!topology.ownsFolder) return
  for (const { name, nodes } of [
    ...config.orderers,
    ...config.organizations.map(({ name, peers }) => ({ name, nodes: peers })),
  ]) {
    const identities = organizations.get(name)
    const node = nodes.find((each) => {
      const member = identities.find(each)
      return member === undefined || !hasKey(member)
    })
    if (node === undefined || identities.hasCaKey) continue
    const message = `the key of ${node} is not in the folder of ${name} on this machine; restore that folder, or run only the local nodes with \`heddle node start\``
    throw new NetworkError('NETWORK_NOT_HERE', message, { node, organization: name })
  }
}

/**
 * The configuration creates a channel, and from then on the ledger governs. A process of single nodes only logs a difference: a node
 * that is new, or was down during a config update, must start in order to learn of the update.
 *
 * @throws ConfigError CONFIG_DIFFERS_FROM_LEDGER
 */
async function checkLedgers(network: NetworkComponents, allowMigration: boolean): Promise<void> {
  const { config, topology, setups, nodes, channels, launcher } = network
  const { logger } = network.environment
  const ledgers = [...channels.records.keys()].flatMap((name) => nodes.latestConfig(name) ?? [])
  // An interrupted migration must be able to resume under either configuration.
  const isMigrating = allowMigration || (setups.all.length > 1 && ledgers.some(({ ordering }) => ordering.maintenance))
  for (const channel of config.channels) {
    const ledger = nodes.latestConfig(channel.name)
    if (ledger === undefined) continue
    if (ledger.ordering.maintenance)
      logger.warn(
        { channel: channel.name },
        'channel is in maintenance mode and rejects transactions; finish an interrupted migration with `heddle channel migrate`, or add --abort',
      )
    for (const [mspId, reason] of ledger.membership.closedMsps ?? [])
      logger.error({ channel: channel.name, mspId, reason }, 'an organization has no members in a channel')
    const err = channels.compareWithLedger(channel, ledger, isMigrating)
    if (err === undefined) continue
    if (topology.hasAllNodes) throw err
    logger.warn({ err, channel: channel.name }, 'the ledger governs, not the configuration')
  }
  // The configuration was edited and then reverted, or the process ended just after a migration.
  if (topology.hasAllNodes && !isMigrating && setups.all.length > 1) await launcher.retireOrderers(ledgers)
}
