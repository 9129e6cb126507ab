import type { ChannelNode, ChannelStatus } from '@heddle/core'
import { assessChannel } from '@heddle/core/host'
import { CommandError } from '../errors.ts'
import { STATUS_TIMEOUT_MS } from '../limits.ts'
import type { NetworkClient } from './client.ts'

/** Returns a peer's assessment of its channel. */
export async function statusAt({ readPeer, channel, peer, mspId }: NetworkClient): Promise<ChannelStatus> {
  const read = async (name: string) =>
    JSON.parse(Buffer.from(await readPeer(channel, 'qscc', name, channel, STATUS_TIMEOUT_MS)).toString())
  try {
    return await read('GetChannelStatus')
  } catch (error) {
    if (!(error instanceof CommandError && error.message.includes('GetChannelStatus not found'))) throw error
    // A peer of release 0.2 lists the nodes, but compares no chains.
    const nodes: readonly ChannelNode[] = await read('GetChannelNodes')
    return assessChannel({ channel, observer: peer, mspId, bft: undefined, nodes }, Date.now())
  }
}

/** Returns whether the orderers tell a peer that its channel is in maintenance mode. It is false for a peer without that status, such as Fabric's. */
export async function isInMaintenance(client: NetworkClient): Promise<boolean> {
  const status = await statusAt(client).catch(() => undefined)
  return status?.canCommit === false && status.findings.some(({ kind }) => kind === 'maintenance')
}
