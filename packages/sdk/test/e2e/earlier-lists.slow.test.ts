// Fabric's tools drop the lists of nodes from the values that they edit. Solo has no consenters, so only a list says where its orderer is.
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { createNetwork, resolveConfig, startNetwork } from '@heddle/sdk'
import { configEdits, joinChannel, nodeListEdit } from '@heddle/sdk/admin'
import { applicationOrganizationOf, captureNode, restoreFiles } from '@heddle/sdk/host'
import { expect, it } from 'vitest'
import { editAnchorPeers, editEndpoints } from '../../../core/test/support/channel/fabric-tools.fixture.ts'
import { NODE_LISTS } from '../../src/features/snapshots/format.ts'
import { CHANNEL, Consortium, eventually, type Member } from '../support/network/consortium.fixture.ts'

const FOREIGN = { host: '127.0.0.1', port: 9 }
const sellersPeers = ({ network }: Member) =>
  network
    .channel(CHANNEL)
    .config.organizations.application.find(({ name }) => name === 'Seller')!
    .nodes.map(({ name }) => name)

it('a list stays current for nodes that restart, prune, restore or join later, and for clients', async () => {
  await using consortium = await Consortium.create('solo')
  const buyer = await consortium.member('Buyer', 'peer0')
  const seller = await consortium.member('Seller', 'peer0', 'orderer0')
  await consortium.found()
  // The genesis block must not have the current list.
  seller.nodes.delete('peer0')
  await seller.place('peer1')
  await seller.start()
  await consortium.publish(seller, buyer)
  await consortium.update((config) => editAnchorPeers(config, 'Seller', (all) => [...all, FOREIGN]), [seller], buyer)
  await consortium.update((config) => editEndpoints(config, 'Seller', (all) => [...all, '127.0.0.1:9']), [seller], buyer)
  const expectToSee = (member: Member) =>
    eventually(async () => {
      const seen = Object.entries(await member.sees()).filter(([name]) => name.endsWith('.seller'))
      expect(Object.fromEntries(seen)).toEqual({ 'peer1.seller': true, 'orderer0.seller': true })
    })
  await expectToSee(buyer)

  // A node finds the list on its own disk: first in its blocks, and then in the snapshot that replaces them.
  await seller.stop()
  await buyer.start()
  expect(sellersPeers(buyer)).toEqual(['peer1.seller'])
  const snapshots = buyer.network.peers[0]!.snapshots(CHANNEL)
  await snapshots.create()
  await snapshots.prune()
  await buyer.start()
  expect(sellersPeers(buyer)).toEqual(['peer1.seller'])
  await buyer.stop()
  const backup = await captureNode(buyer.config, 'peer0.buyer', { withKeys: true })
  const files = []
  for await (const file of backup.files)
    files.push({ ...file, content: Readable.from(await Readable.from(file.content).toArray()) })
  await rm(join(buyer.config.folder!, 'nodes', 'peer0.buyer'), { recursive: true })
  await restoreFiles(buyer.config, backup.info, Readable.from(files))
  await buyer.start()
  expect(sellersPeers(buyer)).toEqual(['peer1.seller'])
  await seller.start()
  await expectToSee(buyer)

  const carrier = await consortium.member('Carrier', 'peer0')
  const definition = applicationOrganizationOf(await carrier.bundle())
  const configBlock = await consortium.update((config) => configEdits.addOrganization(config, definition), [buyer, seller])
  await joinChannel(carrier.config, consortium.genesis, { configBlock })
  const expectClientToKnow = async () => {
    await using client = await startNetwork(carrier.config, { only: [] })
    let names: readonly string[] = []
    const update = client.channel(CHANNEL).update((config, { organizations }) => {
      names = organizations.application.flatMap(({ nodes }) => nodes.map(({ name }) => name))
      return config
    })
    await expect(update).rejects.toMatchObject({ code: 'CONFIG_UPDATE_NO_CHANGE' })
    expect(names).toEqual(['peer0.buyer', 'peer0.carrier', 'peer1.seller'])
  }
  await expectClientToKnow()

  // A snapshot of Fabric or of release 0.3 has no lists, so the peer fetches the config blocks before it.
  const { path } = await buyer.network.peers[0]!.snapshots(CHANNEL).create()
  expect(await readdir(path!)).toContain(NODE_LISTS)
  await rm(join(path!, NODE_LISTS))
  const { config } = carrier
  const channels = config.channels.map((channel) => ({ ...channel, snapshots: { 'peer0.carrier': path! } }))
  await carrier.start({ ...config, channels })
  expect(carrier.network.peers[0]!.snapshots(CHANNEL).first).toBeGreaterThan(configBlock.number)
  await expectToSee(carrier)

  // Publishing a move replaces Heddle's anchor peer, and keeps the other.
  await seller.place('peer1')
  await seller.start()
  const edit = await nodeListEdit(seller.config, CHANNEL)
  await eventually(() => seller.network.channel(CHANNEL).update(edit))
  const { application, orderer } = seller.network.channel(CHANNEL).config.organizations
  const anchors = application.find(({ name }) => name === 'Seller')!.anchorPeers.map(({ host, port }) => `${host}:${port}`)
  expect(anchors).toEqual([seller.nodes.get('peer1'), '127.0.0.1:9'])
  expect(orderer[0]!.endpoints).toEqual([seller.nodes.get('orderer0'), '127.0.0.1:9'])
})

it('a network in one process, which has no lists, also keeps the addresses that a tool has added', async () => {
  await using network = await createNetwork({ organizations: ['Buyer'] })
  const channel = network.channel('main')
  await channel.update((config) => editAnchorPeers(config, 'Buyer', (all) => [...all, FOREIGN]))
  await channel.update((config) => editEndpoints(config, 'Orderer', (all) => [...all, '127.0.0.1:9']))
  await expect(channel.update(await nodeListEdit(network.config, 'main', 'Buyer'))).rejects.toMatchObject({
    code: 'CONFIG_UPDATE_NO_CHANGE',
  })
  const moved = resolveConfig({ organizations: ['Buyer'], services: { 'orderer0.orderer': '127.0.0.1:8' } }, { from: 'code' })
  await channel.update(await nodeListEdit(moved, 'main', 'Orderer'))
  expect(channel.config.organizations.orderer[0]!.endpoints).toEqual(['127.0.0.1:8', '127.0.0.1:9'])
})
