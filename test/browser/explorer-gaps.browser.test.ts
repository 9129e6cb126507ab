import { serveExplorer } from '@heddle/explorer'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { expect, it } from 'vitest'

const chaincode = defineChaincode({
  async put(stub) {
    await stub.putState('tea', 'public')
    await stub.putPrivateData('prices', 'tea', '{}')
  },
})

it('the routes for state refuse a collection of which the peer lacks a value, and a search reports it as unfinished', async () => {
  const collections = [
    { name: 'prices', policy: "OR('Org1MSP.member', 'Org2MSP.member')", requiredPeerCount: 0, maxPeerCount: 0 },
  ]
  await using network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    chaincodes: { shop: { chaincode, collections, endorsement: "OR('Org1MSP.peer', 'Org2MSP.peer')" } },
    requireTwoPrivateCopies: false,
    log: { level: 'silent' },
  })
  // The only peer that has the value is gone when the transaction commits.
  const contract = network.gateway('Org1').contract('shop')
  const transaction = await contract.newProposal('put', { endorsingOrganizations: ['Org2MSP'] }).endorse()
  await network.peer('peer0.org2').stop()
  await (await transaction.submit()).getStatus()

  await using server = await serveExplorer({ development: [network.peer('peer0.org1').host] }, { port: 0 })
  const api = (path: string, body?: object) =>
    fetch(
      `${server.url}/api/channels/main/${path}`,
      body && { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) },
    )
  for (const response of [
    await api('chaincodes/shop/state?collection=prices'),
    await api('chaincodes/shop/state/value?collection=prices&key=tea'),
    await api('chaincodes/shop/state/query?collection=prices', { selector: {} }),
    await api('chaincodes/shop/tables/rows', {
      table: { name: 'prices', version: 1 },
      collection: 'prices',
      equal: [],
      bounds: {},
    }),
  ])
    expect(await response.json()).toMatchObject({ status: 503, code: 'PRIVATE_DATA_UNAVAILABLE' })
  expect((await api('chaincodes/shop/state/value?collection=prices&key=coffee')).status).toBe(404)
  expect(await (await api('search?q=tea')).json()).toEqual({
    matches: [{ kind: 'key', chaincode: 'shop', key: 'tea' }],
    unfinished: [{ chaincode: 'shop', collection: 'prices', parts: 'tea' }],
    gaps: [],
  })
})
