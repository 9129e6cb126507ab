// @module-tag extended

import { Block } from '@heddle/api/ledger'
import { MSPPrincipalClassification, SerializedIdentity } from '@heddle/api/model'
import { addConsenter, removeConsenter } from '@heddle/consensus-raft'
import { configEdits, foundChannel, inspectConfigBlock, joinChannel } from '@heddle/sdk/admin'
import { applicationOrganizationOf, ordererOrganizationOf } from '@heddle/sdk/host'
import type { ListedNode } from '@heddle/sdk/types'
import { expect, it } from 'vitest'
import { text } from '../support/network/asset.fixture.ts'
import { CHANNEL, Consortium, eventually, type Member } from '../support/network/consortium.fixture.ts'

const TIMEOUT_MS = 300_000

/** Commits a transaction that Buyer and Seller both endorse, and waits until each reader's peer has it. */
async function commit(through: Member, key: string, ...readers: readonly Member[]): Promise<void> {
  await eventually(() => through.contract.submit('put', key))
  for (const { network } of readers) await network.peers[0]!.reach(CHANNEL, through.network.peers[0]!.height(CHANNEL))
}

it('organizations that know only themselves work together while their nodes are added, moved and removed', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using consortium = await Consortium.create()
  const buyer = await consortium.member('Buyer', 'peer0')
  const seller = await consortium.member('Seller', 'peer0', 'orderer0')
  await consortium.found()

  await buyer.contract.submit('hide', { arguments: ['price'], transient: { value: Buffer.from('7') } })
  await eventually(async () => expect(text(await seller.contract.evaluate('reveal', 'price'))).toBe('7'))
  const discovered = async () =>
    (await buyer.network.peers[0]!.api.discovery.peers(CHANNEL)).map(({ identity }) => identity.mspId)
  expect(await discovered()).toEqual(['BuyerMSP', 'SellerMSP'])

  // A new peer replaces the old one at Buyer, which keeps running.
  await seller.place('peer1')
  await seller.start()
  await consortium.publish(seller)
  await eventually(async () => expect(await buyer.sees()).toMatchObject({ 'peer1.seller': true }))
  const [, second] = buyer.network.channel(CHANNEL).config.organizations.application[1]!.nodes
  await consortium.update((config) => configEdits.setNodes(config, 'application', 'Seller', [second!]), [seller], buyer)
  expect(Object.keys(await buyer.sees())).toEqual(['peer0.buyer', 'peer1.seller', 'orderer0.seller'])
  await commit(buyer, 'a', seller)

  // Everything that Buyer knows moves while it is down.
  await buyer.stop()
  seller.nodes.delete('peer0')
  await seller.place('peer1', 'orderer0')
  await seller.start()
  await consortium.publish(seller)
  await buyer.start()
  await commit(buyer, 'b', seller)
})

it('an organization takes over the ordering, and one that slept through it or replays it finds the way', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using consortium = await Consortium.create()
  const buyer = await consortium.member('Buyer', 'peer0')
  const seller = await consortium.member('Seller', 'peer0')
  const first = await consortium.member('First', 'orderer0')
  await consortium.found()
  const [second, carrier] = [await consortium.member('Second', 'orderer0'), await consortium.member('Carrier', 'peer0')]
  const bundle = await second.bundle()
  const carrierBundle = await carrier.bundle()
  await consortium.update(
    (config) => configEdits.addOrganization(config, applicationOrganizationOf(carrierBundle)),
    [buyer, seller],
  )
  const admission = await buyer.network.peers[0]!.block(CHANNEL, buyer.network.peers[0]!.height(CHANNEL) - 1)
  await seller.stop()

  const admitted = await consortium.update(
    (config) => configEdits.addOrdererOrganization(config, ordererOrganizationOf(bundle)),
    [first],
    buyer,
  )
  await joinChannel(second.config, consortium.genesis, { configBlock: admitted })
  await second.start()
  const { name, address, certificate } = ordererOrganizationOf(bundle).nodes![0]!
  const { mspId } = bundle.msp
  const consenter = {
    name,
    mspId,
    address,
    identity: SerializedIdentity.encode({ mspid: mspId, idBytes: Buffer.from(certificate) }),
  }
  await consortium.update((config) => addConsenter(config, consenter), [first, second], buyer)
  await consortium.update((config) => removeConsenter(config, first.nodes.get('orderer0')!), [first, second], buyer)
  await consortium.update((config) => configEdits.removeOrganization(config, 'orderer', 'First'), [second, first], buyer)
  await first.stop()

  // Neither knows an orderer that still exists.
  await joinChannel(carrier.config, consortium.genesis, { configBlock: admission })
  await Promise.all([seller.start(), carrier.start()])
  await commit(buyer, 'a', seller, carrier)
  // Seller refuses Carrier until it has caught up, and Carrier then waits before it connects again.
  await eventually(async () =>
    expect(await carrier.sees()).toEqual({
      'peer0.carrier': true,
      'peer0.buyer': true,
      'peer0.seller': true,
      'orderer0.second': true,
    }),
  )

  // Carrier claims the name, address and certificate of Seller's peer, and fills its list with more nodes at that address.
  const { application } = buyer.network.channel(CHANNEL).config.organizations
  const [own, victim] = ['Carrier', 'Seller'].map((name) => application.find((each) => each.name === name)!.nodes[0]!)
  const flood = Array.from({ length: 62 }, (_, i): ListedNode => ({ ...victim!, name: `peer${i + 1}.seller`, certificate: '' }))
  await consortium.update(
    (config) => configEdits.setNodes(config, 'application', 'Carrier', [victim!, own!, ...flood]),
    [carrier],
    buyer,
  )
  await commit(buyer, 'b', seller)
  await eventually(async () =>
    expect(await buyer.sees()).toMatchObject({ 'peer0.seller': true, 'peer0.seller@CarrierMSP': false }),
  )

  await consortium.update((config) => configEdits.removeOrganization(config, 'application', 'Carrier'), [buyer, seller])
  await commit(buyer, 'c', seller)
  expect(Object.keys(await seller.sees())).toEqual(['peer0.seller', 'peer0.buyer', 'orderer0.second'])
  await eventually(async () =>
    expect(await carrier.sees()).toMatchObject({ 'peer0.buyer': false, 'peer0.seller': false, 'orderer0.second': false }),
  )
  expect(carrier.network.peers[0]!.height(CHANNEL)).toBeLessThan(buyer.network.peers[0]!.height(CHANNEL))
})

