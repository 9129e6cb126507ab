import type { ChannelNode } from '@heddle/core/internal/node/status/channel-status'
import { isSilent, namesOf } from '@heddle/core/internal/node/status/channel-status'

/** Returns why a plugin's capability should not be added to a channel now, with the remedy. Returns undefined if every node knows it. */
export function capabilityProblem(nodes: readonly ChannelNode[], capability: string): string | undefined {
  const silent = namesOf(nodes.filter(isSilent))
  const lacking = namesOf(nodes.filter((node) => !isSilent(node) && node.pluginCapability !== capability))
  const problems = [
    // A node that shares the channel with Fabric reports no capability, even if it has the plugin.
    lacking.length > 0 &&
      `${lacking.join(', ')} would halt, or share the channel with Fabric, whose nodes would crash; configure the identity plugin that provides it there, and \`fabric: false\` once Fabric's nodes are gone`,
    silent.length > 0 && `${silent.join(', ')} did not respond, and may lack its plugin; start these nodes`,
  ].filter(Boolean)
  return problems.length === 0 ? undefined : `${problems.join('. Also, ')}, or force the update`
}
