import type { Block } from '@heddle/api/ledger'
import { isFoundedByFabric } from '@heddle/core/internal/channel/config/listed-nodes'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { DEFAULT_FABRIC_CHANNEL, type FabricChannelConfig } from '@heddle/core/internal/config/fabric-channel'

/**
 * Returns the settings of a channel that is shared with Fabric; undefined for any other. The default follows from the genesis block, so
 * that no member can change it.
 */
export function fabricSettings(
  { fabric, consortium }: NetworkConfig,
  channel: string,
  genesis: Block | undefined,
): FabricChannelConfig | undefined {
  if (Object.hasOwn(fabric, channel)) return fabric[channel] || undefined
  return consortium && genesis?.once(isFoundedByFabric) === true ? DEFAULT_FABRIC_CHANNEL : undefined
}
