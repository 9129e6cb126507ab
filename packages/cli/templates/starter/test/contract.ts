import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createNetwork } from '@heddle/sdk'
import contract from '../src/contract.ts'

test('only the owner transfers an asset', async (t) => {
  const network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    // Given a module, the network also finds results that depend on the module's variables.
    chaincodes: { assets: { module: '../src/contract.ts' } },
    base: import.meta.url,
  })
  t.after(() => network.stop())
  const assets = network.gateway('Org1').contract(contract)

  await assets.submit.create({ id: 'a1', color: 'blue' })
  assert.equal((await assets.submit.transfer({ id: 'a1', to: 'Org2MSP' })).owner, 'Org2MSP')
  await assert.rejects(assets.submit.transfer({ id: 'a1', to: 'Org1MSP' }), {
    reason: { name: 'NotOwner', data: { owner: 'Org2MSP' } },
  })
})
