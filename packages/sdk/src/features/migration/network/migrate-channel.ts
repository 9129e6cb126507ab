import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { checkCanOrder } from '../../../compose/plugins/check-consenter.ts'
import type { OrderingSetup } from '../../../compose/plugins/ordering-setup.ts'
import { waitForHeight } from '../../../network/channels/channel-peers.ts'
import { checkSignatureSize } from '../../../network/channels/check-signature-size.ts'
import type { MigrationTarget } from '../steps/connection.ts'
import { migrationRefused } from '../steps/connection.ts'
import { Migration } from '../steps/migration.ts'
import type { MigrateOptions, MigrationEnd, MigrationResult } from '../steps/types.ts'
import { ChannelOrderers } from './channel-orderers.ts'
import { ConfiguredScheme } from './configured-scheme.ts'
import { ConsortiumScheme } from './consortium-scheme.ts'
import { rehearse } from './rehearsal.ts'
import type { MigrationDeps, MigrationScheme } from './scheme.ts'

/** Returns how the network's channels migrate. */
export function schemeOf(deps: MigrationDeps, channel: string, options: MigrateOptions): MigrationScheme {
  return deps.topology.isConsortium ? new ConsortiumScheme(deps) : new ConfiguredScheme(deps, channel, options)
}

/** Runs `NetworkChannel.migrate`. `tryOut` runs a plugin before the channel is handed to it. */
export async function migrateChannel(
  deps: MigrationDeps,
  channel: string,
  options: MigrateOptions,
  tryOut = rehearse,
): Promise<MigrationResult> {
  const { setups, organizations, nodes } = deps
  const scheme = schemeOf(deps, channel, options)
  const orderers = new ChannelOrderers(deps, channel, scheme)
  const endOf = (setup: OrderingSetup): MigrationEnd => {
    const { consensusType, name: plugin, faultModel } = setup
    return { consensusType, plugin, faultModel, orderers: scheme.orderersOf(setup, channel) }
  }
  const check = async (to: OrderingSetup, next: ChannelConfig): Promise<void> => {
    const plugin = await setups.load(to)
    const names = scheme.orderersOf(to, channel)
    await checkCanOrder(plugin, next, names)
    await checkSignatureSize(organizations, plugin.capabilities)
    // A plugin that is not simulable reaches beyond its node, where a rehearsal could do harm. Heddle's own have their test suites.
    if (!plugin.capabilities.simulable || plugin.name.startsWith('@heddle/')) return
    const mspOf = (name: string): string =>
      (to.orderers.find(({ nodes }) => nodes.includes(name)) ?? deps.directory.get(name)!).mspId
    await tryOut(plugin, {
      channel,
      orderers: names.map((name) => ({ name, mspId: mspOf(name) })),
      timeout: options.timeout,
      migrate: (network, name, target) => migrateChannel(network, name, target, async () => {}),
    })
  }
  const committed = Math.max(-1, ...nodes.channelPeers(channel).map(({ config }) => config.sequence))
  const namesTarget = (options.ordering ?? options.orderers ?? options.configuration ?? options.signatures?.[0]) !== undefined
  const targetFrom = async (current: ChannelConfig, isJustHandedOver: boolean): Promise<MigrationTarget> => {
    const { consensusType, maintenance } = current.ordering
    if (current.sequence < committed)
      throw migrationRefused(
        channel,
        options,
        'its orderers lack config blocks that a peer has; wait until `heddle status` shows that they have recovered',
      )
    const from = setups.get(consensusType)
    if (from === undefined) {
      const reason = `it is ordered by ${consensusType}, whose plugin the data folder does not record; name it in 'previousOrdering'`
      throw migrationRefused(channel, options, reason)
    }
    // After the handover, the configuration may still name the plugin that the channel has left.
    const isFinishing = isJustHandedOver && maintenance && !namesTarget
    const to = options.abort === true || isFinishing ? from : await scheme.target(options)
    // This also holds for BFT, which adds V3_0 only with the handover, after the new orderers' organization has signed.
    deps.channels.checkNodeKeys(current, scheme.orderersOf(to, channel))
    return {
      from: endOf(from),
      to: endOf(to),
      goal: { consensus: to === from ? undefined : await scheme.consensusOf(to, current), leaving: scheme.leaving(to, to) },
      abortGoal: { consensus: undefined, leaving: scheme.leaving(from, to) },
      check: (next) => check(to, next),
      start: () => scheme.start(to),
      retire: () => scheme.retire(),
    }
  }
  const signers = (config: ChannelConfig) => organizations.updateSigners(config, options.signedBy)
  const { height, ...result } = await new Migration(orderers, signers, options).run(targetFrom)
  if (height !== undefined) await waitForHeight(nodes.channelPeers(channel), height)
  return result
}
