// The members of a protocol. They are in the channel config, because the orderers that a node knows of are not agreed: an organization
// can publish any number of them, and so change the majority.

import type { GenesisNode } from '@heddle/api/internal/ports/plugin'
import { bytes, message, SerializedIdentity } from '@heddle/api/model'
import type { ChannelHost, OrderingConfig } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { ByteReader, ByteWriter, MalformedError } from '@heddle/api/utilities'

const VERSION = 1
/** configtxlator cannot decode a config whose consensus metadata is not protobuf. Release 0.3 wrote the members without this wrapper. */
const Wrapper = message('heddle.MemberList', { members: bytes(1) })
export const MAX_NAME_BYTES = 1024

/** Returns the consensus metadata that makes these orderers the members. It is the `genesisMetadata` of a plugin on `orderingFromLeader`. */
export function listMembers(nodes: readonly GenesisNode[]): Uint8Array {
  const writer = new ByteWriter().u8(VERSION).varint(nodes.length)
  for (const { name, mspId } of nodes.toSorted((a, b) => (a.name < b.name ? -1 : 1))) writer.text(name).text(mspId)
  return Wrapper.encode({ members: writer.done() })
}

/**
 * Returns the MSP ID of each member, by name.
 *
 * @throws OrderError ORDER_CONFIG_REFUSED
 */
export function membersOf({ consensusMetadata }: OrderingConfig): ReadonlyMap<string, string> {
  try {
    const reader = new ByteReader(
      consensusMetadata[0] === VERSION ? consensusMetadata : Wrapper.decode(consensusMetadata).members,
    )
    if (reader.u8() !== VERSION) throw new MalformedError('unknown version')
    const members = new Map(
      Array.from({ length: reader.count() }, () => [reader.text(MAX_NAME_BYTES), reader.text(MAX_NAME_BYTES)]),
    )
    reader.end()
    if (members.size === 0) throw new MalformedError('no members')
    return members
  } catch (cause) {
    const message = 'the consensus metadata lists no members; the plugin must declare `genesisMetadata: listMembers`'
    throw new OrderError('ORDER_CONFIG_REFUSED', message, {}, { cause })
  }
}

/** @throws OrderError ORDER_CONFIG_REFUSED if `next` has no members, or others than `previous` */
export function checkMembers(previous: OrderingConfig | undefined, next: OrderingConfig): void {
  membersOf(next)
  if (previous !== undefined && Buffer.compare(previous.consensusMetadata, next.consensusMetadata) !== 0)
    throw new OrderError(
      'ORDER_CONFIG_REFUSED',
      `the members of ${next.consensusType} are fixed; migrate the channel to change them`,
    )
}

/**
 * The `isConsenter` of a protocol with a member list. An identity names its organization but not its node, so the list cannot identify each
 * consenter, and `Consenter.isConsenter` requires true for the empty identity.
 */
export function isOfMembers(config: OrderingConfig, identity: Uint8Array): boolean {
  return identity.length === 0 || [...membersOf(config).values()].includes(SerializedIdentity.decode(identity).mspid)
}

/**
 * A protocol first starts once all its members have answered each other, so one that does not run the plugin would stop the channel.
 *
 * @throws OrderError ORDER_CONFIG_REFUSED
 */
export function checkMembersRun({ config, members }: Pick<ChannelHost, 'config' | 'members'>): void {
  const absent = [...membersOf(config).keys()].filter((name) => !members.includes(name))
  if (absent.length === 0) return
  const message = `the consensus metadata lists ${absent.join(', ')}, but the orderers that would run the plugin are ${members.join(', ')}`
  throw new OrderError('ORDER_CONFIG_REFUSED', message, { absent })
}
