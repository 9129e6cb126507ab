import { ConfigError } from '@heddle/api/internal/config/errors'
import type { Block } from '@heddle/api/ledger'
import { Config } from '@heddle/api/model'
import type { Clock, Logger } from '@heddle/api/utilities'
import { KeyedMutex, Mutex } from '@heddle/api/utilities'
import { pluginCapabilities } from '@heddle/core/internal/channel/config/capabilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { genesisBlock, genesisConfig } from '@heddle/core/internal/channel/genesis/genesis-block'
import type { LoadedPlugin } from '@heddle/core/internal/compose/plugins/network-plugins'
import type { ChannelMembers, NetworkConfig } from '@heddle/core/internal/config/definition'
import type { FabricChannelConfig } from '@heddle/core/internal/config/fabric-channel'
import { estimateUpdateBytes } from '../../channel-config/check-lock-out.ts'
import { compareConfig } from '../../channel-config/compare-config.ts'
import { checkCanOrder } from '../../compose/plugins/check-consenter.ts'
import { ordererNames } from '../../compose/plugins/ordering-setup.ts'
import { nodesOnChannel } from '../../config/channel-nodes.ts'
import { fabricSettings } from '../../config/shared-channel.ts'
import type { ChannelRecord } from '../../directory/channel-record.ts'
import type { NetworkDirectory } from '../../directory/network-directory.ts'
import type { OrganizationIdentities } from '../../pki/identities.ts'
import { openDirectory } from '../hosting/open-directory.ts'
import type { Topology } from '../hosting/topology.ts'
import { administratorOf, checkNodeKeys } from '../identities/check-node-keys.ts'
import type { OrganizationRegistry } from '../identities/organization-registry.ts'
import { channelDefinition } from './channel-definition.ts'

const CONSENSUS_TYPE = '/Channel/Orderer/ConsensusType'

/** The channels of a network: their genesis blocks, member organizations and nodes. */
export class ChannelRegistry {
  readonly records = new Map<string, ChannelRecord>()
  readonly directory: NetworkDirectory
  /** The configured channels, with the organizations that were added since. */
  readonly members: ChannelMembers[]
  /** By channel: each config update is computed from the result of the previous one. */
  readonly updateMutex = new KeyedMutex()
  /** Channels migrate one at a time, because they share the orderers. */
  readonly migrationMutex = new Mutex()

  constructor(
    private readonly config: NetworkConfig,
    /** The configuration as it was given, without the orderers that a pending migration retires. */
    private readonly configured: NetworkConfig,
    private readonly topology: Topology,
    private readonly ordering: LoadedPlugin<'ordering'>,
    private readonly organizations: OrganizationRegistry,
    private readonly clock: Clock,
    logger: Logger,
  ) {
    this.members = [...config.channels]
    this.directory = openDirectory(config, topology, organizations.byName, this.records, logger)
  }

  /** Reads the genesis block of each configured channel, or creates it. */
  async open(): Promise<void> {
    const { config } = this
    // The configuration no longer says which channels these orderers serve.
    const retiring = ordererNames(config).filter((name) => !ordererNames(this.configured).includes(name))
    for (const channel of config.channels) {
      const { name, organizations } = channel
      if (this.topology.isConsortium) {
        this.records.set(name, await this.readJoined(channel))
        continue
      }
      const chosen = nodesOnChannel(config, name)
      const genesis = await this.organizations.store.genesis(name, async () => {
        const block = await this.createGenesis(channel)
        if (config.folder !== undefined)
          await (await import('../../features/recovery/found-on.ts')).foundOn(config.folder, ordererNames(chosen), name)
        return block
      })
      const peers = chosen.organizations.filter((each) => organizations.includes(each.name)).flatMap((each) => each.peers)
      this.records.set(name, {
        name,
        genesis,
        peers: new Set(peers),
        orderers: new Set([...ordererNames(chosen), ...retiring]),
      })
      if (this.topology.isDistributed) this.directory.follow(channelConfigFromBlock(genesis, this.organizations.provider))
    }
  }

