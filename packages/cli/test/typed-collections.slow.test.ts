import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import sandbox from '@heddle/chaincode-sandbox'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import deals from './deals.fixture.ts'

const prices = { name: 'prices', policy: "OR('FarmMSP.member')" }
const organizations = ['Farm', 'Rival']
const plain = defineChaincode({ read: (stub) => stub.getPrivateData('prices', 'k') })

let warnings: string[]
beforeEach(() => {
  warnings = []
  vi.spyOn(process, 'emitWarning').mockImplementation((message) => void warnings.push(String(message)))
})
afterEach(() => vi.restoreAllMocks())

const outsiderReads = (network: Network, chaincode = 'deals') =>
  network
    .gateway('Rival')
    .contract(chaincode)
    .evaluate('read', { endorsingOrganizations: ['FarmMSP'] })
    .then(
      () => true,
      (error: Error) => (error.message.includes('does not have read access') ? false : Promise.reject(error)),
    )

it.each([
  ['inline', 'inline'],
  ['a worker', 'worker'],
  ['the sandbox', sandbox],
])('closes a new collection of a typed contract in %s', async (_name, chaincodeRuntime) => {
  await using network = await createNetwork({
    base: import.meta.url,
    organizations,
    chaincodeRuntime,
    chaincodes: {
      deals: { module: './deals.fixture.ts', collections: [prices], organizations: ['Farm'], endorsement: prices.policy },
    },
  })
  expect([await outsiderReads(network), warnings]).toEqual([false, []])
})

it('closes it even if the metadata of the contract fails', async () => {
  const invoke: typeof deals.invoke = (stub) =>
    stub.getStringArgs()[0]!.endsWith('GetMetadata') ? Promise.reject(new Error('out of fuel')) : deals.invoke(stub)
  await using network = await createNetwork({
    organizations,
    chaincodes: { deals: { chaincode: { invoke }, collections: [prices] } },
  })
  expect(await outsiderReads(network)).toBe(false)
})

it('leaves other chaincode and an explicit choice alone', async () => {
  await using network = await createNetwork({
    organizations,
    chaincodes: {
      deals: { chaincode: deals, collections: [{ ...prices, memberOnlyRead: false }] },
      plain: { chaincode: plain, collections: [prices] },
    },
  })
  expect([await outsiderReads(network), await outsiderReads(network, 'plain'), warnings]).toEqual([true, true, []])
})

it('keeps a committed collection open with a warning, through a restart and an upgrade', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-collections-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const start = (collection: typeof prices & { memberOnlyRead?: boolean }) =>
    createNetwork({ organizations, storage: { folder }, chaincodes: { deals: { chaincode: deals, collections: [collection] } } })
  await (await start({ ...prices, memberOnlyRead: false })).stop()

  await using network = await start(prices)
  expect(warnings).toEqual([expect.stringContaining('collection prices of chaincode deals lacks memberOnlyRead')])
  await network.channel('main').deploy('deals', { collections: [{ ...prices, name: 'terms' }] })
  expect([await outsiderReads(network), warnings]).toEqual([true, [warnings[0], warnings[0]]])

  const { changes } = await network
    .channel('main')
    .deploy('deals', { collections: [{ ...prices, name: 'terms', memberOnlyRead: false }] })
  expect(changes).toMatchObject([{ setting: 'collections.terms.memberOnlyRead', from: 'true', to: 'false' }])
})
