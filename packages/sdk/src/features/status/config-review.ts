import { OrderError } from '@heddle/api/ordering-service'
import { pluginCapabilities } from '@heddle/core/internal/channel/config/capabilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { capabilityProblem } from './capability-problem.ts'
import type { ChannelObserver } from './channel-observer.ts'

/** Refuses the config updates for which the channel's nodes are not ready. See `ConfigReview`. */
export async function reviewConfig(
  observer: ChannelObserver,
  current: ChannelConfig,
  next: ChannelConfig,
  isForced: boolean,
): Promise<void> {
  // A node of Heddle halts at a capability that it does not know, and one of Fabric crashes. No later update could help either.
  for (const capability of pluginCapabilities(next.capabilities.channel)) {
    if (current.capabilities.channel.has(capability)) continue
    const problem = capabilityProblem((await observer.status()).nodes, capability, isForced)
    if (problem === undefined) continue
    const message = `the capability ${capability} cannot be added: ${problem}`
    throw new OrderError('ORDER_CONFIG_REFUSED', message, { reason: 'CONFIG_UPDATE_FORBIDDEN', capability })
  }
  if (isForced || !next.ordering.maintenance) return
  // A migration on a chain that is then set aside would retire the plugin that the surviving chain needs.
  const fork = (await observer.status()).ownFindings.find(({ kind }) => kind === 'diverged')
  if (fork === undefined) return
  const message = `the channel has forked, so repair it first: ${fork.problem}; ${fork.remedy}`
  throw new OrderError('ORDER_CONFIG_REFUSED', message, { reason: 'ORDER_CHAIN_DIVERGED' })
}
