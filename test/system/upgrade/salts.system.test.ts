// @module-tag extended

import { mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeAll, expect, it, onTestFinished } from 'vitest'
import { Child } from '../../../packages/testkit/src/child.ts'
import { root } from '../../source-tree.ts'
import { builtRelease } from '../support/last-release.ts'

/** Writes a record, and prints its stored JSON and whether another price matches. */
const PROGRAM = `
import { defineContract } from '@heddle/contract'
import { createNetwork } from '@heddle/sdk'
import * as z from 'zod'

const Price = z.object({ item: z.string(), cents: z.int() })
const chaincode = defineContract({
  name: 'trade',
  tables: { prices: { key: ['item'], value: Price, collection: 'deals' } },
  functions: {
    quote: { transient: { price: Price }, run: (ctx) => ctx.tables.prices.put(ctx.transient.price) },
    matches: { readOnly: true, returns: z.boolean(), run: (ctx) => ctx.tables.prices.matches({ item: 'tea', cents: 1 }) },
    stored: {
      readOnly: true,
      returns: z.string(),
      run: async ({ stub }) => Buffer.from(await stub.getPrivateData('deals', stub.createCompositeKey('prices', ['tea']))).toString(),
    },
  },
})
const collections = [{ name: 'deals', policy: "OR('AMSP.member', 'BMSP.member')" }]
const network = await createNetwork({
  organizations: ['A', 'B'],
  storage: { folder: 'data' },
  log: { level: 'silent' },
  chaincodes: { trade: { chaincode, collections, sequence: Number(process.argv[2]) } },
})
const { submit, evaluate } = network.gateway('A').contract(chaincode)
await submit.quote(undefined, { transient: { price: { item: 'tea', cents: 5 } } })
console.log(JSON.stringify([JSON.parse(await evaluate.stored()), await evaluate.matches().catch((error) => error.reason.name)]))
await network.stop()
`

beforeAll(() => void builtRelease())

it('private records get salts with the next deployment, and not with an upgrade of the peers', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-salts-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  await writeFile(join(folder, 'program.mjs'), PROGRAM)
  const run = async (release: string, sequence: number): Promise<unknown> => {
    await rm(join(folder, 'node_modules'), { force: true })
    await symlink(join(release, 'node_modules'), join(folder, 'node_modules'), 'junction')
    return JSON.parse(await Child.node('the program', join(folder, 'program.mjs'), [`${sequence}`], { cwd: folder }).output())
  }
  const record = { item: 'tea', cents: 5 }
  expect(await run(builtRelease(), 1)).toEqual([record, false])
  expect(await run(root, 1)).toEqual([record, false])
  const salted = [{ ...record, $salt: expect.any(String) }, 'InvalidDisclosure']
  expect(await run(root, 2)).toEqual(salted)
  expect(await run(root, 2)).toEqual(salted)
})
