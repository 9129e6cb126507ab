import { randomUUID } from 'node:crypto'
import { defineContract } from '@heddle/contract'
import { createNetwork, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, expect, it } from 'vitest'
import * as z from 'zod'

const Row = z.object({ owner: z.string(), tradeId: z.string(), name: z.string().toLowerCase(), cents: z.int() })
const visibleTo = ({ owner }: { owner: string }) => [owner]
const contract = defineContract({
  name: 'keys',
  tables: {
    byId: { key: ['owner', 'tradeId'], value: Row, visibleTo },
    byName: { key: ['name'], value: Row, visibleTo },
    byCents: { key: ['cents'], value: Row, visibleTo },
  },
  functions: {
    put: {
      args: z.object({ table: z.enum(['byId', 'byName', 'byCents']), shown: z.string().optional() }),
      transient: { row: Row },
      run: (ctx, { table }) => ctx.tables[table].put(ctx.transient.row),
    },
    putFixed: { transient: { row: Row }, run: (ctx) => ctx.tables.byName.put({ ...ctx.transient.row, name: 'latest' }) },
  },
})

let network: Network
beforeAll(async () => {
  network = await createNetwork({ organizations: ['A'], chaincodes: { keys: { chaincode: contract } } })
})
afterAll(() => network.stop())

const withRow = (name: string) => ({ transient: { row: { owner: 'AMSP', tradeId: 'T1', name, cents: 420 } } })
const submit = () => network.gateway('A').contract(contract).submit

it.each([
  ['byName', 'Alice.Smith@example.com'],
  ['byName', 'Zoë "Z" Ng'],
  ['byName', 'by'],
  ['byCents', 'Alice'],
] as const)('refuses a key of %s that only the transient data has, %#', async (table, name) => {
  const { message } = await submit()
    .put({ table }, withRow(name))
    .then(
      () => new Error('committed'),
      (error) => error,
    )
  expect(message).toContain('comes from transient data')
  expect(message).not.toMatch(/alice|420/i)
})

it('accepts an ID, a party, a random key, a constant and a key that the argument shows', async () => {
  await submit().put({ table: 'byId' }, withRow('Alice'))
  await submit().put({ table: 'byName' }, withRow(randomUUID()))
  await submit().put({ table: 'byName' }, withRow('UDAkkySkPxjsoFZTIQxwV'))
  await submit().putFixed(undefined, withRow('Alice'))
  await submit().put({ table: 'byName', shown: 'Coffee' }, withRow('Coffee'))
  // The ledger has the hash of this key already.
  await expect(submit().put({ table: 'byName' }, withRow('Coffee'))).resolves.toBeUndefined()
})
