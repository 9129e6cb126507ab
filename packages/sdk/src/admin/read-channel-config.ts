import type { IdentityProvider } from '@heddle/api'
import type { Config } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { type NodeLists, withEarlierLists } from '@heddle/core/internal/channel/config/listed-nodes'
import { channelConfigFrom } from '@heddle/core/internal/channel/config/load-config'

/**
 * Decodes and validates a channel config, for a tool that runs no node.
 *
 * @param earlier has the lists of nodes that the config may lack: those of the same config, or of the one that it was edited from
 * @throws ChannelError
 */
export function readChannelConfig(
  channel: string,
  config: Config,
  provider: IdentityProvider,
  earlier?: NodeLists,
): ChannelConfig {
  const loaded = channelConfigFrom(channel, config, provider)
  return earlier === undefined ? loaded : withEarlierLists(loaded, earlier)
}
