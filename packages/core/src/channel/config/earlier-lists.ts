// Fabric's tools drop the list of nodes from a value that they edit. An organization's list therefore stays current until the organization
// writes another one or leaves the channel, and a config alone does not always say what it is. No rule of validation depends on it.

import { isVerdict } from '@heddle/api/internal/model/errors'
import type { Block } from '@heddle/api/ledger'
import { TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import type { ChannelConfig } from './channel-config.ts'
import { type ConfigChain, ConfigHistory } from './config-history.ts'
import { hasAllLists, listsIn, type NodeLists, withEarlierLists } from './listed-nodes.ts'
import { readConfigBlock } from './load-config.ts'

/**
 * Returns a config of a chain with the lists that earlier configs have left current. It reads config blocks backward until it has found
 * them all, and so reads none for most configs. A list stays unknown if the block that has it is pruned or damaged.
 *
 * @param base returns the lists of the snapshot that stands in for the first blocks
 */
export async function withListsFromChain(
  loaded: ChannelConfig,
  chain: Omit<ConfigChain, 'config'>,
  base?: () => Promise<NodeLists | undefined>,
): Promise<ChannelConfig> {
  const history = new ConfigHistory({ ...chain, config: () => loaded })
  let config = loaded
  for (let sequence = loaded.sequence - 1; !hasAllLists(config); sequence--) {
    const block = await history.find(sequence).catch(asMissing)
    if (block === undefined || !isApplied(block)) {
      const lists = await base?.().catch(asMissing)
      return lists !== undefined && lists.sequence >= sequence ? withEarlierLists(config, lists) : config
    }
    config = withEarlierLists(config, listsIn(readConfigBlock(block).config))
  }
  return config
}

/**
 * For a process that sees the configs of a channel in any order: returns the newest config up to which it has followed the lists without
 * a gap.
 *
 * @param traced the previous result
 */
export function traceLists(traced: ChannelConfig | undefined, seen: ChannelConfig): ChannelConfig {
  if (traced === undefined) return seen
  if (seen.sequence === traced.sequence + 1) return withEarlierLists(seen, traced)
  return hasAllLists(seen) && (seen.sequence > traced.sequence || !hasAllLists(traced)) ? seen : traced
}

/** A peer also stores a config transaction that it found invalid. An orderer's blocks have no validation codes. */
function isApplied(block: Block): boolean {
  return (block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)[0] ?? TxValidationCode.VALID) === TxValidationCode.VALID
}

/** A damaged snapshot, or a block that the orderers wrongly call a config block, must not keep a node from starting. */
function asMissing(error: unknown): undefined {
  if (!isVerdict(error)) throw error
}
