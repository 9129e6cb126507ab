import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import sandbox from '@heddle/chaincode-sandbox'
import { createNetwork } from '@heddle/sdk'
import { expect, it, onTestFinished, vi } from 'vitest'
import deals from './deals.fixture.ts'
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

it("restores a party's lost copy from another party", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-deals-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const options = { organizations: ['Org1', 'Org2', 'Org3'], storage: { folder }, chaincodes: { deals: { chaincode: deals } } }
  const deal = { id: 'd', buyer: 'Org1MSP', seller: 'Org2MSP', cents: 5n, note: '' }
  {
    await using network = await createNetwork(options)
    await network.gateway('Org1').contract(deals).submit.agree(undefined, { transient: { deal } })
    await network.channel('main').synchronize()
  }
  for (const peer of ['peer0.org1', 'peer0.org3']) rmSync(join(folder, 'nodes', peer, 'ledgers'), { recursive: true })
  await using network = await createNetwork(options)
  await network.channel('main').synchronize()
  const { submit, evaluate } = network.gateway('Org1').contract(deals)
  await vi.waitFor(async () => expect(await evaluate.list()).toEqual([deal]), 60_000)
  await submit.double({ id: 'd' })
  expect(await network.gateway('Org3').contract(deals).evaluate.list()).toEqual([])
})