  /** See `fabricSettings`. */
  fabricOf(channel: string): FabricChannelConfig | undefined {
    return fabricSettings(this.config, channel, this.records.get(channel)?.genesis)
  }

  /** Records that an organization and its peers are on a channel. */
  addMember(channel: string, organization: string, peers: readonly string[]): void {
    for (const peer of peers) this.records.get(channel)!.peers.add(peer)
    const index = this.members.findIndex(({ name }) => name === channel)
    const members = this.members[index]!
    if (!members.organizations.includes(organization))
      this.members[index] = { ...members, organizations: [...members.organizations, organization] }
  }

  /**
   * Returns CONFIG_DIFFERS_FROM_LEDGER if the network's configuration contradicts a channel's current config.
   *
   * @param isMigrating ignores the differences that a migration removes
   */
  compareWithLedger(channel: ChannelMembers, ledger: ChannelConfig, isMigrating: boolean): ConfigError | undefined {
    // The configuration of a consortium member says nothing about its channels.
    if (this.topology.isConsortium) return undefined
    const definition = channelDefinition(
      this.configured,
      channel,
      channel.explicitBatch,
      this.ordering,
      this.organizations.byName,
    )
    const groups = [...definition.ordering.organizations, ...ledger.organizations.orderer].map(({ name }) => name)
    const ignored = isMigrating ? [CONSENSUS_TYPE, ...groups.map((name) => `/Channel/Orderer/${name}`)] : []
    const differences = compareConfig(definition, ledger).filter(({ path }) => !ignored.includes(path))
    return differences.length === 0 ? undefined : differsFromLedger(channel.name, differences)
  }

  /**
   * Checks that a channel's current config allows the keys of some nodes. Default: all nodes on the channel.
   *
   * @throws ConfigError CONFIG_CONTRADICTION
   */
  checkNodeKeys({ channel, capabilities }: ChannelConfig, nodes?: readonly string[]): void {
    const { peers, orderers } = this.records.get(channel)!
    checkNodeKeys(
      channel,
      capabilities.channel,
      'existing',
      membersNamed(this.organizations.byName, nodes ?? [...peers, ...orderers]),
    )
  }

  private async createGenesis(channel: ChannelMembers): Promise<Block> {
    const { configured: config, ordering, organizations, clock } = this
    const genesis = createGenesis(config, channel, ordering, organizations.byName, await organizations.tlsRoots(config), clock)
    // A stored genesis block stays, even after the plugin has been corrected.
    const orderers = ordererNames(nodesOnChannel(config, channel.name))
    await checkCanOrder(ordering, channelConfigFromBlock(genesis, organizations.provider), orderers)
    return genesis
  }

  /** Reads the blocks of a channel that the organization of a consortium has joined. */
  private async readJoined({ name }: ChannelMembers): Promise<ChannelRecord> {
    const { config, organizations } = this
    const [{ readJoinBlock }, { readPublicGenesis }] = await Promise.all([
      import('../../pki/stored-genesis.ts'),
      import('../../pki/prepared-folder.ts'),
    ])
    const genesis = await readPublicGenesis(config.folder!, name)
    const joinBlock = await readJoinBlock(config.folder!, name)
    const joined = channelConfigFromBlock(joinBlock ?? genesis, organizations.provider)
    if (joinBlock !== undefined) this.directory.follow(channelConfigFromBlock(genesis, organizations.provider))
    this.directory.follow(joined)
    const { peers, orderers } = nodesIn(config, joined)
    return { name, genesis, peers: new Set(peers), orderers: new Set(orderers) }
  }
}

/**
 * Creates the genesis block of a configured channel. The parameters are those of `channelDefinition`.
 *
 * @throws ConfigError
 */
