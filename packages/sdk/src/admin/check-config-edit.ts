import type { IdentityProvider } from '@heddle/api'
import type { Config, ConfigSignature } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { type NodeLists, withEarlierLists } from '@heddle/core/internal/channel/config/listed-nodes'
import { channelConfigFrom } from '@heddle/core/internal/channel/config/load-config'
import { checkEditedConfig } from '@heddle/core/internal/channel/update/check-lock-out'
import { previewUpdate, type UpdatePreview } from '../inspect/update-preview.ts'

/**
 * Rejects an edited channel config in which a policy could be satisfied by no identity or by any identity. Orderers
 * accept such updates, so tools that sign them without a peer should call this; `NetworkChannel.update` makes the same
 * check.
 *
 * @param orderers the serialized identities of the channel's orderers, as far as they are known
 * @throws ConfigUpdateError CONFIG_UPDATE_LOCKS_OUT
 */
export function checkConfigEdit(
  channel: string,
  current: Config,
  edited: Config,
  provider: IdentityProvider,
  orderers: readonly Uint8Array[] = [],
): void {
  checkEditedConfig(channelConfigFrom(channel, current, provider), edited, provider, orderers)
}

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

/**
 * Returns the result of an encoded ConfigUpdate and the signatures that it still needs, for a tool that runs no node.
 *
 * @throws ConfigUpdateError if the update does not apply to this configuration; DecodeError
 */
export function previewConfigUpdate(
  current: ChannelConfig,
  update: Uint8Array,
  signatures: readonly ConfigSignature[],
  provider: IdentityProvider,
): Promise<UpdatePreview> {
  return previewUpdate(current, update, signatures, provider)
}
