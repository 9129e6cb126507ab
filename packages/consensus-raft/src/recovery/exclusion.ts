// A consenter that was declared lost may come back with its disk. Together with other such consenters it could elect a leader and fork the
// chain, so it must learn of the recovery first: from any survivor that it contacts, or from the newest block of a peer.

import { sleep } from '@heddle/api/utilities'
import type { Tip } from '@heddle/consensus-kit'
import { type ChannelHost, OrderError } from '@heddle/consensus-kit'
import type { StoredLog } from '../log/write-ahead-log.ts'
import { type ConsenterSet, EXCLUDED, initialConsenterIds, readBlockMetadata } from '../membership/consenters.ts'
import type { ChannelOptions } from '../membership/metadata-rules.ts'
import type { ClusterLink } from '../ordering/cluster-link.ts'
import type { ConsenterIds } from '../ordering/entry-payload.ts'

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

/**
 * Returns whether a peer has a block from after a recovery that retired this id, or, if the id is provisional, any later block that does
 * not descend from its recovery.
 *
 * @param own the ids of all consenters according to this node
 */
export async function isExcludedOnPeers(
  host: ChannelHost,
  id: number,
  own: ConsenterIds,
  retryForMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  const [furthest] = await host.recovery.compareChains('peers', signal, retryForMs)
  try {
    const { ids = [], next = 0 } = (furthest?.provenTip && readBlockMetadata(furthest.provenTip)?.ids) ?? {}
    // The excluded consenters may have been removed since, which leaves only ids that this node has never heard of.
    if (ids.length > 0 && ids.every((each) => each >= own.next)) return true
    if (!isProvisional(host, id)) return !ids.includes(id) && ids.includes(EXCLUDED) && id < next
    // Another recovery may have given this node the same id. Config updates only drop ids and add unused ones.
    return ids.length > 0 && (!ids.includes(id) || ids.some((each) => each < own.next && !own.ids.includes(each)))
  } catch {
    // The block is from another consensus plugin.
    return false
  }
}

/**
 * Returns whether another consenter has continued the chain, although the recovery that made this log cannot have ordered a block.
 *
 * That is certain only if each of its quorums includes this node. Otherwise the blocks may be those that the other survivors have given up
 * and replaced, and the consenter that has them must halt.
 */
export async function hasChainContinued(
  host: ChannelHost,
  link: ClusterLink,
  { consenters }: ConsenterSet,
  { entries }: StoredLog,
  signal: AbortSignal,
): Promise<boolean> {
  const isInEveryQuorum = consenters.filter(({ id }) => id !== EXCLUDED).length <= 2
  if (!isInEveryQuorum || entries.some(({ kind }) => kind !== 'empty')) return false
  const ahead = (await host.recovery.compareChains('orderers', signal)).filter(
    ({ agrees, last, compared }) => agrees && last > compared,
  )
  return ahead.some(({ node }) => consenters.some((each) => link.names.search(each) === node))
}

/** Returns the lowest consenter id in a block. A recovery gives each survivor an unused id, which is greater than all before it. */
export function generationOf(tip: Tip): number | undefined {
  try {
    const ids = readBlockMetadata(tip)?.ids.ids.filter((id) => id !== EXCLUDED) ?? []
    return ids.length === 0 ? undefined : ids.reduce((a, b) => Math.min(a, b))
  } catch {
    // The block is from another consensus plugin.
    return undefined
  }
}

/**
 * Halts the channel if this excluded node has blocks from before the recovery that a survivor lacks. The survivor is about to reuse their
 * numbers, so no peer may receive them. Once it has, the host finds that by `generationOf` too.
 */
export async function haltIfDiverged(host: ChannelHost, survivor: string, signal: AbortSignal): Promise<void> {
  const { number } = host.tip
  const other = (await host.recovery.compareChains('orderers', signal)).find(({ node }) => node === survivor)
  if (other === undefined || (other.agrees && other.compared >= number)) return
  const message = `channel ${host.channel} was recovered without this orderer, whose block ${number} is not in the chain of ${survivor}`
  // Only if the survivor's chain is a part of this one is it known where they part.
  const data = other.agrees ? { block: other.compared + 1, nodes: [survivor] } : { block: number }
  host.halt(new OrderError('ORDER_CHAIN_DIVERGED', message, data))
}