export function createGenesis(
  config: NetworkConfig,
  channel: ChannelMembers,
  ordering: LoadedPlugin<'ordering'>,
  organizations: ReadonlyMap<string, OrganizationIdentities>,
  tlsRoots: ReadonlyMap<string, string>,
  clock: Clock,
): Block {
  const definition = channelDefinition(config, channel, channel.batch, ordering, organizations, tlsRoots)
  const chosen = nodesOnChannel(config, channel.name)
  const peers = chosen.organizations.flatMap(({ name, peers }) => (channel.organizations.includes(name) ? peers : []))
  // A BFT channel gets the capability in any case.
  if (definition.ordering.consenters === undefined)
    checkNodeKeys(channel.name, new Set(channel.capabilities), 'new', [
      ...membersNamed(organizations, [...peers, ...ordererNames(chosen)]),
      ...channel.organizations.flatMap((name) => administratorOf(organizations.get(name))),
    ])
  const [capability] = pluginCapabilities(new Set(channel.capabilities))
  if (capability !== undefined && fabricSettings(config, channel.name, undefined) !== undefined) {
    const path = `channels.${channel.name}.capabilities`
    const message = `has ${capability}, which Fabric's nodes do not know, but the channel is shared with Fabric`
    throw new ConfigError('CONFIG_CONTRADICTION', `${path} ${message}`, { problems: [{ path, message }] })
  }
  const { absoluteMaxBytes } = channel.batch
  const needed = estimateUpdateBytes({ configBytes: Config.encode(genesisConfig(definition)) })
  if (absoluteMaxBytes < needed) {
    const path = `channels.${channel.name}.batch.absoluteMaxBytes`
    const message = `is ${absoluteMaxBytes}: the channel could never be changed, since an update of its configuration may take ${needed} bytes`
    throw new ConfigError('CONFIG_CONTRADICTION', `${path} ${message}`, { problems: [{ path, message }] })
  }
  return genesisBlock(definition, { timestamp: clock.now() })
}

/**
 * Returns the nodes of a consortium member that serve a channel: its peers if it is an application organization there, and those of its
 * orderers that the channel lists. Without a list, as in a block from Fabric, all orderers of an orderer organization serve it.
 */
export function nodesIn(
  network: NetworkConfig,
  { channel, organizations: { application, orderer } }: ChannelConfig,
): { readonly peers: readonly string[]; readonly orderers: readonly string[] } {
  const config = nodesOnChannel(network, channel)
  const serves = (mspId: string, node: string): boolean =>
    orderer.some(({ nodes, ...each }) => each.mspId === mspId && (nodes.length === 0 || nodes.some(({ name }) => name === node)))
  return {
    peers: config.organizations.flatMap(({ mspId, peers }) => (application.some((each) => each.mspId === mspId) ? peers : [])),
    orderers: config.orderers.flatMap(({ mspId, nodes }) => nodes.filter((node) => serves(mspId, node))),
  }
}

function membersNamed(organizations: ReadonlyMap<string, OrganizationIdentities>, names: readonly string[]) {
  return [...organizations.values()].flatMap((identities) => names.flatMap((name) => identities.find(name) ?? []))
}

function differsFromLedger(channel: string, differences: ReturnType<typeof compareConfig>): ConfigError {
  const lines = differences.map(
    ({ path, configured, ledger }) => `${path} is ${configured} in the configuration, but ${ledger} on the ledger`,
  )
  if (differences.some(({ path }) => path === CONSENSUS_TYPE))
    lines.push('to move the channel to the configured consensus, run `heddle channel migrate`')
  // The ledger has an orderer organization that the configuration lacks.
  else if (differences.some(({ path, ledger }) => path === `/Channel/Orderer/${ledger}`))
    lines.push('if a migration was interrupted, run `heddle channel migrate` to finish it')
  else lines.push('undo the edit and update the running channel instead, or start a new ledger in an empty data folder')
  return new ConfigError(
    'CONFIG_DIFFERS_FROM_LEDGER',
    `channel ${channel} already exists with other settings: ${lines.join('; ')}`,
    { channel, differences },
  )
}
