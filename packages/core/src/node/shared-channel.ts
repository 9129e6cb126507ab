import { isFoundedByFabric } from '../channel/config/listed-nodes.ts'
import { type NetworkConfig } from '../config/definition.ts'
import { DEFAULT_FABRIC_CHANNEL, type FabricChannelConfig } from '../config/fabric-channel.ts'
import { Block } from '../model/block.ts'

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
