import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Clock } from '@heddle/api/utilities'
import type { OrderingSetups } from '../../compose/plugins/ordering-setups.ts'
import type { NodeDisks } from '../../nodes/node-disks.ts'
import type { RevocationImage } from '../../pki/identities.ts'
import type { ChannelRegistry } from '../channels/channel-registry.ts'
import type { NetworkGateways } from '../connections/network-gateways.ts'
import type { NetworkChaincodes } from '../deployment/network-chaincodes.ts'
import type { NodeRegistry } from '../hosting/node-registry.ts'
import { startAll, stopAll } from '../hosting/start-nodes.ts'
import type { OrganizationRegistry } from '../identities/organization-registry.ts'
import type { Generation } from './generation.ts'

const NO_REVOCATIONS: RevocationImage = { revoked: new Map(), lists: [] }

/** Everything in a network that changes while it runs. */
export interface NetworkImagesDeps {
  readonly disks: NodeDisks
  readonly setups: OrderingSetups
  readonly nodes: NodeRegistry
  readonly channels: ChannelRegistry
  readonly organizations: OrganizationRegistry
  readonly chaincodes: NetworkChaincodes
  readonly generation: Generation
  readonly gateways: NetworkGateways
  readonly clock: Clock
}

/** The state of an in-memory network at one moment: its ledgers, members, nodes and chaincodes. */
export type NetworkImage = ReturnType<NetworkImages['take']>

/** Takes images of an in-memory network for `network.snapshot()`, and reverts to them. */
export class NetworkImages {
  constructor(private readonly deps: NetworkImagesDeps) {}

  take() {
    const { disks, nodes, channels, organizations, chaincodes } = this.deps
    return {
      disks: disks.image(),
      setups: this.deps.setups.all,
      chaincodesByPeer: new Map([...nodes.peers].map(([name, peer]) => [name, [...peer.chaincodes.list]])),
      peersByChannel: new Map([...channels.records].map(([name, channel]) => [name, [...channel.peers]])),
      members: [...channels.members],
      added: [...organizations.added],
      chaincodes: chaincodes.image(),
      revocations: new Map([...organizations.byName].map(([name, identities]) => [name, identities.image()])),
    }
  }

  /** Stops all nodes, restores the image and starts them again. Peers that were added since are dropped. */
  async revert(image: NetworkImage): Promise<void> {
    const { nodes, generation, clock } = this.deps
    const { peers, orderers } = nodes
    if (image.setups.some((setup) => !this.deps.setups.all.includes(setup)) || this.deps.setups.all.length > image.setups.length)
      throw new NetworkError('NETWORK_WRONG_SNAPSHOT', 'the network has migrated to another ordering plugin since the snapshot')
    generation.advance()
    this.deps.gateways.revert()
    // The application may start a node while the others stop.
    do {
      await stopAll(peers.values())
      await stopAll(orderers.values())
    } while ([...peers.values(), ...orderers.values()].some(({ isStopped }) => !isStopped))
    this.restore(image)
    await startAll(orderers.values(), clock)
    await startAll(peers.values(), clock)
  }

  private restore(image: NetworkImage): void {
    const { disks, nodes, channels, organizations, chaincodes } = this.deps
    disks.restore(image.disks)
    for (const [name, peer] of nodes.peers) {
      const installed = image.chaincodesByPeer.get(name)
      if (installed === undefined) {
        peer.drop()
        nodes.peers.delete(name)
      } else replaceAll(peer.chaincodes.list, installed)
    }
    for (const [name, channel] of channels.records) {
      channel.peers.clear()
      for (const peer of image.peersByChannel.get(name) ?? []) channel.peers.add(peer)
    }
    replaceAll(channels.members, image.members)
    replaceAll(organizations.added, image.added)
    chaincodes.restore(image.chaincodes)
    // Otherwise the next revocation list would name certificates that only the discarded history had revoked.
    for (const [name, identities] of organizations.byName) identities.restore(image.revocations.get(name) ?? NO_REVOCATIONS)
  }
}

function replaceAll<T>(list: T[], items: readonly T[]): void {
  list.splice(0, list.length, ...items)
}
