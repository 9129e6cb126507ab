import type { ChannelStatus } from '@heddle/sdk'
import { assessChannel, knownProblem } from '@heddle/sdk/host'
import { STATUS_TIMEOUT_MS } from '../limits.ts'
import type { NetworkClient } from './client.ts'

/** Returns a peer's assessment of its channel. */
export async function statusAt({ readPeer, channel, mspId }: NetworkClient): Promise<ChannelStatus> {
  const answer = await readPeer(channel, 'qscc', 'GetChannelStatus', channel, STATUS_TIMEOUT_MS)
  return currentStatus(JSON.parse(Buffer.from(answer).toString()), mspId)
}

/** Assesses the nodes again if the status comes from release 0.3, whose advice may be unsafe and is only text. */
export function currentStatus(status: ChannelStatus, callerMspId: string): ChannelStatus {
  if (Object.hasOwn(status, 'caveats')) return status
  const { channel, observer, canCommit } = status
  const mspId = status.nodes.find(({ name }) => name === observer)?.mspId ?? callerMspId
  // That release has replaced what a node reports by what it has concluded.
  const nodes = status.nodes.map((node) => ({
    ...node,
    problem: knownProblem(node.problem ?? '') === node.problem ? node.problem : undefined,
  }))
  const again = assessChannel({ channel, observer, mspId, bft: undefined, nodes }, Date.now())
  return { ...status, ...again, canCommit: canCommit && again.canCommit }
}

/** Returns whether the orderers tell a peer that its channel is in maintenance mode. It is false for a peer without that status, such as Fabric's. */
export async function isInMaintenance(client: NetworkClient): Promise<boolean> {
  const status = await statusAt(client).catch(() => undefined)
  return status?.canCommit === false && status.findings.some(({ kind }) => kind === 'maintenance')
}
