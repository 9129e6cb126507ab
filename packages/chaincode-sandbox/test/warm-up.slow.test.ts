import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { invoke, SandboxFixture } from './support/sandbox-fixture.ts'

const peer = new SandboxFixture()
afterAll(() => peer[Symbol.asyncDispose]())
symlinkSync(join(import.meta.dirname, '../../../node_modules'), join(peer.folder, 'node_modules'))

const CONTRACT = `import { defineContract } from '@heddle/contract'
  import * as z from 'zod'
  let serial = 0
  const Order = z.object({ id: z.int().default(() => ++serial), lines: z.array(z.object({ item: z.string(), count: z.int() })) })
  const contract = defineContract({ name: 'orders', functions: { echo: { readOnly: true, args: Order, returns: Order, run: (_, order) => order } } })`
const CALL = ['echo', '{"lines":[{"item":"tea","count":2}]}']

it("compiles a typed contract's parsers once, without running any of its own code", async () => {
  const cold = await invoke(await peer.load({ 'index.mjs': `${CONTRACT}\nexport default { invoke: contract.invoke }` }), CALL)
  const coldFuel = peer.fuelUsed
  const warm = await invoke(await peer.load({ 'index.mjs': `${CONTRACT}\nexport default contract` }), CALL)
  expect([warm.text, cold.text]).toEqual(Array(2).fill('{"id":1,"lines":[{"count":2,"item":"tea"}]}'))
  expect(peer.fuelUsed).toBeLessThan(coldFuel / 3)
})

it('runs a chaincode whose warm-up exceeds the limits from the state before it', async () => {
  const main = `let turns = 0\nexport default { invoke: () => String(turns), [Symbol.for('heddle.warmUp')]() { for (;;) turns++ } }`
  expect((await invoke(await peer.load({ 'index.mjs': main }), [])).text).toBe('0')
})
