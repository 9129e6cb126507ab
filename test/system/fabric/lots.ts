// Three versions of a typed contract. The second would lose a field, and the third converts it.
import { defineContract } from '@heddle/contract'
import * as z from 'zod'

const InKilos = z.object({ id: z.string(), kilos: z.int() })
const InGrams = z.object({ id: z.string(), grams: z.int() })

export const first = defineContract({
  name: 'lots',
  tables: { lots: { key: ['id'], value: InKilos } },
  functions: { put: { args: InKilos, run: (ctx, lot) => ctx.tables.lots.put(lot) } },
})

export const lossy = defineContract({ name: 'lots', tables: { lots: { key: ['id'], value: InGrams } }, functions: {} })

export const upgraded = defineContract({
  name: 'lots',
  tables: {
    lots: {
      key: ['id'],
      value: InGrams,
      upgrades: [({ id, kilos }: z.infer<typeof InKilos>) => ({ id, grams: kilos * 1000 })],
    },
  },
  functions: {
    get: { readOnly: true, args: z.string(), returns: InGrams.optional(), run: (ctx, id) => ctx.tables.lots.get({ id }) },
    remove: { args: z.string(), run: (ctx, id) => ctx.tables.lots.delete({ id }) },
  },
})
