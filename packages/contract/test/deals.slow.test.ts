import sandbox from '@heddle/chaincode-sandbox'
import { createNetwork } from '@heddle/sdk'
import { it } from 'vitest'
import { checkDeal } from './deals.ts'

it.each([
  ['in workers', 'worker', 'default'],
  ['in the sandbox', sandbox, 'default'],
  ['on fabric-shim', 'inline', 'onShim'],
])('the parties of a record agree on its salt and their reads %s', async (_, chaincodeRuntime, name) => {
  await using network = await createNetwork({
    base: import.meta.url,
    organizations: ['Org1', 'Org2', 'Org3'],
    chaincodeRuntime,
    chaincodes: { deals: { module: './deals.fixture.ts', export: name } },
  })
  await checkDeal(network.gateway('Org1'))
})
