import { type Context, defineContract, type Stub } from '@heddle/contract'
import * as z from 'zod'

const Old = z.object({ id: z.string(), code: z.string().optional(), status: z.string(), dollars: z.number() })
const Item = Old.omit({ dollars: true }).extend({ cents: z.number() })
const ById = Item.pick({ id: true })
const Bounds = z.object({ gt: z.number(), gte: z.number(), lt: z.number(), lte: z.number() }).partial()

const model = {
  tables: {
    items: {
      key: ['id'],
      value: Item,
      indexes: { byPrice: { fields: ['status', 'cents'], order: { cents: 'desc' } }, byCode: { fields: ['code'], unique: true } },
      upgrades: [({ dollars, ...rest }: z.infer<typeof Old>) => ({ ...rest, cents: 100 * dollars })],
    },
    officers: { key: ['id'], value: ById },
  },
  counters: ['votes'],
  errors: { Forbidden: z.object({}) },
} as const

interface ShimIterator {
  next(): Promise<{ done?: boolean }>
  close(): Promise<unknown>
}

/** Access checks that refuse. Each takes longer than the write that follows it. */
const CHECKS = {
  async table(ctx: Context<typeof model>) {
    for (const id of ['a', 'b', 'c']) await ctx.tables.officers.has({ id })
    for (let i = 0; i < 300; i++) await null
    throw ctx.errors.Forbidden({})
  },
  async stub(ctx: Context<typeof model>) {
    for (const id of ['a', 'b', 'c']) await ctx.stub.getState(id)
    for await (const _ of ctx.stub.getStateByRange('x', 'y')) return
    throw ctx.errors.Forbidden({})
  },
  async iterator(ctx: Context<typeof model>) {
    const iterator = await (ctx.stub.getStateByPartialCompositeKey('items', []) as unknown as Promise<ShimIterator>)
    while (!(await iterator.next()).done);
    await iterator.close()
    throw ctx.errors.Forbidden({})
  },
  require: async (ctx: Context<typeof model>) => void (await ctx.tables.officers.require({ id: 'nobody' })),
  failedRead: async (ctx: Context<typeof model>) => void (await ctx.tables.officers.has({ id: 'x'.repeat(70_000) })),
  failedStub: async (ctx: Context<typeof model>) => void (await ctx.stub.getPrivateData('unknown', 'x')),
  badStubCall: async (ctx: Context<typeof model>) => void ctx.stub.createCompositeKey('acl', ['\0']),
  badQuery: async (ctx: Context<typeof model>) => void (await ctx.tables.items.index('byPrice').list({}, { limit: -1 })),
  unthrown: async (ctx: Context<typeof model>) => void ctx.errors.Forbidden({}),
}

/** Version 2 of the table. */
const current = defineContract({
  name: 'market',
  ...model,
  functions: {
    putOld: { args: z.array(Old.loose()), run() {} },
    write: {
      args: z.object({ put: z.array(Item), remove: z.array(z.string()).default([]), endorsers: z.array(z.string()).optional() }),
      returns: z.array(z.string()),
      async run({ tables: { items } }, { put, remove, endorsers }) {
        for (const id of remove) await items.delete({ id })
        for (const item of put) await items.put(item)
        if (endorsers !== undefined) for (const item of put) await items.setEndorsers(item, endorsers)
        return []
      },
    },
    replaceBest: {
      args: Item,
      returns: z.array(z.string()),
      async run({ tables: { items } }, item) {
        const best = await items.index('byPrice').first({ status: item.status })
        if (best !== undefined) await items.delete(best)
        await items.insert(item)
        return (await items.index('byPrice').list({ status: item.status }, { limit: 2 })).map(({ id }) => id)
      },
    },
    page: {
      readOnly: true,
      args: z.object({ status: z.string(), cents: Bounds.default({}), size: z.int().default(100), from: z.string().optional() }),
      returns: z.object({ values: z.array(Item), next: z.string().optional() }),
      run: (ctx, { status, cents, ...page }) => ctx.tables.items.index('byPrice').page({ status, cents }, page),
    },
    byCode: {
      readOnly: true,
      args: z.string(),
      returns: z.string().optional(),
      run: async (ctx, code) => (await ctx.tables.items.index('byCode').first({ code }))?.id,
    },
    matches: { readOnly: true, args: Item, returns: z.boolean(), run: (ctx, item) => ctx.tables.items.matches(item) },
    history: {
      readOnly: true,
      args: ById,
      returns: z.array(z.number().nullable()),
      run: async (ctx, key) => (await ctx.tables.items.history(key)).map(({ value }) => value?.cents ?? null),
    },
    /** For each index entry, whether it has a key policy. */
    entries: {
      readOnly: true,
      returns: z.array(z.boolean()),
      async run({ stub }) {
        const keys: string[] = []
        for await (const { key } of stub.getStateByRange('heddle/index/', 'heddle/index0')) keys.push(key)
        return Promise.all(keys.map(async (key) => Boolean((await stub.getStateValidationParameter(key))?.length)))
      },
    },
    vote: {
      args: z.object({ id: z.string().optional(), amounts: z.array(z.number()) }),
      async run(ctx, { id, amounts }) {
        for (const amount of amounts) await ctx.counters.votes.add(amount, id)
      },
    },
    votes: { readOnly: true, args: z.string().optional(), returns: z.int(), run: (ctx, id) => ctx.counters.votes.get(id) },
    forgetAwait: {
      args: z.object({
        check: z.enum([
          'table',
          'stub',
          'iterator',
          'require',
          'unthrown',
          'failedRead',
          'failedStub',
          'badStubCall',
          'badQuery',
        ]),
        dismiss: z.boolean().default(false),
      }),
      async run(ctx, { check, dismiss }) {
        // The handler only keeps the test runner from seeing an unhandled rejection.
        CHECKS[check](ctx).catch((error) => dismiss && ctx.dismiss(error))
        await ctx.counters.votes.add(1, 'unchecked')
      },
    },
  },
})

/** Writes as version 1 did, which had no indexes. */
async function putOld(stub: Stub) {
  for (const item of JSON.parse(stub.getStringArgs()[1]!))
    await stub.putState(stub.createCompositeKey('items', [item.id]), Buffer.from(JSON.stringify(item)))
  return { status: 200, message: '', payload: Buffer.alloc(0) }
}
const either = (entry: 'invoke' | 'Invoke') => (stub: Stub) =>
  stub.getStringArgs()[0] === 'putOld' ? putOld(stub) : current[entry](stub)
const market: typeof current = { ...current, invoke: either('invoke'), Invoke: either('Invoke') }
export default market

// Without `invoke`, Heddle runs it on fabric-shim's own stub.
export const onShim = { Init: market.Init, Invoke: market.Invoke }
