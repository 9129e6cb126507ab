import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { BlockStore } from '@heddle/api/block-store'
import { createNetwork, defineChaincode, Tokens } from '@heddle/sdk'
import { LevelBlockIndex } from '@heddle/storage/internal/block-store/level-index'
import { expect, it, onTestFinished, vi } from 'vitest'

const BLOCKS = 80
const chaincode = defineChaincode({ put: (stub, value) => stub.putState('k', value) })

it.each([0, 20_000])('a series of blocks with values of %i bytes is read ahead, but not past a damaged one', async (size) => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-ahead-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  let blocks!: BlockStore
  await using network = await createNetwork({
    organizations: ['Org1'],
    chaincodes: { c: { chaincode } },
    storage: { folder },
    limits: { scrubPercent: 0 },
    log: { level: 'silent' },
    overrides: {
      channel(container, { node }) {
        if (node.role === 'peer') container.wrap(Tokens.BlockStore, (store) => (blocks = store))
      },
    },
  })
  const first = network.channel('main').height
  for (let i = 0; i < BLOCKS; i++) await network.gateway('Org1').contract('c').submit('put', `value ${i}.`.padEnd(size))
  const file = join(folder, 'nodes/peer0.org1/ledgers/main/blocks/blocks-000000')
  const bytes = await readFile(file)
  bytes[bytes.indexOf('value 60.')]! ^= 1
  await writeFile(file, bytes)

  using lookups = vi.spyOn(LevelBlockIndex.prototype, 'block')
  for (let i = 0; i < 60; i++) {
    const block = (await blocks.get(first + i))!
    expect(Buffer.from(block.data[0]!).includes(`value ${i}.`)).toBe(true)
    // A stalled stream keeps its block, which must not keep the others.
    expect(block.data[0]!.buffer.byteLength).toBeLessThan(2 * block.dataBytes)
  }
  expect(lookups.mock.calls.length).toBeLessThan(30)
  await expect(blocks.get(first + 60)).rejects.toMatchObject({ code: 'LEDGER_BLOCK_CORRUPT' })
})
