import { silentLogger } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { channelConfigFrom } from '@heddle/core/internal/channel/config/load-config'
import { describe, expect, it } from 'vitest'
import { plainChannel } from '../../../core/test/support/channel/plain-channel.fixture.ts'
import { plainProvider } from '../../../core/test/support/channel/plain-identity.fixture.ts'
import { removeOrganization, setNodes } from '../channel-config/edit-config.ts'
import { type ConfiguredNode, NetworkDirectory } from './network-directory.ts'

const genesis = plainChannel()
const at = (port: number) => ({ host: 'example.com', port })

/** Returns a config in which each organization lists its peers, given as ports by name. */
function listing(sequence: number, peers: Record<string, Record<string, number>>): ChannelConfig {
  let { config } = genesis
  for (const [group, ports] of Object.entries(peers)) {
    const nodes = Object.entries(ports).map(([name, port]) => ({ name, address: at(port), certificate: '' }))
    config = setNodes(config, 'application', group, nodes)
  }
  return channelConfigFrom('trade', { ...config, sequence }, plainProvider)
}

/** @param ports the peers of Org2 in the configuration file */
function setUp(ports: Record<string, number> = {}) {
  const nodes = Object.entries(ports).map(
    ([name, port]): ConfiguredNode => ({ name, mspId: 'Org2MSP', role: 'peer', certificate: undefined, address: at(port) }),
  )
  const directory = new NetworkDirectory({
    isDistributed: true,
    configured: () => nodes,
    describe: (name) => nodes.find((node) => node.name === name),
    records: new Map([['trade', { name: 'trade', genesis: undefined, peers: new Set(Object.keys(ports)), orderers: new Set() }]]),
    logger: silentLogger,
  })
  const peers = () => directory.peers('trade').map(({ name, mspId }) => `${name} of ${mspId}`)
  return { directory, peers, portsOf: (name: string) => directory.addressesOf(name).map(({ port }) => port) }
}

describe('the network directory', () => {
  it('has the configured nodes of a channel that lists none', () => {
    const { directory, peers, portsOf } = setUp({ a: 1 })
    directory.follow(genesis)
    expect([peers(), portsOf('a')]).toEqual([['a of Org2MSP'], [1]])
  })

  it('drops a configured node once the channel has removed it, and keeps one that was never listed', () => {
    const { directory, peers } = setUp({ a: 1, b: 2, c: 3 })
    directory.follow(listing(0, { Org2: { a: 1, b: 2 } }))
    directory.follow(listing(1, { Org2: { b: 2 } }))
    expect(peers()).toEqual(['b of Org2MSP', 'c of Org2MSP'])
    directory.follow(
      channelConfigFrom('trade', { ...removeOrganization(genesis.config, 'application', 'Org2'), sequence: 2 }, plainProvider),
    )
    expect(peers()).not.toContain('b of Org2MSP')
  })

  it('does not return to old addresses while a node replays its ledger', () => {
    const { directory, portsOf } = setUp()
    directory.follow(listing(5, { Org2: { a: 5 } }))
    for (const sequence of [0, 1, 2]) directory.follow(listing(sequence, { Org2: { a: 1, gone: 2 } }), 'self')
    expect([portsOf('a'), portsOf('gone')]).toEqual([[5], []])
  })

  it('tries an address that is only in the file first, one that the channel has replaced last', () => {
    for (const [configured, expected] of [
      [9, [9, 2, 1]],
      [1, [2, 1]],
    ] as const) {
      const { directory, portsOf } = setUp({ a: configured })
      directory.follow(listing(0, { Org2: { a: 1 } }))
      directory.follow(listing(1, { Org2: { a: 2 } }))
      expect(portsOf('a')).toEqual(expected)
    }
  })

  it('keeps a bounded number of addresses for a node, and none for an unknown one', () => {
    const { directory, portsOf } = setUp()
    for (let port = 1; port <= 9; port++) directory.follow(listing(port, { Org2: { a: port } }))
    for (const port of [20, 21]) for (const name of ['a', 'unknown']) directory.announce(name, 'trade', at(port))
    expect([portsOf('a'), portsOf('unknown')]).toEqual([[21, 9, 8, 7], []])
  })

  it('keeps nodes of the same name apart, and gives no organization a name that ends in that of another', () => {
    const { directory, peers, portsOf } = setUp()
    directory.follow(listing(0, { Org1: { 'peer.org2': 1 }, Org2: { shared: 2 } }))
    directory.follow(listing(1, { Org1: { 'peer.org2': 1, shared: 3 }, Org2: { shared: 2, 'peer.org2': 4 } }))
    expect(peers()).toEqual([
      'peer.org2@Org1MSP of Org1MSP',
      'shared@Org1MSP of Org1MSP',
      'shared of Org2MSP',
      'peer.org2 of Org2MSP',
    ])
    expect(['shared', 'shared@Org1MSP', 'peer.org2'].map(portsOf)).toEqual([[2], [3], [4]])
    expect(directory.withCommonName('peer.org2').map(({ mspId }) => mspId)).toEqual(['Org2MSP', 'Org1MSP'])
  })

  it("keeps the addresses that one channel has for a node, whatever another channel's config says", () => {
    const { directory, portsOf } = setUp()
    for (const port of [1, 2]) directory.follow(listing(port, { Org2: { a: port } }))
    directory.announce('a', 'trade', at(3))
    for (let port = 10; port < 20; port++) {
      directory.follow({ ...listing(port, { Org2: { a: port } }), channel: 'other' })
      directory.announce('a', 'other', at(port + 10))
    }
    expect(portsOf('a')).toEqual(expect.arrayContaining([1, 2, 3]))
  })

  it('forgets the config of a join block that was rejected', () => {
    const { directory, peers } = setUp()
    directory.follow(listing(0, { Org2: { a: 1 } }))
    directory.follow(listing(9, { Org2: { forged: 2 } }), 'self')
    directory.unfollow('trade', 'self')
    expect(peers()).toEqual(['a of Org2MSP'])
  })
})
