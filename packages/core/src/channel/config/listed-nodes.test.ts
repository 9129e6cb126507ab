import { PeerList } from '@heddle/api/internal/model/messages/node-list'
import type { Config } from '@heddle/api/model'
import { common, peer } from '@hyperledger/fabric-protos'
import { describe, expect, it } from 'vitest'
import { editConfig, setAnchorPeers, setEndpoints, setNodes } from '../../../../sdk/src/channel-config/edit-config.ts'
import { plainChannel } from '../../../test/support/channel/plain-channel.fixture.ts'
import { plainProvider } from '../../../test/support/channel/plain-identity.fixture.ts'
import type { ListedNode } from './channel-config.ts'
import { listProblems, MAX_LISTED_NODES } from './listed-nodes.ts'
import { channelConfigFrom } from './load-config.ts'

const genesis = plainChannel().config
const node = (name: string, port = 7051): ListedNode => ({ name, address: { host: 'example.com', port }, certificate: 'PEM' })
const read = (config: Config) => channelConfigFrom('trade', config, plainProvider).organizations
const valueAt = (config: Config, section: string, group: string, name: string) =>
  config.channelGroup!.groups.get(section)!.groups.get(group)!.values.get(name)!
const withValue = (bytes: Uint8Array): Config =>
  editConfig(genesis, (channelGroup) => {
    valueAt({ ...genesis, channelGroup }, 'Application', 'Org1', 'AnchorPeers').value = bytes
  })

describe('the nodes that an organization lists', () => {
  const orderer = { ...node('o', 1), service: { host: '::1', port: 2 } }
  const listed = setNodes(setNodes(genesis, 'application', 'Org2', [node('a'), node('b', 8051)]), 'orderer', 'Orderers', [
    orderer,
  ])

  it("are in values that Fabric's own messages decode", () => {
    const anchors = peer.AnchorPeers.deserializeBinary(valueAt(listed, 'Application', 'Org2', 'AnchorPeers').value)
    expect(anchors.toObject()).toEqual({ anchorPeersList: [node('a').address] })
    const endpoints = common.OrdererAddresses.deserializeBinary(valueAt(listed, 'Orderer', 'Orderers', 'Endpoints').value)
    expect(endpoints.toObject()).toEqual({ addressesList: ['[::1]:2', 'localhost:7050'] })
  })

  it('survive changes of the anchor peers and endpoints', () => {
    const { application, orderer: orderers } = read(setEndpoints(setAnchorPeers(listed, 'Org2', []), 'Orderers', ['x:1']))
    expect(application[1]!.nodes).toEqual([node('a'), node('b', 8051)])
    expect(orderers[0]!.nodes).toEqual([orderer])
  })

  it('are checked when they are written', () => {
    const many = Array.from({ length: MAX_LISTED_NODES + 1 }, (_, i) => node(`p${i}`))
    for (const nodes of [[node('a/b')], [node('a@b')], [node('a', 0)], [node('a'), node('a')], many])
      expect(() => setNodes(genesis, 'application', 'Org1', nodes)).toThrow(
        expect.objectContaining({ code: 'CHANNEL_BAD_DEFINITION' }),
      )
  })

  it('never make a config invalid', () => {
    const flood = [node('a/b'), node('a'), node('a', 2), ...Array.from({ length: 1000 }, (_, i) => node(`p${i}`))]
    const { nodes } = read(withValue(PeerList.encode({ nodes: flood }))).application[0]!
    expect(nodes[0]).toEqual(node('a'))
    expect(nodes).toHaveLength(MAX_LISTED_NODES - 2)
    // Field 7050 with one byte that is not a message.
    const malformed = withValue(Uint8Array.of(0xd2, 0xb8, 0x03, 1, 0xff))
    expect(read(malformed).application[0]!.nodes).toEqual([])
    expect([malformed, listed].map(listProblems)).toEqual([[{ organization: 'Org1', problem: 'the list cannot be decoded' }], []])
  })
})
