import { defineContract } from '@heddle/contract'
import * as z from 'zod'

const Asset = z.object({
  id: z.string(),
  owner: z.string(),
  status: z.enum(['open', 'closed']),
  cents: z.int(),
  note: z.string(),
})
const indexes = { byOwner: { fields: ['owner'] }, byStatus: { fields: ['status'] }, byCents: { fields: ['cents'] } }
const [Assets, Ids, returns] = [z.array(Asset), z.array(z.string()), z.int()]

export async function each(items, run) {
  for (const item of items) await run(item)
  return items.length
}

export default defineContract({
  name: 'typed',
  tables: { assets: { key: ['id'], value: Asset, indexes }, secrets: { key: ['id'], value: Asset, collection: 'shared' } },
  counters: ['views'],
  functions: {
    insert: { args: Assets, returns, run: (ctx, assets) => each(assets, (asset) => ctx.tables.assets.insert(asset)) },
    read: { readOnly: true, args: Ids, returns, run: (ctx, ids) => each(ids, (id) => ctx.tables.assets.require({ id })) },
    ofOwner: {
      readOnly: true,
      args: z.string(),
      returns,
      run: async (ctx, owner) => (await ctx.tables.assets.index('byOwner').list({ owner })).length,
    },
    list: { readOnly: true, returns, run: async (ctx) => (await ctx.tables.assets.list()).length },
    hide: {
      transient: { assets: Assets },
      returns,
      run: (ctx) => each(ctx.transient.assets, (asset) => ctx.tables.secrets.put(asset)),
    },
    add: {
      args: z.int(),
      returns,
      run: (ctx, length) => each([...Array(length).keys()], (i) => ctx.counters.views.add(1, `${i}`)),
    },
  },
})
