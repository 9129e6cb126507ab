import type { IdentityProvider } from '@heddle/api'
import type { Block } from '@heddle/api/ledger'
import { OrderError } from '@heddle/api/ordering-service'
import type { Environment } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { checkNodeCount } from '../../compose/plugins/check-consenter.ts'
import type { OrderingSetup } from '../../compose/plugins/ordering-setup.ts'
import { ordererNames } from '../../compose/plugins/ordering-setup.ts'
import type { OrderingSetups } from '../../compose/plugins/ordering-setups.ts'
import { nodesOnChannel } from '../../config/channel-nodes.ts'
import { nodesOf } from '../../directory/channel-nodes.ts'
import type { NetworkDirectory } from '../../directory/network-directory.ts'
import type { ConsenterSet } from '../../nodes/consenter-set.ts'
import type { PluginAssignment } from './consensus-switch.ts'
import { TAKEOVER_CHECK_TIMEOUT_MS } from './limits.ts'
import { remoteTakeover } from './takeover.ts'
import type { TakeoverEndpoint } from './takeover-check.ts'
import { checkTakeover } from './takeover-check.ts'

interface ChannelMigrationDeps {
  readonly node: string
  readonly mspId: string
  readonly channel: string
  readonly genesis: Block
  readonly config: NetworkConfig
  readonly setups: OrderingSetups
  readonly consenters: ConsenterSet
  readonly directory: NetworkDirectory
  readonly provider: IdentityProvider
  readonly environment: Environment
  /** Returns this orderer's own endpoint. */
  takeover(): TakeoverEndpoint | undefined
}

/** Tells one channel of an orderer which nodes run which ordering plugin, before and after a migration. */
export class ChannelMigration implements PluginAssignment {
  constructor(private readonly deps: ChannelMigrationDeps) {}

  runs(type: string): boolean {
    return this.deps.consenters.runs(type) && !this.wouldFork(type)
  }

  isOrderer(node: string, type: string): boolean {
    const { setups } = this.deps
    // Which plugin an orderer runs is known only if the configuration has that orderer.
    return setups.includes(type, node) || !ordererNames(setups).includes(node)
  }

  isNewcomer(type: string): boolean {
    const { setups, node } = this.deps
    return (
      setups.all.length > 1 && setups.all.every(({ consensusType: other }) => other === type || !setups.includes(other, node))
    )
  }

  private takeoverOf(node: string): TakeoverEndpoint {
    const { node: self, channel, environment, takeover } = this.deps
    return (node === self ? takeover() : undefined) ?? remoteTakeover(environment.transport, node, channel)
  }

  async checkTakeover(next: ChannelConfig): Promise<void> {
    const { node: self, setups, environment } = this.deps
    const to = next.ordering.consensusType
    const setup = setups.get(to)
    if (setup === undefined) {
      const message = `${self} has no plugin for the consensus type ${to}; to change consensus, use \`heddle channel migrate\` or channel.migrate()`
      throw new OrderError('ORDER_CONFIG_REFUSED', message, { reason: 'CONFIG_UPDATE_FORBIDDEN', to })
    }
    const endpoints = new Map(this.takingOver(setup, next).map((node) => [node, this.takeoverOf(node)]))
    await checkTakeover(next, endpoints, { clock: environment.clock, timeoutMs: TAKEOVER_CHECK_TIMEOUT_MS, preflight: false })
  }

  /**
   * Opens the plugin that a config names, and returns it with the orderers that would run it.
   *
   * @throws PluginError or OrderError if this orderer cannot or would not run it with them
   */
  async openPlugin(next: ChannelConfig) {
    const { consenters, setups } = this.deps
    const type = next.ordering.consensusType
    const consenter = await consenters.open(type)
    const setup = setups.get(type)!
    const members = this.takingOver(setup, next)
    checkNodeCount({ name: setup.name, capabilities: consenters.capabilitiesOf(type)! }, consenter, next.channel, members)
    if (this.wouldFork(type)) {
      const message = `${setup.name} has the fault model 'none', so in a consortium it runs only on a channel with a single orderer; remove the others first`
      throw new OrderError('ORDER_CONFIG_REFUSED', message, { to: type })
    }
    return { consenter, members, isByzantine: setup.faultModel === 'byzantine' }
  }

  /**
   * Returns whether another orderer already runs a plugin that allows only one. No configuration of a consortium has all orderers, so this
   * is the one in the genesis block, or after a migration the only one. The others follow the chain.
   */
  private wouldFork(type: string): boolean {
    const { deps } = this
    if (!deps.config.consortium || deps.setups.get(type)?.faultModel !== 'none') return false
    const genesis = channelConfigFromBlock(deps.genesis, deps.provider)
    const config = genesis.ordering.consensusType === type ? genesis : (deps.directory.config(genesis.channel) ?? genesis)
    return nodesOf(config).some(({ role, name, mspId }) => role === 'orderer' && (name !== deps.node || mspId !== deps.mspId))
  }

  /**
   * Returns the orderers that run a plugin once a config is in effect: its consenters, or else the channel's configured ones. The
   * configuration of a consortium member lacks those of the other members, so there it is the nodes that order the channel now.
   */
  private takingOver(setup: OrderingSetup, next: ChannelConfig): readonly string[] {
    const { config, directory } = this.deps
    const consenters = directory.consenters(next)
    if (consenters.length > 0) return consenters
    if (config.consortium) return directory.orderingNodes(next.channel)
    return ordererNames(nodesOnChannel({ ...config, orderers: setup.orderers }, next.channel))
  }
}
