import { defineContract } from '@heddle/contract'
import * as z from 'zod'

const Asset = z.object({ id: z.string().min(1), color: z.string(), owner: z.string() })

export default defineContract({
  name: 'assets',
  tables: { assets: { key: ['id'], value: Asset } },
  events: { transferred: Asset },
  errors: { NotOwner: z.object({ owner: z.string() }) },
  functions: {
    create: {
      args: Asset.omit({ owner: true }),
      async run(ctx, asset) {
        await ctx.tables.assets.insert({ ...asset, owner: ctx.caller.mspId })
      },
    },
    transfer: {
      args: z.object({ id: z.string(), to: z.string() }),
      returns: Asset,
      async run(ctx, { id, to }) {
        const asset = await ctx.tables.assets.require({ id })
        if (asset.owner !== ctx.caller.mspId) throw ctx.errors.NotOwner({ owner: asset.owner })
        asset.owner = to
        await ctx.tables.assets.put(asset)
        ctx.emit.transferred(asset)
        return asset
      },
    },
    list: { readOnly: true, returns: z.array(Asset), run: (ctx) => ctx.tables.assets.list() },
  },
})
