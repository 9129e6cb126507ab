import type { BlockStore } from '@heddle/api/block-store'
import type { HistoryStore } from '@heddle/api/internal/ports/history'
import { keyHistory } from '@heddle/core/internal/commit/key-history'
import { createNetwork, defineChaincode, Tokens } from '@heddle/sdk'
import { historyPage } from '@heddle/sdk/inspect'
import type { HistoryOptions } from '@heddle/sdk/types'
import { BlockFileStore } from '@heddle/storage/internal/block-store/block-file-store'
import { afterAll, expect, it, vi } from 'vitest'

const VERSIONS = 230
const chaincode = defineChaincode({
  put: (stub) => stub.putState('k', 'v'),
  async count(stub, wanted) {
    let count = 0
    for await (const _ of stub.getHistoryForKey('k')) if (++count === Number(wanted)) break
    return count
  },
})
const read = vi.spyOn(BlockFileStore.prototype, 'envelope')
let blocks!: BlockStore
let index!: HistoryStore
const network = await createNetwork({
  organizations: ['Org1'],
  chaincodes: { c: { chaincode } },
  debug: false,
  overrides: {
    channel(container, { node }) {
      if (node.role !== 'peer') return
      container.wrap(Tokens.BlockStore, (store) => (blocks = store))
      container.wrap(Tokens.HistoryStore, (store) => (index = store))
    },
  },
})
afterAll(() => network.stop())
const contract = network.gateway('Org1').contract('c')
for (let i = 0; i < VERSIONS; i += 23) await Promise.all(Array.from({ length: 23 }, () => contract.submit('put')))
const positions = await index.writes('c', 'k', VERSIONS)

it('reads only a few transactions for a chaincode that wants the last change', async () => {
  for (const _ of ['from the blocks', 'from the cache']) await contract.evaluate('count', '1')
  expect(read).toHaveBeenCalledTimes(4)
  expect(String(await contract.evaluate('count', '1000'))).toBe(`${VERSIONS}`)
})

it.each([
  ['the built-in stores', (options: HistoryOptions) => keyHistory(index, blocks, 'c', 'k', options)],
  [
    'stores without the optional members',
    (options: HistoryOptions) =>
      keyHistory({ writes: (...args) => index.writes(...args) }, { get: (n) => blocks.get(n) }, 'c', 'k', options),
  ],
])('pages in both directions on %s', async (_, history) => {
  for (const oldestFirst of [false, true]) {
    const first = await historyPage(history, { oldestFirst, limit: 7 })
    const rest = await historyPage(history, { oldestFirst, limit: 1000, bookmark: first.bookmark })
    const versions = [...first.changes, ...rest.changes].map(({ version }) => version)
    expect([versions, rest.bookmark]).toEqual([oldestFirst ? positions.toReversed() : positions, undefined])
  }
  await expect(historyPage(history, { bookmark: '-1.0' })).rejects.toMatchObject({ code: 'CHAINCODE_BAD_ARGUMENT' })
})

it.each([false, true])('leaves out pruned blocks: oldest first %s', async (oldestFirst) => {
  const first = positions[30]!.blockNumber
  const { changes } = await historyPage(
    () => keyHistory(index, { first, get: (n) => blocks.get(n) }, 'c', 'k', { oldestFirst }),
    {},
  )
  expect(changes).toHaveLength(positions.filter(({ blockNumber }) => blockNumber >= first).length)
})
