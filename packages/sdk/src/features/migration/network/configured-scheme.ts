import { isDeepStrictEqual } from 'node:util'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { ConsensusDefinition } from '@heddle/core/internal/channel/genesis/definition'
import { checkOrderers } from '../../../compose/plugins/load-plugins.ts'
import type { OrderingSetup } from '../../../compose/plugins/ordering-setup.ts'
import { ordererNames } from '../../../compose/plugins/ordering-setup.ts'
import { nodesOnChannel } from '../../../config/channel-nodes.ts'
import { resolveOrdering } from '../../../config/resolve-config.ts'
import { consensusDefinition } from '../../../network/channels/channel-definition.ts'
import { publishIdentities } from '../../../network/identities/publish-identities.ts'
import { migrationRefused } from '../steps/connection.ts'
import type { MigrateOptions } from '../steps/types.ts'
import { ChannelOrderers } from './channel-orderers.ts'
import type { MigrationDeps, MigrationScheme } from './scheme.ts'

/** Migrates a channel of a network whose configuration has all orderers. The target may have other orderers and organizations. */
export class ConfiguredScheme implements MigrationScheme {
  readonly hasOnlyOwnOrderers = false

  constructor(
    private readonly deps: MigrationDeps,
    private readonly channel: string,
    private readonly options: MigrateOptions,
  ) {}

  orderersOf({ orderers }: OrderingSetup, channel: string): readonly string[] {
    return ordererNames(nodesOnChannel({ ...this.deps.config, orderers }, channel))
  }

  allOrderers(): readonly string[] {
    return ordererNames(this.deps.setups)
  }

  /** Orderers have one setup per consensus type, so all channels of a type share it. */
  async target({ ordering, orderers, configuration }: MigrateOptions): Promise<OrderingSetup> {
    const { setups, organizations, topology } = this.deps
    if (ordering === undefined && orderers === undefined && configuration === undefined) return setups.preferred
    const isChoice = ordering !== undefined && orderers !== undefined
    if (configuration === undefined ? !isChoice : (ordering ?? orderers) !== undefined)
      throw new NetworkError('NETWORK_BAD_ARGUMENT', "migrate needs both 'ordering' and 'orderers', or neither")
    const choice = configuration ?? resolveOrdering({ ordering: ordering!, orderers: orderers! }, organizations.configs)
    const target = await setups.resolve(choice, configuration)
    const names = ordererNames(target)
    const known = setups.get(target.consensusType)
    if (known !== undefined && (await this.ledgers()).some((each) => each.ordering.consensusType === known.consensusType)) {
      if (ordererNames(known).join() !== names.join())
        throw this.refused(
          `${known.name} already runs on ${ordererNames(known).join(', ')}; change its orderers with config updates`,
        )
      if (isDeepStrictEqual(known.reference.options ?? {}, target.reference.options ?? {})) return known
      throw this.refused(`${known.name} already runs with other options, which a migration does not change; pass the same ones`)
    }
    if (!topology.hasAllNodes || (topology.isDistributed && target.nodes.length < names.length))
      throw this.refused('its nodes have addresses, so the target must be in the configuration with which they start')
    if (!topology.isDistributed && target.nodes.length > 0)
      throw this.refused("its nodes have no addresses, which a migration does not change; remove 'nodes' from the target")
    for (const organization of target.orderers) await organizations.store.addOrderers(organization)
    await organizations.store.save()
    return target
  }

  async consensusOf(to: OrderingSetup): Promise<ConsensusDefinition> {
    const { setups, organizations, config } = this.deps
    await this.checkNotRevoked(to)
    const addresses = { nodes: [...config.nodes, ...to.nodes], services: [...config.services, ...to.services] }
    const chosen = nodesOnChannel({ ...config, ...addresses, orderers: to.orderers }, this.channel)
    const plugin = await setups.load(to)
    checkOrderers(chosen, plugin, `channel ${this.channel}`)
    const target = { ...chosen, ordering: { use: plugin.plugin, options: to.reference.options! } }
    return consensusDefinition(target, plugin, organizations.byName, await organizations.ordererTlsRoots(to.orderers))
  }

  leaving(staying: OrderingSetup, target: OrderingSetup): readonly string[] {
    const { setups, config } = this.deps
    const kept = nodesOnChannel({ ...config, orderers: staying.orderers }, this.channel).orderers.map(({ group }) => group)
    const known = new Set([...setups.orderers, ...target.orderers].map(({ group }) => group))
    return [...known].filter((group) => !kept.includes(group))
  }

  async start(to: OrderingSetup): Promise<boolean> {
    const { setups, channels, launcher } = this.deps
    if (setups.get(to.consensusType) === to) return false
    setups.add(to)
    try {
      // Before the handover, or a restart could find a ledger whose plugin is unknown.
      await setups.save()
      await publishIdentities(this.deps)
      for (const [channel, record] of channels.records) for (const name of this.orderersOf(to, channel)) record.orderers.add(name)
      await launcher.startOrderers()
      return true
    } catch (error) {
      await this.retire().catch(() => {})
      throw error
    }
  }

  /** A channel that is in maintenance mode may still need its target. */
  async retire(): Promise<readonly string[]> {
    const { setups, launcher } = this.deps
    if (setups.all.length === 1) return []
    const ledgers = await this.ledgers()
    return ledgers.some(({ ordering }) => ordering.maintenance) ? [] : launcher.retireOrderers(ledgers)
  }

  /** An orderer that was retired and revoked keeps its name and certificate in the data folder, even if the channel has no CRL yet. */
  private async checkNotRevoked({ orderers }: OrderingSetup): Promise<void> {
    for (const { name, nodes } of orderers) {
      const identities = this.deps.organizations.get(name)
      if (!identities.hasCaKey) continue
      await identities.importFromService()
      const revoked = nodes.filter((node) => identities.authority.revokedAt(identities.member(node).certificate) !== undefined)
      if (revoked.length === 0) continue
      throw this.refused(
        `the CA of ${name} has revoked ${revoked.join(', ')}; list orderers with new names, as in orderers: { organization: ${name}, nodes: [NAME, ...] }`,
      )
    }
  }

  private ledgers(): Promise<readonly ChannelConfig[]> {
    const latest = async (name: string): Promise<ChannelConfig> => {
      const { config } = await new ChannelOrderers(this.deps, name, this).latest()
      // Orderers that have lost their disks may not have fetched the handover yet.
      const local = this.deps.nodes.latestConfig(name)
      return local !== undefined && local.sequence > config.sequence ? local : config
    }
    return Promise.all([...this.deps.channels.records.keys()].map(latest))
  }

  private refused(reason: string): NetworkError {
    return migrationRefused(this.channel, this.options, reason)
  }
}
