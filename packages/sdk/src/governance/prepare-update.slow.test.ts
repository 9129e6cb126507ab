import { createNetwork, startNetwork } from '@heddle/sdk'
import { prepareUpdate } from '@heddle/sdk/admin'
import { expect, it } from 'vitest'
import { CHANNEL, Consortium } from '../../test/support/network/consortium.fixture.ts'

it('admits a member by a document that organizations sign in turn, although the channel changes in between', async () => {
  await using consortium = await Consortium.create()
  const [buyer, seller] = [await consortium.member('Buyer', 'peer0', 'orderer0'), await consortium.member('Seller', 'peer0')]
  await consortium.found()
  await buyer.network.channel(CHANNEL).setBatchTimeout(300)
  const carrier = await consortium.member('Carrier', 'peer0')
  const proposed = await prepareUpdate(buyer.network, CHANNEL, { add: [await carrier.bundle()] })
  expect(proposed).toMatchObject({ signedBy: ['BuyerMSP'], missing: [{ policy: '/Channel/Application/Admins' }] })
  await expect(proposed.submit()).rejects.toMatchObject({ code: 'CONFIG_UPDATE_NOT_AUTHORIZED' })
  const document = await proposed.export()
  await buyer.network.channel(CHANNEL).setBatchTimeout(400)

  await using office = await startNetwork(seller.config, { only: [] })
  const altered = await prepareUpdate(office, CHANNEL, { document: document.replace('MAJORITY Endorsement', 'ANY Endorsement') })
  expect(altered.signedBy).toEqual(['SellerMSP'])
  expect(altered.changes.join()).toContain('ANY Endorsement')
  const reviewed = await prepareUpdate(office, CHANNEL, { document })
  expect(reviewed).toMatchObject({ changes: proposed.changes, signedBy: ['BuyerMSP', 'SellerMSP'], missing: [] })
  const result = await reviewed.submit()
  await seller.network.peers[0]!.reach(CHANNEL, result.blockNumber + 1)
  expect(seller.network.channel(CHANNEL).config.membership.mspIds).toContain('CarrierMSP')
  const repeated = await prepareUpdate(office, CHANNEL, { document })
  expect(repeated.changes).toEqual([])
  for (const each of [repeated, reviewed]) expect((await each.submit()).blockNumber).toBe(result.blockNumber)
})

it('refuses bad options and documents with a code', async () => {
  await using network = await createNetwork({ organizations: ['Org1'] })
  for (const [options, code] of [
    [{}, 'CONFIG_UPDATE_NO_CHANGE'],
    [{ signedby: ['Org1'] }, 'NETWORK_BAD_ARGUMENT'],
    [{ remove: 'Org1' }, 'NETWORK_BAD_ARGUMENT'],
    [{ remove: ['Org7'] }, 'NETWORK_BAD_ARGUMENT'],
    [{ set: [7] }, 'NETWORK_BAD_ARGUMENT'],
    [{ document: '{' }, 'CONFIG_UPDATE_MALFORMED'],
    [{ document: '' }, 'CONFIG_UPDATE_MALFORMED'],
    [{ set: ["Application/Admins=OR('Nobody.admin')"] }, 'CONFIG_UPDATE_LOCKS_OUT'],
  ] as const)
    await expect(prepareUpdate(network, 'main', options as never), JSON.stringify(options)).rejects.toMatchObject({ code })
})
