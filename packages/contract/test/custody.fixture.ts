import { defineContract } from '@heddle/contract'
import * as v from 'valibot'
import * as z from 'zod'

const Lot = z.object({ farm: z.string(), number: z.int(), kilos: z.number().positive(), holder: z.string() })
const LotKey = Lot.pick({ farm: true, number: true })
const Price = v.strictObject({ cents: v.number(), rebates: v.optional(v.record(v.string(), v.number())) })

export const collections = [{ name: 'deals', policy: "OR('FarmMSP.member', 'MillMSP.member')" }]

/** Uses both libraries, and every part of the context. */
export default defineContract({
  name: 'custody',
  tables: {
    lots: { key: ['farm', 'number'], value: Lot },
    prices: { key: ['deal'], value: v.object({ deal: v.string(), ...Price.entries }), collection: 'deals' },
  },
  events: { registered: Lot, offered: v.object({ deal: v.string() }) },
  errors: { NotHolder: z.object({ holder: z.string() }) },
  functions: {
    register: {
      args: z.object({ farm: z.string(), kilos: z.array(z.number().positive()) }),
      returns: z.array(Lot),
      async run(ctx, { farm, kilos }) {
        for (const each of kilos) {
          const lot = { farm, number: (await ctx.tables.lots.list({ farm })).length + 9, kilos: each, holder: ctx.caller.mspId }
          await ctx.tables.lots.insert(lot)
          ctx.emit.registered(lot)
        }
        return ctx.tables.lots.list({ farm })
      },
    },
    offer: {
      args: LotKey.extend({ deal: z.string() }),
      transient: { price: Price, note: z.string().optional() },
      returns: Lot,
      async run(ctx, { deal, ...key }) {
        const lot = await ctx.tables.lots.require(key)
        if (lot.holder !== ctx.caller.mspId) throw ctx.errors.NotHolder({ holder: lot.holder })
        await ctx.tables.prices.insert({ deal, ...ctx.transient.price })
        await ctx.tables.lots.setEndorsers(key, ['FarmMSP'])
        ctx.emit.offered({ deal })
        return lot
      },
    },
    remove: {
      args: LotKey,
      returns: z.array(z.int()),
      async run({ tables }, key) {
        await tables.lots.delete(key)
        return (await tables.lots.list({ farm: key.farm })).map(({ number }) => number)
      },
    },
    forget: { args: v.object({ deal: v.string() }), run: (ctx, key) => ctx.tables.prices.purge(key) },
    prices: {
      readOnly: true,
      returns: v.array(v.number()),
      run: async (ctx) => (await ctx.tables.prices.list()).map(({ cents }) => cents),
    },
    checkPrice: {
      readOnly: true,
      args: v.object({ deal: v.string(), cents: v.number() }),
      run: async (ctx, price) => void (await ctx.tables.prices.has(price)),
    },
    page: {
      readOnly: true,
      args: z.object({ farm: z.string(), from: LotKey.optional() }),
      returns: z.object({ values: z.array(Lot), next: LotKey.optional() }),
      run: (ctx, { farm, from }) => ctx.tables.lots.page({ prefix: { farm }, size: 2, from }),
    },
    history: {
      readOnly: true,
      args: LotKey,
      returns: z.array(z.number().nullable()),
      run: async (ctx, key) => (await ctx.tables.lots.history(key)).map(({ value }) => value?.kilos ?? null),
    },
    whoami: {
      readOnly: true,
      returns: z.object({ id: z.string(), name: z.string(), role: z.string().optional(), time: z.number() }),
      run: ({ caller: { id, name, attributes }, time }) => ({ id, name, role: attributes.role, time: time.getTime() }),
    },
  },
})
