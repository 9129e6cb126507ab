import { ConfigError } from '@heddle/api/internal/config/errors'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Overrides } from '@heddle/core'
import { Context } from '@heddle/core/internal/compose/context'
import { Scope } from '@heddle/core/internal/compose/scope'
import { keepAlive } from '@heddle/core/internal/concurrency/keep-alive'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { NETWORK_PROVIDERS } from '../compose/network.ts'
import { ordererNames } from '../compose/plugins/ordering-setup.ts'
import { joinedChannelNames } from '../config/consortium.ts'
import { hasKey } from '../pki/identities.ts'
import { checkSignatureSize } from './channels/check-signature-size.ts'
import { assemble, type NetworkComponents } from './components.ts'
import { stopAll } from './hosting/start-nodes.ts'
import { publishIdentities } from './identities/publish-identities.ts'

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
  await checkSignatureSize(network.organizations, network.scope.get(Context.Plugins).ordering.capabilities)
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
    // The ledger of a single node may be behind the update that added the capability.
    if (topology.hasAllNodes) channels.checkNodeKeys(ledger)
    const err = channels.compareWithLedger(channel, ledger, isMigrating)
    if (err === undefined) continue
    if (topology.hasAllNodes) throw err
    logger.warn({ err, channel: channel.name }, 'the ledger governs, not the configuration')
  }
  // The configuration was edited and then reverted, or the process ended just after a migration.
  if (topology.hasAllNodes && !isMigrating && setups.all.length > 1) await launcher.retireOrderers(ledgers)
}
