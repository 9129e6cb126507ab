import { defineContract } from '@heddle/contract'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, expect, it } from 'vitest'
import * as z from 'zod'

const OWN = '_implicit_org_Org1MSP'
const Price = z.object({
  item: z.string(),
  cents: z.bigint(),
  salt: z.string().optional(),
  terms: z.object({ days: z.int(), unit: z.string().default('kg') }),
})
const price = { item: 'coffee', cents: 4217n, terms: { days: 30, unit: 'kg' } }
const offer = { item: 'tea', cents: 9871n, terms: { days: 7 } }
const salted = { ...offer, salt: 's' }

type Body = (ctx: any) => unknown
let body: Body
const run = {
  args: z.union([Price, z.object({ item: z.string() }), z.array(z.int()), z.int()]).optional(),
  transient: { offer: Price.optional() },
  returns: z.any(),
  run: async (ctx: unknown) => (await body(ctx)) ?? null,
}
const trade = defineContract({
  name: 'trade',
  tables: {
    prices: { key: ['item'], value: Price, collection: OWN },
    watched: { key: ['item'], value: z.object({ item: z.string() }), collection: OWN },
    single: { key: [], value: z.union([z.int(), z.string(), z.array(z.string())]), collection: OWN },
    notes: { key: ['item'], value: z.object({ item: z.string(), more: z.unknown() }) },
  },
  events: { seen: z.any() },
  functions: { write: run, read: { ...run, readOnly: true }, reveal: { ...run, publishes: true } },
})

const untyped = defineChaincode({
  publish: (stub, text = '') => stub.putState('k', text),
  keep: (stub, text = '') => stub.putPrivateData(OWN, 'k', text),
  kept: (stub) => stub.getPrivateData(OWN, 'k'),
})

let network: Network
const propose = (name: string, action: Body, args?: unknown, transient?: object) => {
  body = action
  return (network.gateway('Org1').contract(trade).newProposal as any)[name](args, { transient })
}
beforeAll(async () => {
  network = await createNetwork({
    organizations: ['Org1'],
    debug: false,
    chaincodes: { trade: { chaincode: trade }, untyped: { chaincode: untyped } },
  })
  const seed = await propose('write', ({ tables }) => tables.prices.put(price)).endorse()
  await (await seed.submit()).getStatus()
})
afterAll(() => network?.stop())

const stored: Body = (ctx) => ctx.tables.prices.require({ item: 'coffee' })
const note = (ctx: any, more: unknown = {}) => ctx.tables.notes.put({ item: 'n', more })
const RECORD = 'contains a record of the private table prices'

it.each<[string, Body, string, unknown?, object?]>([
  ['a record as the argument', (ctx) => ctx.tables.prices.put(offer), `the argument ${RECORD}`, offer],
  ['a record as the result', (ctx) => note(ctx).then(() => stored(ctx)), `the result ${RECORD}`],
  [
    'a record within a text',
    async (ctx) => note(ctx, `stored ${JSON.stringify({ ...((await stored(ctx)) as object), cents: 4217 })}, {"ok"}`),
    `a public value ${RECORD}`,
  ],
  ['a record in an event', async (ctx) => ctx.emit.seen([{ was: await stored(ctx) }]), `an event ${RECORD}`],
  [
    'a record with further fields',
    async (ctx) => note(ctx, { ...((await stored(ctx)) as object), by: 'ann' }),
    `a public value ${RECORD}`,
  ],
  [
    'a record as text',
    async (ctx) => note(ctx, { text: JSON.stringify({ ...((await stored(ctx)) as object), cents: 4217 }) }),
    `a public value ${RECORD}`,
  ],
  [
    'a record through the stub',
    async (ctx) =>
      void ctx.stub.putState('k', Buffer.from(JSON.stringify({ ...((await stored(ctx)) as object), cents: '4217' }))),
    RECORD,
  ],
  ['a transient object', (ctx) => note(ctx, ctx.transient.offer), 'contains the transient value offer', undefined, { offer }],
])('refuses %s, unless the function publishes', async (_, action, message, args, transient) => {
  const error = await propose('write', action, args, transient)
    .endorse()
    .catch((thrown: Error) => thrown)
  expect(error.message).toContain(message)
  expect(error.message).not.toMatch(/4217|9871/)
  await propose('reveal', action, args, transient).endorse()
})

