import type { ChannelStatus } from '@heddle/sdk/types'
import { STATUS_TIMEOUT_MS } from '../limits.ts'
import type { NetworkClient } from './client.ts'

/** Returns a peer's assessment of its channel. */
export async function statusAt({ readPeer, channel }: NetworkClient): Promise<ChannelStatus> {
  const answer = await readPeer(channel, 'qscc', 'GetChannelStatus', channel, STATUS_TIMEOUT_MS)
  return JSON.parse(Buffer.from(answer).toString())
}

/** Returns whether the orderers tell a peer that its channel is in maintenance mode. It is false for a peer without that status, such as Fabric's. */
export async function isInMaintenance(client: NetworkClient): Promise<boolean> {
  const status = await statusAt(client).catch(() => undefined)
  return status?.canCommit === false && status.findings.some(({ kind }) => kind === 'maintenance')
}
