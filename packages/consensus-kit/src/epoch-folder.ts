import type { OrdererChannelInfo } from '@heddle/api/ordering-service'

/** The folder in which the engines keep a protocol's state. Backups know it, so a plugin need not declare it. */
export const CONSENSUS_FOLDER = 'consensus'

/** Returns the folder below `root` for a plugin's files of one channel and genesis hash. */
export function epochFolder(root: string, { channel, genesisHash }: Pick<OrdererChannelInfo, 'channel' | 'genesisHash'>): string {
  return `${root}/${channel}/${Buffer.from(genesisHash).toString('hex', 0, 8)}`
}

/**
 * Removes the folders that a channel had below `root` under other genesis hashes, and returns its current one. A channel that has
 * migrated away and back has a new hash, and what the plugin stored before means nothing.
 */
export async function claimEpochFolder(root: string, host: OrdererChannelInfo): Promise<string> {
  const { disk } = host.environment
  const [parent, folder] = [`${root}/${host.channel}`, epochFolder(root, host)]
  for (const name of await disk.list(parent)) if (`${parent}/${name}` !== folder) await disk.remove(`${parent}/${name}`)
  return folder
}
