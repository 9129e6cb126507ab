// A consenter that was declared lost may come back with its disk. Together with other such consenters it could elect a leader and fork the
// chain, so it must learn of the recovery first: from any survivor that it contacts, or from the newest block of a peer.

import { type ChannelHost, OrderError } from '@heddle/core/plugin/ordering-service'
import { sleep } from '@heddle/core/plugin/utilities'
import { EXCLUDED, initialConsenterIds, readBlockMetadata } from '../membership/consenters.ts'
import type { ChannelOptions } from '../membership/metadata-rules.ts'
import type { ClusterLink } from '../ordering/cluster-link.ts'

/** Returns whether an id comes from a recovery that no block records yet, so that another recovery may have taken its place. */
export function isProvisional(host: Pick<ChannelHost, 'tip' | 'config'>, id: number): boolean {
  return id >= (readBlockMetadata(host.tip)?.ids ?? initialConsenterIds(host.config)).next
}

/** Contacts all orderers for an election timeout, including lost ones. Any that has recovered without this node responds by saying so. */
export async function contactAll(
  host: ChannelHost,
  link: ClusterLink,
  options: ChannelOptions,
  signal: AbortSignal,
): Promise<void> {
  for (let waited = 0; waited < options.electionTimeout && !signal.aborted; waited += options.heartbeat) {
    for (const name of host.members) if (name !== host.node) link.sendTo(name, { kind: 'height-request' })
    await sleep(host.environment.clock, options.heartbeat, signal)
  }
}

/** Returns whether a peer has a block from after a recovery that retired this id, or any later block without this provisional id. */
export async function isExcludedOnPeers(
  host: ChannelHost,
  id: number,
  retryForMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  const found = await host.furthestPeer(signal, retryForMs)
  try {
    const { ids = [], next = 0 } = (found && readBlockMetadata(found.tip)?.ids) ?? {}
    return ids.length > 0 && !ids.includes(id) && (isProvisional(host, id) || (ids.includes(EXCLUDED) && id < next))
  } catch {
    // The block is from another consensus plugin.
    return false
  }
}

/**
 * Halts the channel if this excluded node has blocks from before the recovery that a survivor lacks. The survivors reuse their numbers, so
 * no peer may receive them.
 */
export async function haltIfDiverged(host: ChannelHost, survivor: string, signal: AbortSignal): Promise<void> {
  const { number } = host.tip
  const comparison = (await host.compareChains(signal)).find(({ orderer }) => orderer === survivor)
  if (comparison === undefined || (comparison.agrees && comparison.compared >= number)) return
  const message = `channel ${host.channel} was recovered without this orderer, whose block ${number} is not in the chain of ${survivor}`
  host.halt(new OrderError('ORDER_CHAIN_DIVERGED', message, { block: number }))
}
