import { defineContract } from '@heddle/contract'
import * as z from 'zod'

const Lot = z.object({
  id: z.int(),
  title: z.string(),
  status: z.enum(['open', 'sold']),
  price: z.number(),
  featured: z.boolean().optional(),
  origin: z.object({ country: z.string(), farm: z.string().optional() }).optional(),
})

const Category = z.object({
  name: z.string(),
  get parent() {
    return Category.optional()
  },
})

const Consignment = z.object({
  seller: z.object({ name: z.string().describe('As on the invoice.'), phone: z.string().nullable() }),
  lots: z.array(Lot),
  category: Category.optional(),
  delivery: z.discriminatedUnion('by', [
    z.object({ by: z.literal('pickup') }),
    z.object({ by: z.literal('ship'), port: z.string() }),
  ]),
  labels: z.record(z.string(), z.string()).optional(),
})

const indexes = {
  byPrice: { fields: ['status', 'price'], order: { price: 'desc' } },
  byTitle: { fields: ['title'], unique: true },
} as const

/** The second release of the auction has another version of its lots, and therefore new indexes. */
export const auction = (upgrades: readonly ((lot: object) => object)[] = []) =>
  defineContract({
    name: 'auction',
    tables: {
      lots: {
        key: ['id'],
        value: Lot,
        upgrades,
        indexes,
      },
      bids: { key: ['lot'], value: z.object({ lot: z.int(), cents: z.int() }), collection: 'sealed' },
    },
    counters: ['bids'],
    functions: {
      list: {
        args: z.array(Lot),
        async run(ctx, lots) {
          for (const lot of lots) await ctx.tables.lots.put(lot)
        },
      },
      bid: {
        args: z.object({ lot: z.int() }),
        transient: { cents: z.int() },
        async run(ctx, { lot }) {
          await ctx.tables.bids.put({ lot, ...ctx.transient })
          await ctx.counters.bids.add(1)
        },
      },
      preview: {
        readOnly: true,
        args: Consignment,
        transient: { reserve: z.object({ cents: z.int(), isFirm: z.boolean() }) },
        returns: z.unknown(),
        run: (ctx, consignment) => ({ ...consignment, ...ctx.transient }),
      },
    },
  })
