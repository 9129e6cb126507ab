import { defineContract } from '@heddle/contract'
import * as z from 'zod'

const Transfer = z.object({ id: z.string(), owner: z.string() })
const Asset = Transfer.extend({ transfers: z.int() })

const typed = defineContract({
  name: 'typed',
  tables: { assets: { key: ['id'], value: Asset } },
  functions: {
    transfer: {
      args: Transfer,
      async run({ tables }, { id, owner }) {
        const { transfers = 0 } = (await tables.assets.get({ id })) ?? {}
        await tables.assets.put({ id, owner, transfers: transfers + 1 })
      },
    },
  },
})

export default typed

const transfers = (count) => Array.from({ length: count }, (_, i) => ({ id: `called ${i}`, owner: 'a' }))

export const caller = defineContract({
  name: 'caller',
  uses: { typed },
  functions: {
    typed: {
      args: z.int(),
      async run(ctx, count) {
        for (const transfer of transfers(count)) await ctx.contracts.typed.transfer(transfer)
      },
    },
    stub: {
      args: z.int(),
      async run(ctx, count) {
        for (const transfer of transfers(count))
          await ctx.stub.invokeChaincode('typed', ['transfer', JSON.stringify(transfer)], '')
      },
    },
  },
})

export async function raw(stub) {
  const [, id, owner] = stub.getArgs()
  const { transfers = 0 } = JSON.parse(String(await stub.getState(id)) || '{}')
  await stub.putState(id, JSON.stringify({ id, owner, transfers: transfers + 1 }))
}
