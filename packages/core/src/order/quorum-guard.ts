import { HeddleError } from '@heddle/api'
import { consenterNode } from '@heddle/api/internal/channel/consenters'
import { CONSENTER_RESPONSE_TIMEOUT_MS } from '@heddle/api/internal/ordering/limits'
import type { OrderingCapabilities } from '@heddle/api/internal/ports/consenter'
import type { Consenter } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Environment } from '@heddle/api/utilities'
import { canSignBlocks } from '../channel/block/block-signers.ts'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { memberOf } from '../channel/policy/signed-data.ts'
import { withTimeout } from '../concurrency/with-timeout.ts'
import type { MigrationSupport } from '../extension-points/migration-support.ts'
import { fetchBlocks } from './catch-up.ts'

export interface QuorumGuardDeps {
  readonly environment: Environment
  readonly consenter: Pick<Consenter, 'isConsenter'>
  /** Returns the channel's orderers, including this one. */
  readonly members: () => readonly string[]
  readonly identityOf: (node: string) => Uint8Array | undefined
  readonly capabilitiesOf?: (consensusType: string) => OrderingCapabilities | undefined
  readonly migration: Pick<MigrationSupport, 'runs'>
}

/** The consenters of a configuration. */
interface Voters {
  readonly count: number
  /** The nodes of those that have one, and whose certificates the configuration accepts. */
  readonly nodes: readonly string[]
  /** Those of `nodes` whose block signatures peers accept. */
  readonly signers: readonly string[]
  readonly quorum: number
}

/**
 * Refuses a config update after which fewer consenters would respond than the channel needs, or none of them could sign blocks. No later update could
 * undo it. The answer depends on the moment, so the rule applies at ingress only.
 *
 * @throws OrderError ORDER_CONFIG_REFUSED
 */
export async function checkQuorumRemains(deps: QuorumGuardDeps, current: ChannelConfig, next: ChannelConfig): Promise<void> {
  const capabilities = deps.capabilitiesOf?.(current.ordering.consensusType)
  // An orderer that does not run the plugin orders no update, so the client turns to another.
  if (capabilities === undefined || !deps.migration.runs(current.ordering.consensusType)) return
  const [before, after] = [current, next].map((config) => votersOf(deps, capabilities, config, current)) as [Voters, Voters]
  const keeps = (list: 'nodes' | 'signers'): boolean => before[list].every((node) => after[list].includes(node))
  if (after.quorum <= before.quorum && keeps('nodes') && keeps('signers')) return
  const responding = await respondingAmong(deps, current.channel, [...new Set([...before.nodes, ...after.nodes])])
  const active = (nodes: readonly string[]): string[] => nodes.filter((node) => responding.includes(node))
  if (active(after.nodes).length > 0 && active(after.signers).length === 0 && !keeps('signers')) {
    const message = `the update would stop channel ${current.channel}: BlockValidation would accept no block of ${active(after.nodes).join(', ')}; correct the policy, or force the update`
    throw new OrderError('ORDER_CONFIG_REFUSED', message, { reason: 'CONFIG_UPDATE_LOCKS_OUT' })
  }
  const shortfall = ({ nodes, quorum }: Voters): number => quorum - active(nodes).length
  // If the channel works although it seems short already, the plugin does not count some consenters, such as those that never started.
  if (shortfall(after) <= Math.max(0, shortfall(before))) return
  const silent = after.nodes.filter((node) => !responding.includes(node))
  const remedy = silent.length === 0 ? 'add other consenters' : `start ${silent.join(', ')}`
  const message =
    `the update would stop channel ${current.channel}: it would need ${after.quorum} of ${after.count} consenters, and ` +
    `${active(after.nodes).length} would be active, too few to order anything; ${remedy} first, or force the update`
  throw new OrderError('ORDER_CONFIG_REFUSED', message, { reason: 'CONFIG_UPDATE_LOSES_QUORUM', quorum: after.quorum, silent })
}

function votersOf(
  { consenter, members, identityOf, environment }: QuorumGuardDeps,
  { externalLog = false, addsLearners = false, nodes: { max } }: OrderingCapabilities,
  config: ChannelConfig,
  current: ChannelConfig,
): Voters {
  const { ordering, membership } = config
  const isAccepted = (identity: Uint8Array): boolean => memberOf(membership, identity) !== undefined
  if (ordering.quorum > 0) {
    const accepted = ordering.consenters.filter(({ identity }) => isAccepted(identity))
    const nodes = accepted.flatMap((each) => consenterNode(each, members(), identityOf) ?? [])
    return { count: ordering.consenters.length, nodes, signers: nodes, quorum: ordering.quorum }
  }
  // A plugin for one node orders where it accepts the update. Other orderers, such as those that a migration has added, only follow.
  const voters = (max === 1 ? [environment.transport.self] : members()).filter((node) => {
    const identity = identityOf(node)
    if (identity === undefined || !consenter.isConsenter(ordering, identity)) return false
    return !addsLearners || consenter.isConsenter(current.ordering, identity)
  })
  const count = voters.length
  // No voter is left if the only one gets a new certificate, which the plugin can tell from its removal.
  const quorum = Math.min(count, externalLog ? 1 : Math.floor(count / 2) + 1)
  const nodes = voters.filter((node) => isAccepted(identityOf(node)!))
  return { count, nodes, signers: nodes.filter((node) => canSignBlocks(config, [identityOf(node)!])), quorum }
}

async function respondingAmong(deps: QuorumGuardDeps, channel: string, nodes: readonly string[]): Promise<string[]> {
  const { transport, clock } = deps.environment
  // A block that cannot exist gets the shortest answer.
  const beyond = { channel, from: Number.MAX_SAFE_INTEGER, to: Number.MAX_SAFE_INTEGER }
  const responds = async (node: string, signal: AbortSignal): Promise<boolean> => {
    if (node === transport.self) return true
    try {
      await fetchBlocks(transport, node, beyond, signal).next()
      return false
    } catch (error) {
      return error instanceof HeddleError && error.code === 'ORDER_BLOCK_NOT_FOUND'
    }
  }
  const askAll = (signal: AbortSignal) => Promise.all(nodes.map((node) => responds(node, signal)))
  const answers = await withTimeout(clock, CONSENTER_RESPONSE_TIMEOUT_MS, askAll, { hold: true })
  return nodes.filter((_, i) => answers[i])
}
