import {
  BFT_CAPABILITY,
  consenterIdentity,
  consenterKey,
  consenterMapping,
  quorumPolicy,
} from '@heddle/api/internal/channel/consenters'
import { setBlockSigners } from '@heddle/api/internal/channel/edit-block-signers'
import { ADMINS, change, channelGroupOf, editConfig, groupAt } from '@heddle/api/internal/channel/edit-tree'
import { ChannelError } from '@heddle/api/internal/channel/errors'
import { fabricMspOf } from '@heddle/api/internal/channel/fabric-msp'
import { formatAddress } from '@heddle/api/internal/model/address'
import { OrdererList } from '@heddle/api/internal/model/messages/node-list'
import type { GenesisNode } from '@heddle/api/internal/ports/plugin'
import type { Config, ConfigGroup } from '@heddle/api/model'
import { Capabilities, type Consenter, OrdererAddresses, Orderers } from '@heddle/api/model'

const ORDERER = '/Channel/Orderer'

/** Returns the consenter mapping of a configuration, which is empty unless the channel is ordered by a BFT plugin. */
export function readConsenterMapping(config: Config): readonly Consenter[] {
  const value = groupAt(channelGroupOf(config), ORDERER).values.get('Orderers')
  return value === undefined ? [] : Orderers.decode(value.value).consenterMapping
}

/**
 * Gives a configuration the form that a Fabric 3 peer requires of a BFT channel: the consenter mapping, the
 * BlockValidation policy that demands a quorum of it, and the channel capability V3_0. That capability forbids global
 * orderer addresses, so an orderer organization without endpoints gets those of its consenters, or else the global ones.
 *
 * An empty mapping removes the BFT form: each former consenter may sign blocks alone. The capability and the endpoints remain.
 */
export function setConsenterMapping(config: Config, mapping: readonly Consenter[]): Config {
  if (mapping.length === 0) return withoutMapping(config)
  return editConfig(config, (root) => {
    const orderer = groupAt(root, ORDERER)
    const policy = quorumPolicy(mapping)
    orderer.policies.set('BlockValidation', { version: 0, modPolicy: ADMINS, ...orderer.policies.get('BlockValidation'), policy })
    change(orderer, 'Orderers', Orderers, () => ({ consenterMapping: [...mapping] }))
    enableBftCapability(root, mapping)
  })
}

function withoutMapping(config: Config): Config {
  const former = readConsenterMapping(config).map(consenterIdentity)
  const edited = editConfig(config, (root) => groupAt(root, ORDERER).values.delete('Orderers'))
  return former.length === 0 ? edited : setBlockSigners(edited, former)
}

function enableBftCapability(root: ConfigGroup, mapping: readonly Consenter[]): void {
  const addressesOf = (group: ConfigGroup, name: string): string[] =>
    OrdererAddresses.decode(group.values.get(name)?.value ?? new Uint8Array(0)).addresses
  const current = Capabilities.decode(root.values.get('Capabilities')?.value ?? new Uint8Array(0)).capabilities
  // Rewriting an unchanged value could reorder its map, and the update would then need the channel's administrators.
  if (current.has(BFT_CAPABILITY)) return
  change(root, 'Capabilities', Capabilities, () => ({ capabilities: current.set(BFT_CAPABILITY, {}) }))
  const global = addressesOf(root, 'OrdererAddresses')
  if (global.length > 0) root.values.delete('OrdererAddresses')
  for (const [name, organization] of groupAt(root, ORDERER).groups) {
    if (addressesOf(organization, 'Endpoints').length > 0) continue
    const mspId = fabricMspOf(organization.values.get('MSP')!.value, name)?.name ?? name
    const own = mapping.filter((each) => each.mspId === mspId).map(formatAddress)
    change(organization, 'Endpoints', OrdererList, (list) => ({ ...list, addresses: own.length > 0 ? own : global }))
  }
}

/**
 * Adds a consenter to a BFT channel, with an id above all current ones, and raises the quorum if necessary. It does not
 * change the organization's endpoints; see `setEndpoints`.
 *
 * @throws ChannelError CHANNEL_BAD_DEFINITION if the channel has no consenter mapping, or the node is already in it
 */
export function addConsenter(config: Config, node: GenesisNode): Config {
  const mapping = requireMapping(config)
  if (mapping.some((each) => consenterKey(consenterIdentity(each)) === consenterKey(node.identity)))
    throw new ChannelError('CHANNEL_BAD_DEFINITION', `${node.name} is already a consenter`, { name: node.name })
  const id = Math.max(...mapping.map((each) => each.id)) + 1
  return setConsenterMapping(config, [...mapping, ...consenterMapping([node], id)])
}

/**
 * Removes the consenter with this id from a BFT channel, and lowers the quorum if necessary.
 *
 * @throws ChannelError CHANNEL_BAD_DEFINITION if there is no such consenter, or it is the last one
 */
export function removeConsenter(config: Config, id: number): Config {
  const rest = requireMapping(config, id).filter((each) => each.id !== id)
  if (rest.length === 0) throw new ChannelError('CHANNEL_BAD_DEFINITION', 'the last consenter cannot be removed', { id })
  return setConsenterMapping(config, rest)
}

/**
 * Replaces the certificate of the consenter with this id, in the mapping and in the BlockValidation policy. TLS
 * certificates that differ from the old signing certificate are kept.
 *
 * @param identity the node's new SerializedIdentity
 * @throws ChannelError CHANNEL_BAD_DEFINITION if there is no such consenter
 */
export function setConsenterIdentity(config: Config, id: number, identity: Uint8Array): Config {
  const { mspId, identity: certificate } = consenterMapping([{ name: '', mspId: '', identity }])[0]!
  const mapping = requireMapping(config, id).map((each) => {
    if (each.id !== id) return each
    const tls = (old: Uint8Array): Uint8Array => (Buffer.compare(old, each.identity) === 0 ? certificate : old)
    return {
      ...each,
      mspId,
      identity: certificate,
      clientTlsCert: tls(each.clientTlsCert),
      serverTlsCert: tls(each.serverTlsCert),
    }
  })
  return setConsenterMapping(config, mapping)
}

function requireMapping(config: Config, id?: number): readonly Consenter[] {
  const mapping = readConsenterMapping(config)
  if (mapping.length === 0)
    throw new ChannelError('CHANNEL_BAD_DEFINITION', 'the channel has no consenter mapping; its ordering plugin is not BFT')
  if (id === undefined || mapping.some((each) => each.id === id)) return mapping
  const message = `the channel has no consenter ${id}; its consenters are ${mapping.map((each) => each.id).join(', ')}`
  throw new ChannelError('CHANNEL_BAD_DEFINITION', message, { id })
}
