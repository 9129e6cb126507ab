// How the options of a command select an organization and a channel from network.yaml.

import type { NetworkConfig } from '@heddle/sdk'
import type { OrganizationKind } from '@heddle/sdk/host'
import { findOrganization, hasUser, hasUsers } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'

/** An organization in network.yaml, with its nodes of one kind. One that runs peers and orderers appears twice. */
export interface LocalOrganization {
  readonly kind: OrganizationKind
  readonly name: string
  readonly mspId: string
  readonly nodes: readonly string[]
}

/** Returns the organizations with peers, and then those with orderers. */
export function organizationsOf({ organizations, orderers }: NetworkConfig): readonly LocalOrganization[] {
  return [
    ...organizations.map(({ name, mspId, peers }) => ({ kind: 'peer' as const, name, mspId, nodes: peers })),
    ...orderers.map(({ name, mspId, nodes }) => ({ kind: 'orderer' as const, name, mspId, nodes })),
  ]
}

/**
 * Returns the organization with a name or MSP ID. The default is the owner of `node`, or else the first one that has `user`, or else the
 * first one, among those whose users are in the data folder.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export function organizationOf(network: NetworkConfig, wanted: string | undefined, node = '', user?: string): LocalOrganization {
  const all = organizationsOf(network)
  if (wanted === undefined) {
    const usable = all.filter(({ kind, name }) => hasUsers(network, kind, name))
    return (
      usable.find(({ nodes }) => nodes.includes(node)) ??
      usable.find(({ kind, name }) => hasUser(network, kind, name, user)) ??
      usable[0] ??
      all[0]!
    )
  }
  const found = findOrganization(all, wanted)
  if (found !== undefined) return found
  throw unknownChoice(
    'organization',
    wanted,
    all.map(({ name }) => name),
  )
}

/**
 * Returns the name of a channel, by default the first.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export function channelOf({ channels }: NetworkConfig, wanted: string | undefined): string {
  const names = channels.map(({ name }) => name)
  if (names.length === 0)
    throw new CommandError('COMMAND_BAD_ARGUMENT', 'the organization is on no channel yet; run `heddle channel join` first')
  if (wanted === undefined || names.includes(wanted)) return wanted ?? names[0]!
  throw unknownChoice('channel', wanted, names)
}

export function unknownChoice(option: string, given: string, names: readonly string[]): CommandError {
  const expected = names.length === 0 ? 'network.yaml has none' : `expected one of ${[...new Set(names)].join(', ')}`
  return new CommandError('COMMAND_BAD_ARGUMENT', `--${option} ${given}: ${expected}`, { [option]: given })
}
