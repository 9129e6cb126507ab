import { defineContract } from '@heddle/contract'
import * as z from 'zod'

const Transfer = z.object({ id: z.string(), owner: z.string() })
const Asset = Transfer.extend({ transfers: z.int() })

export default defineContract({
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

export async function raw(stub) {
  const [, id, owner] = stub.getArgs()
  const { transfers = 0 } = JSON.parse(String(await stub.getState(id)) || '{}')
  await stub.putState(id, JSON.stringify({ id, owner, transfers: transfers + 1 }))
}
