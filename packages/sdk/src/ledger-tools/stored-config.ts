import { existsSync } from 'node:fs'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import type { Block } from '@heddle/api/ledger'
import { isConfigBlock } from '@heddle/core/internal/channel/block/block-acceptance'
import { lastConfigOf } from '@heddle/core/internal/channel/block/block-metadata'
import { checkChannelName } from '@heddle/core/internal/channel/config/names'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { findGenesis, readJoinBlock } from '../pki/stored-genesis.ts'
import type { NodeInConfig } from './stopped-node.ts'
import { configuredNodes, openStoppedNode } from './stopped-node.ts'

/**
 * Returns a config block of a channel from the data folder: from the ledgers of its stopped nodes, or else the block with which the
 * organization joined. The channel may have changed since. A ledger that is in use or cannot be read is skipped.
 *
 * @param number the block; default: the newest config block
 * @throws NetworkError NETWORK_DATA_CORRUPT; DiskError
 */
export async function storedConfigBlock(config: NetworkConfig, channel: string, number?: number): Promise<Block | undefined> {
  const { folder } = config
  if (folder === undefined) return undefined
  // The name may come from another organization's file.
  checkChannelName(channel)
  const data = new DataFolder(folder)
  const blocks = [await readJoinBlock(folder, channel), await findGenesis(folder, channel)]
  for (const node of configuredNodes(config))
    if (existsSync(data.ledger(node.name, channel)))
      blocks.push(await readConfig(config, node, channel, number).catch(() => undefined))
  return blocks
    .flatMap((block) => (block !== undefined && block.number === (number ?? block.number) && isConfigBlock(block) ? block : []))
    .sort((a, b) => b.number - a.number)[0]
}

async function readConfig(config: NetworkConfig, node: NodeInConfig, channel: string, number: number | undefined) {
  await using stopped = await openStoppedNode(config, node)
  const store = stopped.own(await (await stopped.blockStores()).open(channel))
  return await store.get(number ?? lastConfigOf((await store.get(store.height - 1))!))
}
