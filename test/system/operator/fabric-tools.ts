// What Fabric's tools make of a channel config. They decode each value as Fabric defines it, and so drop Heddle's lists of nodes.

import { Block } from '@heddle/api/ledger'
import { AnchorPeers, type Config, ConfigEnvelope, Envelope, OrdererAddresses, Payload } from '@heddle/api/model'

/** Encodes an organization's anchor peers and endpoints again, as configtxlator does in any edit of them. */
export function dropLists(config: Config, organization: string): Config {
  const find = (section: string, name: string) =>
    config.channelGroup!.groups.get(section)!.groups.get(organization)?.values.get(name)
  const [anchors, endpoints] = [find('Application', 'AnchorPeers'), find('Orderer', 'Endpoints')]
  if (anchors) anchors.value = AnchorPeers.encode({ anchorPeers: AnchorPeers.decode(anchors.value).anchorPeers })
  if (endpoints) endpoints.value = OrdererAddresses.encode({ addresses: OrdererAddresses.decode(endpoints.value).addresses })
  return config
}

/** Returns a genesis block as configtxgen writes it: with anchor peers, endpoints and consenters, but without lists. */
export function asFromConfigtxgen(genesis: Block, organizations: readonly string[]): Block {
  const payload = Payload.decode(Envelope.decode(genesis.data[0]!).payload)
  const config = organizations.reduce(dropLists, ConfigEnvelope.decode(payload.data).config!)
  const envelope = Envelope.encode({ payload: Payload.encode({ ...payload, data: ConfigEnvelope.encode({ config }) }) })
  return Block.create(0, new Uint8Array(0), [envelope]).withMetadata({ ...genesis.metadata })
}
