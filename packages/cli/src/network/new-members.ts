import type { Config } from '@heddle/api/model'
import type { NetworkConfig } from '@heddle/sdk'
import { groupNameOf } from '@heddle/sdk/host'
import { blockAt, type Chain } from './chain.ts'
import { type JoinOutcome, joinPeers } from './join-running.ts'

/** Returns the organizations in network.yaml that are members of the channel. */
export function membersIn(config: Config, { organizations }: NetworkConfig): readonly string[] {
  return organizations.filter((each) => groupNameOf(config, 'Application', each) !== undefined).map(({ name }) => name)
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
