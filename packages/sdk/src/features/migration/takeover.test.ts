import { expect, it } from 'vitest'
import { LocalTakeover, type LocalTakeoverDeps } from './takeover.ts'

it.each([
  ['is still being written', 6, 7],
  ['is durable', 9, 9],
])('reports a height that includes the block of its config when that block %s', async (_, durable, height) => {
  const host = { height: durable, tip: { lastConfig: 6 }, config: {}, epoch: { number: 0 }, status: () => ({}) }
  expect(await new LocalTakeover({ host } as LocalTakeoverDeps).status()).toMatchObject({ height })
})
