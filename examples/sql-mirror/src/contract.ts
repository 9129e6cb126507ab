import { defineContract } from '@heddle/contract'
import * as z from 'zod'

const Lot = z.object({ id: z.string(), kilos: z.int().positive(), holder: z.string() })

export default defineContract({
  name: 'custody',
  tables: { lots: { key: ['id'], value: Lot } },
  functions: {
    register: {
      args: z.array(Lot),
      run: async (ctx, lots) => void (await Promise.all(lots.map((lot) => ctx.tables.lots.insert(lot)))),
    },
    hand: {
      args: z.object({ id: z.string(), to: z.string() }),
      run: async (ctx, { id, to }) => ctx.tables.lots.put({ ...(await ctx.tables.lots.require({ id })), holder: to }),
    },
    consume: { args: z.string(), run: (ctx, id) => ctx.tables.lots.delete({ id }) },
    list: { readOnly: true, returns: z.array(Lot), run: (ctx) => ctx.tables.lots.list() },
  },
})