it.each<[string, string, Body, unknown?, object?]>([
  ['a field of a record', 'write', async (ctx) => ((await stored(ctx)) as typeof price).cents],
  ['a value of the stub', 'write', async (ctx) => (await ctx.stub.getPrivateData(OWN, 'k')).length],
  ['a check of a record in the argument', 'write', (ctx) => ctx.tables.prices.matches(salted), salted],
  ['a read-only use of a hash', 'read', (ctx) => ctx.tables.prices.has({ item: 'coffee' })],
  ['a read-only call with transient data', 'read', () => 1, undefined, { offer }],
  ['a read-only call with an undeclared field', 'read', () => 1, { item: 'coffee', secret: 1 }],
])('evaluates %s, but does not submit it', async (_, name, action, args, transient) => {
  await propose(name, action, args, transient).evaluate()
  await expect(propose(name, action, args, transient).endorse()).rejects.toThrow('evaluate the function instead')
})

it('endorses what shares only some fields with a secret, or only a key', async () => {
  const action: Body = async (ctx) => {
    const { item, cents } = (await stored(ctx)) as typeof price
    await ctx.tables.watched.put({ item })
    await note(ctx, { item, cents, terms: ctx.transient.offer.terms })
    return cents
  }
  expect(String((await propose('write', action, { item: 'coffee' }, { offer }).endorse()).getResult())).toContain('4217')
})

const commit = async (action: Body) => (await (await propose('write', action).endorse()).submit()).getStatus()
const setSingle = (value: unknown) => commit((ctx) => ctx.tables.single.put(value))

it('lets no caller test guesses of a record that is a single value', async () => {
  await setSingle(123457)
  const store =
    (value: unknown): Body =>
    async (ctx) =>
      note(ctx, value ?? (await ctx.tables.single.get({})))
  const guess: Body = (ctx) => ctx.tables.single.get({}).then(() => note(ctx, [123456, 123457]))
  await propose('write', guess, [123456, 123457]).endorse()
  await expect(propose('write', store(undefined), [123456]).endorse()).rejects.toThrow('a public value contains a record')
  await expect(propose('write', (ctx) => ctx.tables.single.put(765432), 765432).endorse()).rejects.toThrow(
    'the argument contains',
  )
  await setSingle('active')
  await propose('write', (ctx) => ctx.tables.single.get({}).then(() => note(ctx, 'active'))).endorse()
})

it.each([['my secret diagnosis'], [['first secret', 'second secret']]])('refuses the record %j within a text', async (value) => {
  await setSingle(value)
  const action: Body = async (ctx) => ctx.emit.seen(`read ${await ctx.tables.single.get({})} today`)
  await expect(propose('write', action).endorse()).rejects.toThrow('an event contains a record')
})

it('follows a secret into an untyped callee, and out of it', async () => {
  const json = '{"item":"coffee","cents":"4217","terms":{"days":30,"unit":"kg"}}'
  const pass =
    (name: string): Body =>
    async (ctx) => {
      await stored(ctx)
      await ctx.stub.invokeChaincode('untyped', [name, json], '')
    }
  await expect(propose('write', pass('publish')).endorse()).rejects.toThrow(`a callee writes ${RECORD}`)
  await commit(pass('keep'))
  const read: Body = async (ctx) => String((await ctx.stub.invokeChaincode('untyped', ['kept'], '')).payload)
  await expect(propose('read', read).endorse()).rejects.toThrow('evaluate the function instead')
})

it('gives a receipt for a read of public data', async () => {
  expect((await propose('read', (ctx) => ctx.tables.notes.list()).receipt()).length).toBeGreaterThan(0)
})
