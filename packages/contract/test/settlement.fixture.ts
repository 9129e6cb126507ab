// Three contracts that settle trades: delivery of securities against payment in cash.
import { contractReference, defineContract, type Stub } from '@heddle/contract'
import * as z from 'zod'

const Account = z.object({ id: z.string(), units: z.int().nonnegative() })
const Transfer = z.object({ from: z.string(), to: z.string(), units: z.int().positive() })

const accounts = <Name extends string>(name: Name) =>
  defineContract({
    name,
    tables: { accounts: { key: ['id'], value: Account } },
    events: { moved: Transfer },
    errors: { Short: z.object({ missing: z.int() }) },
    functions: {
      open: { args: Account, run: (ctx, account) => ctx.tables.accounts.insert(account) },
      all: { readOnly: true, returns: z.array(Account), run: (ctx) => ctx.tables.accounts.list() },
      /** It debits before it looks for the other account. */
      move: {
        args: Transfer.extend({ isAnnounced: z.boolean().optional() }),
        returns: z.int(),
        async run({ tables: { accounts }, errors, emit }, { from, to, units, isAnnounced }) {
          const left = (await accounts.require({ id: from })).units - units
          if (left < 0) throw errors.Short({ missing: -left })
          await accounts.put({ id: from, units: left })
          await accounts.put({ id: to, units: (await accounts.require({ id: to })).units + units })
          if (isAnnounced) emit.moved({ from, to, units })
          return left
        },
      },
      freeze: { callableBy: ['trades'], args: z.string(), run: (ctx, id) => ctx.tables.accounts.delete({ id }) },
    },
  })
export const cash = accounts('cash')
export const bonds = accounts('bonds')

const Trade = z.object({ id: z.string(), status: z.string() })

export const trades = defineContract({
  name: 'trades',
  uses: { cash, bonds: contractReference<typeof bonds>('bonds') },
  tables: { trades: { key: ['id'], value: Trade } },
  functions: {
    settle: {
      args: z.object({
        id: z.string(),
        buyer: z.string(),
        seller: z.string(),
        price: z.int(),
        isAnnounced: z.boolean().optional(),
      }),
      async run({ contracts, tables }, { id, buyer, seller, price, isAnnounced }) {
        await contracts.cash.move({ from: buyer, to: seller, units: price, isAnnounced })
        await contracts.bonds.move({ from: seller, to: buyer, units: 1 })
        await tables.trades.insert({ id, status: 'settled' })
      },
    },
    attempt: {
      args: Transfer,
      returns: z.string(),
      async run(ctx, transfer) {
        const status = await ctx.contracts.cash.move(transfer).then(String, (error) => {
          ctx.dismiss(error)
          return ctx.isError(error, 'Short') ? `short of ${error.reason.data.missing}` : 'failed'
        })
        await ctx.tables.trades.put({ id: 'attempt', status })
        return status
      },
    },
    payAll: {
      args: z.array(Transfer),
      returns: z.array(z.int()),
      run: (ctx, transfers) => Promise.all(transfers.map((each) => ctx.contracts.cash.move(each))),
    },
    freeze: { args: z.string(), run: (ctx, id) => ctx.contracts.cash.freeze(id) },
    totals: {
      readOnly: true,
      returns: z.array(z.int()),
      run: async ({ contracts: { cash } }) => [(await cash.all()).length, (await cash.all()).length],
    },
  },
})

/** Keeps a contract from learning anything from Heddle's peer, which then treats it as Fabric's peer would. */
export function unaided(contract: { invoke(stub: Stub): unknown }) {
  return (stub: Stub) => {
    const getHistoryForKey = (key: string) => stub.getHistoryForKey(key.replace('\u{10ffff}', 'unknown'))
    return contract.invoke(Object.assign(Object.create(stub), { getCallingChaincode: undefined, getHistoryForKey }))
  }
}
