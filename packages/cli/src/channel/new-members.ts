import type { NetworkConfig } from '@heddle/core'
import type { Config } from '@heddle/core/model'
import { blockAt, type Chain } from '../network/chain.ts'
import { type JoinOutcome, joinPeers } from '../network/join-running.ts'

/** Returns the organizations in network.yaml that are members of the channel. */
export function membersIn(config: Config, { organizations }: NetworkConfig): readonly string[] {
  const groups = config.channelGroup?.groups.get('Application')?.groups
  return organizations.filter(({ group }) => groups?.has(group) === true).map(({ name }) => name)
}

/** Returns the organizations in network.yaml that a config update added to the channel. */
export function newMembers(network: NetworkConfig, before: Config, after: Config): readonly string[] {
  const old = membersIn(before, network)
  return membersIn(after, network).filter((name) => !old.includes(name))
}

/** Joins the running peers of newly added organizations to the channel. */
export async function joinNewMembers(chain: Chain, file: string, added: readonly string[]): Promise<readonly JoinOutcome[]> {
  if (added.length === 0) return []
  return joinPeers(chain.network, { config: file, channel: chain.channel }, added, (await blockAt(chain, 0)).encode())
}