it('orderers that are added for a migration only follow a solo channel, and then take over', {
  timeout: TIMEOUT_MS,
}, async () => {
  await using consortium = await Consortium.create('solo')
  const buyer = await consortium.member('Buyer', 'peer0')
  const seller = await consortium.member('Seller', 'peer0', 'orderer0')
  await consortium.found()
  await seller.place('orderer1', 'orderer2')
  await seller.start()
  await joinChannel(seller.config, consortium.genesis, { configBlock: await consortium.publish(seller) })
  await seller.start()
  const roles = () => seller.network.orderers.map((orderer) => orderer.status().channels[0]!.consensus.role)
  expect(roles().map((role) => role === 'none')).toEqual([false, true, true])
  // Followers cannot stand in for the one that orders.
  const channel = seller.network.channel(CHANNEL)
  const follower = seller.network.organization('Seller').identity('orderer1.seller').identity
  const identities = [{ principalClassification: MSPPrincipalClassification.IDENTITY, principal: follower }]
  const policy = { version: 0, rule: { signedBy: 0, nOutOf: undefined }, identities }
  await expect(channel.revoke('Seller', 'orderer0.seller')).rejects.toThrow('would need 1 of 1 consenters')
  await expect(channel.setPolicy('/Channel/Orderer/BlockValidation', policy)).rejects.toThrow('no block of orderer0.seller')
  await commit(buyer, 'a', seller)

  await seller.network.channel(CHANNEL).migrate({ ordering: 'raft' })
  await seller.network.orderer('orderer0.seller').stop()
  await commit(buyer, 'b', seller)
})

it('a peer runs no chaincode on a chain that lacks the block with which it has joined', { timeout: TIMEOUT_MS }, async () => {
  await using consortium = await Consortium.create('solo')
  const buyer = await consortium.member('Buyer', 'peer0')
  const seller = await consortium.member('Seller', 'peer0', 'orderer0')
  await consortium.found()
  await commit(seller, 'a', buyer)
  const next = seller.network.peers[0]!.height(CHANNEL)
  const configBlock = Block.create(next, new Uint8Array(32), [consortium.genesis.envelope(0).bytes])
  await joinChannel(buyer.config, consortium.genesis, { configBlock })
  await buyer.start()

  const status = () => buyer.network.peers[0]!.status().channels[0]!
  expect(status().catchingUp).toEqual({ ordered: next + 1 })
  const secret = { arguments: ['price'], transient: { value: Buffer.from('7') } }
  const refused = (call: Promise<unknown>) => expect(call).rejects.toThrow('not a member yet')
  await Promise.all([
    refused(buyer.contract.submit('hide', secret)),
    refused(buyer.contract.evaluate('hide', { ...secret, endorsingOrganizations: ['SellerMSP'] })),
    refused(buyer.contract.evaluate('get', { arguments: ['a'], endorsingOrganizations: ['BuyerMSP'] })),
  ])
  const real = await consortium.update((config) => configEdits.setBatchTimeout(config, 300), [seller])
  await eventually(() => expect(status().halted?.message).toContain('has joined'))
  expect(status().catchingUp).toBeUndefined()

  const replaceWith = async (block: Block) => {
    await expect(joinChannel(buyer.config, consortium.genesis, { configBlock: block })).rejects.toThrow('is not newer')
    const [hash, configHash] = [consortium.genesis, block].map((each) => inspectConfigBlock(each).hash)
    await joinChannel(buyer.config, consortium.genesis, { configBlock: block, hash, configHash, replace: true })
    await buyer.start()
  }
  await replaceWith(real)
  await commit(seller, 'b', buyer)

  // The ledger now has that number when the peer starts.
  await replaceWith(configBlock)
  expect(status().halted?.message).toContain('has joined')
  await expect(buyer.contract.evaluate('get', { arguments: ['a'], endorsingOrganizations: ['BuyerMSP'] })).rejects.toThrow(
    'halted on peer0.buyer',
  )
  await expect(
    buyer.contract.evaluate('get', { ...secret, arguments: ['a'], endorsingOrganizations: ['SellerMSP'] }),
  ).rejects.toThrow('halted on peer0.buyer')
  await replaceWith(real)
  await commit(seller, 'c', buyer)
})

it('a peer that joins while it runs waits for the join block too', { timeout: TIMEOUT_MS }, async () => {
  await using consortium = await Consortium.create('solo')
  const buyer = await consortium.member('Buyer', 'peer0', 'orderer0')
  await consortium.member('Seller', 'peer0')
  const bundles = [await buyer.bundle()]
  await consortium.found()
  const genesis = await foundChannel({ name: 'second', base: import.meta.url, ordering: 'solo', bundles })
  await buyer.network.joinChannel(genesis, { configBlock: Block.create(7, new Uint8Array(32), [genesis.envelope(0).bytes]) })
  expect(buyer.network.peers[0]!.status().channels[1]).toMatchObject({ channel: 'second', catchingUp: { ordered: 8 } })
})
