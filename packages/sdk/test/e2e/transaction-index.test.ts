import { createNetwork } from '@heddle/sdk'
import { MemoryBlockIndex } from '@heddle/storage/internal/block-store/memory-index'
import { expect, it, onTestFinished, vi } from 'vitest'
import { asset, text } from '../support/network/asset.fixture.ts'

const options = { organizations: ['Org1', 'Org2'], chaincodes: { asset: { chaincode: asset } }, base: import.meta.url }

it('offers no option to disable the index that peers use to detect replays', async () => {
  const blockStore = { use: 'files', options: { transactions: false } }
  await expect(createNetwork({ ...options, blockStore })).rejects.toMatchObject({ code: 'PLUGIN_BAD_OPTIONS' })
})

it('indexes transactions on peers and on orderers, and ignores a replay', async () => {
  await using network = await createNetwork(options)
  const add = vi.spyOn(MemoryBlockIndex.prototype, 'add')
  onTestFinished(() => add.mockRestore())
  const contract = network.gateway('Org1').contract('asset')
  const old = await contract.newProposal('put', 'a', 'old').endorse()
  await (await old.submit()).getStatus()
  await network.channel('main').synchronize()
  expect(add.mock.calls.map(([{ transactions }]) => transactions.length)).toEqual([1, 1, 1])
  await contract.submit('put', 'a', 'new')
  await old.submit()
  await contract.submit('put', 'b', 'after the replay')
  expect(text(await contract.evaluate('get', 'a'))).toBe('new')
})
