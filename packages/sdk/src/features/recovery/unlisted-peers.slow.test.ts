// An orderer that has lost its ledger knows only the genesis block, whose peers may be long gone.
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { parseAddress } from '@heddle/api/internal/model/address'
import { configEdits, foundChannel, joinChannel, recoverChannel } from '@heddle/sdk/admin'
import { expect, it } from 'vitest'
import { CHANNEL, Consortium, eventually, type Member } from '../../../test/support/network/consortium.fixture.ts'

const statusOf = (hub: Member) => hub.network.orderers[0]!.status().channels[0]!

async function loseLedger(hub: Member): Promise<void> {
  await hub.stop()
  const folder = join(hub.config.folder!, 'nodes/orderer0.hub')
  for (const name of await readdir(folder))
    if (name !== 'msp' && name !== 'tls') await rm(join(folder, name), { recursive: true })
}

it('takes a join for the word that a channel is new, but only once', async () => {
  await using consortium = await Consortium.create()
  const members = [await consortium.member('Hub', 'orderer0'), await consortium.member('Buyer', 'peer0')] as const
  const [hub] = members
  const bundles = await Promise.all(members.map((member) => member.bundle()))
  const genesis = await foundChannel({ name: CHANNEL, bundles, base: import.meta.url })
  await joinChannel(hub.config, genesis)
  for (let start = 0; start < 2; start++) {
    await hub.start()
    await eventually(() => expect(statusOf(hub)).toMatchObject({ recovery: undefined, notReadyReason: undefined }))
  }
  await loseLedger(hub)
  await joinChannel(hub.config, genesis)
  await hub.start()
  await eventually(() => expect(statusOf(hub).notReadyReason).toContain('peer0.buyer, which does not answer'))
})

it('fetches the chain from a peer that calls, after the founding peers were replaced', async () => {
  await using consortium = await Consortium.create()
  const hub = await consortium.member('Hub', 'orderer0')
  const [buyer, seller] = [await consortium.member('Buyer', 'peer0'), await consortium.member('Seller', 'peer0')]
  await consortium.found()
  await buyer.place('peer1')
  await buyer.stop()
  await buyer.bundle()
  await buyer.start()
  await consortium.publish(buyer)
  buyer.nodes.delete('peer0')
  await buyer.start()
  await eventually(() => expect(buyer.network.peers[0]!.height(CHANNEL)).toBe(statusOf(hub).height))
  const { number } = await consortium.publish(buyer)
  await seller.stop()
  await loseLedger(hub)
  await recoverChannel(hub.config, CHANNEL, { lost: ['peer0.buyer', '@SellerMSP'] })
  await hub.start()
  await eventually(() => expect(statusOf(hub).notReadyReason).toBeUndefined())
  expect(statusOf(hub).height).toBe(number + 1)
})

it('waits for an anchor peer that no list has, and not for one that is listed', async () => {
  await using consortium = await Consortium.create()
  const hub = await consortium.member('Hub', 'orderer0')
  const [buyer] = [await consortium.member('Buyer', 'peer0'), await consortium.member('Seller', 'peer0')]
  await consortium.found()
  const anchors = [buyer.nodes.get('peer0')!, '127.0.0.1:9'].map(parseAddress)
  await consortium.update((config) => configEdits.setAnchorPeers(config, 'Buyer', anchors), [buyer])
  await loseLedger(hub)
  await hub.start()
  await eventually(() => expect(statusOf(hub).recovery).toMatchObject({ waitingFor: ['127.0.0.1:9@BuyerMSP'] }))
  await hub.stop()
  await recoverChannel(hub.config, CHANNEL, { lost: ['127.0.0.1:9@BuyerMSP'] })
  await hub.start()
  await eventually(() => expect(statusOf(hub).notReadyReason).toBeUndefined())
})
