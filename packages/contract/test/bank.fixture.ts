import { defineContract } from '@heddle/contract'
import * as z from 'zod'

const Account = z.object({ id: z.bigint(), balance: z.bigint() })
const Bounds = z.object({ gt: z.bigint(), gte: z.bigint(), lt: z.bigint(), lte: z.bigint() }).partial()

export default defineContract({
  name: 'bank',
  tables: {
    accounts: { key: ['id'], value: Account, indexes: { richest: { fields: ['balance'], order: { balance: 'desc' } } } },
  },
  counters: ['volume'],
  events: { opened: z.bigint() },
  errors: { TooLow: z.bigint() },
  functions: {
    open: {
      args: z.array(Account),
      async run(ctx, accounts) {
        for (const account of accounts) {
          await ctx.tables.accounts.insert(account)
          ctx.emit.opened(account.id)
        }
      },
    },
    close: { args: z.bigint(), run: (ctx, id) => ctx.tables.accounts.delete({ id }) },
    withdraw: {
      args: z.object({ id: z.bigint(), amount: z.bigint() }),
      transient: { reserve: z.bigint() },
      returns: z.bigint(),
      async run(ctx, { id, amount }) {
        const { balance } = await ctx.tables.accounts.require({ id })
        if (balance - amount < ctx.transient.reserve) throw ctx.errors.TooLow(balance)
        await ctx.tables.accounts.put({ id, balance: balance - amount })
        await ctx.counters.volume.add(amount)
        return balance - amount
      },
    },
    ids: {
      readOnly: true,
      returns: z.array(z.bigint()),
      run: async (ctx) => (await ctx.tables.accounts.list()).map(({ id }) => id),
    },
    /** Reads one record for each page, so that every entry becomes a token. */
    richest: {
      readOnly: true,
      args: Bounds,
      returns: z.array(z.bigint()),
      async run(ctx, balance) {
        const balances: bigint[] = []
        let from: string | undefined
        do {
          const page = await ctx.tables.accounts.index('richest').page({ balance }, { size: 1, from })
          balances.push(...page.values.map((each) => each.balance))
          from = page.next
        } while (from !== undefined)
        return balances
      },
    },
    volume: { readOnly: true, returns: z.bigint(), run: (ctx) => ctx.counters.volume.getBigInt() },
    smallVolume: { readOnly: true, returns: z.int(), run: (ctx) => ctx.counters.volume.get() },
    echo: { readOnly: true, args: z.array(z.number()), returns: z.array(z.number()), run: (_, numbers) => numbers },
  },
})
