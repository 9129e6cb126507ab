import { PluginError } from '@heddle/api/internal/ports/network-errors'
import type { LoadedPlugin } from '@heddle/core/internal/compose/plugins/network-plugins'
import { CONSORTIUM_ORDERING } from '@heddle/core/internal/config/defaults'
import type { NetworkConfig, OrdererOrganizationConfig, OrderingChoice } from '@heddle/core/internal/config/definition'
import { loadPlugin } from './builtin-plugins.ts'
import { checkOrderers } from './load-plugins.ts'
import { type OrderingSetup, ordererNames } from './ordering-setup.ts'

type Addresses = Pick<NetworkConfig, 'nodes' | 'services'>

/**
 * The ordering plugins that the channels of a network may use, by consensus type. Outside a migration there is only the configured one.
 * During a migration there are also the plugins that channels have not left yet, or the one that they are moving to.
 */
export class OrderingSetups {
  /** The setup for new channels, and the default target of a migration. */
  preferred: OrderingSetup
  private readonly byType = new Map<string, OrderingSetup>()
  private readonly plugins = new WeakMap<OrderingSetup, LoadedPlugin<'ordering'>>()
  private cachedAddresses: Addresses | undefined

  private constructor(
    private readonly configured: NetworkConfig,
    plugin: LoadedPlugin<'ordering'>,
  ) {
    this.preferred = this.describe(configured, plugin)
  }

  /**
   * Combines the configured plugin with the earlier ones that the data folder records or `previousOrdering` names.
   *
   * @throws PluginError, NetworkError NETWORK_DATA_CORRUPT
   */
  static async open(config: NetworkConfig, plugin: LoadedPlugin<'ordering'>): Promise<OrderingSetups> {
    const setups = new OrderingSetups(config, plugin)
    const recorded = config.folder === undefined ? [] : await (await import('./ordering-record.ts')).readSetups(config.folder)
    if (config.consortium) {
      // The channels, not the plugins, determine which of the organization's orderers take part.
      const { orderers, nodes, services } = setups.preferred
      const standard = CONSORTIUM_ORDERING.map((each) => ({ ...each, reference: { use: each.name, options: {} } }))
      const earlier = recorded.filter(({ reference }) => reference.options !== undefined)
      for (const setup of [...standard, ...earlier]) setups.add({ ...setup, orderers, nodes, services })
    } else for (const setup of recorded) setups.add(setup)
    if (config.previousOrdering !== undefined) setups.add(await setups.resolve(config.previousOrdering))
    setups.add(setups.preferred)
    return setups
  }

  get all(): readonly OrderingSetup[] {
    return [...this.byType.values()]
  }

  /** The orderers of all setups. */
  get orderers(): readonly OrdererOrganizationConfig[] {
    const byName = new Map<string, OrdererOrganizationConfig>()
    for (const organization of [this.preferred, ...this.all].flatMap(({ orderers }) => orderers)) {
      const known = byName.get(organization.name) ?? organization
      byName.set(known.name, { ...known, nodes: [...new Set([...known.nodes, ...organization.nodes])] })
    }
    return [...byName.values()]
  }

  /**
   * Returns the configuration with the orderers of all setups, because those that it retires must run until the handover. It follows a
   * migration of the running network, which adds and retires orderers.
   */
  withAllOrderers(changes: Partial<NetworkConfig> = {}): NetworkConfig {
    const setups = this
    return Object.freeze({
      ...this.configured,
      ...changes,
      get orderers() {
        return setups.orderers
      },
      get nodes() {
        return setups.addresses.nodes
      },
      get services() {
        return setups.addresses.services
      },
    })
  }

  /** The configured addresses, and those of the orderers that only other setups have. Gateways ask for them on every call. */
  private get addresses(): Addresses {
    this.cachedAddresses ??= this.mergeAddresses()
    return this.cachedAddresses
  }

  private mergeAddresses(): Addresses {
    const { configured, all } = this
    const merge = <T extends { readonly name: string }>(own: readonly T[], recorded: readonly T[]): readonly T[] => {
      const merged = [...own, ...recorded.filter(({ name }) => !ordererNames(configured).includes(name))]
      return merged.filter(({ name }, index) => merged.findIndex((each) => each.name === name) === index)
    }
    const [nodes, services] = [all.flatMap((each) => each.nodes), all.flatMap((each) => each.services)]
    return {
      nodes: configured.nodes.length === 0 ? [] : merge(configured.nodes, nodes),
      services: merge(configured.services, services),
    }
  }

  get(consensusType: string): OrderingSetup | undefined {
    return this.byType.get(consensusType)
  }

  /** Returns whether an orderer is meant to run the plugin of a consensus type. */
  includes(consensusType: string, orderer: string): boolean {
    return this.byType.get(consensusType)?.orderers.some(({ nodes }) => nodes.includes(orderer)) === true
  }

  add(setup: OrderingSetup): void {
    this.byType.set(setup.consensusType, setup)
    this.cachedAddresses = undefined
  }

  /** Forgets the setups that no channel uses. If the preferred one is among them, one that is in use takes its place. */
  retain(used: ReadonlySet<string>): void {
    const remaining = this.all.filter(({ consensusType }) => used.has(consensusType))
    if (remaining.length === 0) return
    this.byType.clear()
    for (const setup of remaining) this.add(setup)
    this.preferred = this.get(this.preferred.consensusType) ?? remaining.at(-1)!
  }

  /**
   * Loads a plugin and checks that it can run on the given orderers. It does not add the setup.
   *
   * @throws PluginError
   */
  async resolve(choice: OrderingChoice, addresses?: Addresses): Promise<OrderingSetup> {
    const plugin = await loadPlugin('ordering', choice.ordering, this.configured.base)
    if (!this.configured.consortium) checkOrderers(choice, plugin)
    return this.describe(choice, plugin, addresses)
  }

  /**
   * Returns the plugin of a setup. A recorded one is loaded only where it is needed.
   *
   * @throws PluginError
   */
  async load(setup: OrderingSetup): Promise<LoadedPlugin<'ordering'>> {
    const loaded = this.plugins.get(setup)
    if (loaded !== undefined) return loaded
    const { use, options } = setup.reference
    if (options !== undefined) return loadPlugin('ordering', { use, options }, this.configured.base)
    const message = `the data folder does not record the options of ${setup.name}; give them under 'previousOrdering'`
    throw new PluginError('PLUGIN_BAD_OPTIONS', message, { plugin: setup.name })
  }

  /** Records the setups in the data folder, so that they are found after the configuration has been edited. */
  async save(): Promise<void> {
    const { folder } = this.configured
    if (folder !== undefined) await (await import('./ordering-record.ts')).writeSetups(folder, this.all)
  }

  /** Records only the options, for a process that runs some of the nodes and may not write to `public/`. */
  async saveOptions(): Promise<void> {
    const { folder } = this.configured
    if (folder !== undefined) await (await import('./ordering-record.ts')).writeOptions(folder, this.all)
  }

  private describe(
    { ordering, orderers }: OrderingChoice,
    plugin: LoadedPlugin<'ordering'>,
    addresses: Addresses = this.configured,
  ): OrderingSetup {
    const { name, capabilities } = plugin
    const isOrderer = (node: { readonly name: string }): boolean => ordererNames({ orderers }).includes(node.name)
    const setup = {
      consensusType: capabilities.consensusType ?? name,
      name,
      faultModel: capabilities.faultModel,
      reference: ordering,
      orderers,
      nodes: addresses.nodes.filter(isOrderer),
      services: addresses.services.filter(isOrderer),
    }
    this.plugins.set(setup, plugin)
    return setup
  }
}
