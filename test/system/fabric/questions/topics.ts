import { eventually } from '../../support/eventually.ts'
import type { MixedNetwork } from '../mixed-network.ts'
import { askDiscovery, discover, PEERS } from './discovery.ts'
import { askEvents } from './events.ts'
import { askFailover } from './failover.ts'
import { askSystemChaincodes } from './system-chaincodes.ts'

/** They must be asked in this order: events add blocks, and failover kills nodes. */
export const TOPICS = {
  discovery: askDiscovery,
  'system chaincodes': askSystemChaincodes,
  events: askEvents,
  failover: askFailover,
}

/** Waits until each peer knows that all run the chaincode. */
export async function acquainted(network: MixedNetwork): Promise<void> {
  for (const client of network.peers.map((peer) => network.client(peer)))
    await eventually(
      'the peers find each other',
      async () => (await discover(client, PEERS)).match(/records:1/g)?.length === network.peers.length,
    )
}
