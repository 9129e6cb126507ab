import type { ChannelNode } from './channel-status.ts'
import { isSilent, namesOf } from './channel-status.ts'

/**
 * Returns why a plugin's capability should not be added to a channel now, with the remedy. A node of Heddle that lacks the plugin continues
 * once it has it, so an update may be forced. One of Fabric never could, so the word of any node that it shares the channel is final.
 */
export function capabilityProblem(nodes: readonly ChannelNode[], capability: string, isForced: boolean): string | undefined {
  const sharing = namesOf(nodes.filter(({ isSharedWithFabric }) => isSharedWithFabric))
  if (sharing.length > 0)
    return `the channel is shared with Fabric at ${sharing.join(', ')}, and Fabric's nodes would crash; once they are gone, set \`fabric: false\` for the channel there`
  const silent = namesOf(nodes.filter(isSilent))
  const lacking = namesOf(nodes.filter((node) => !isSilent(node) && node.pluginCapability !== capability))
  const problems = [
    lacking.length > 0 && `${lacking.join(', ')} would halt; configure the identity plugin that provides it there`,
    silent.length > 0 && `${silent.join(', ')} did not respond, and may lack its plugin; start these nodes`,
  ].filter(Boolean)
  return isForced || problems.length === 0 ? undefined : `${problems.join('. Also, ')}, or force the update`
}
