import { defineContract } from '@heddle/contract'
import * as z from 'zod'

const Deal = z.object({ id: z.string(), buyer: z.string(), seller: z.string(), cents: z.bigint(), note: z.string() })
const ById = Deal.pick({ id: true })

const deals = defineContract({
  name: 'deals',
  tables: { deals: { key: ['id'], value: Deal, visibleTo: (deal) => [deal.buyer, deal.seller] } },
  functions: {
    agree: { transient: { deal: Deal }, run: (ctx) => ctx.tables.deals.insert(ctx.transient.deal) },
    double: {
      args: ById,
      async run({ tables }, key) {
        const deal = await tables.deals.require(key)
        await tables.deals.put({ ...deal, cents: 2n * deal.cents })
      },
    },
    purge: { args: ById, run: (ctx, key) => ctx.tables.deals.purge(key) },
    list: { readOnly: true, returns: z.array(Deal), run: (ctx) => ctx.tables.deals.list() },
    disclose: { readOnly: true, args: ById, returns: z.string(), run: (ctx, key) => ctx.tables.deals.disclose(key) },
    verify: {
      readOnly: true,
      transient: { text: z.string() },
      returns: Deal,
      run: (ctx) => ctx.tables.deals.verify(ctx.transient.text),
    },
  },
})
export default deals

// Without `invoke`, Heddle runs it on fabric-shim's own stub.
export const onShim = { Init: deals.Init, Invoke: deals.Invoke }
