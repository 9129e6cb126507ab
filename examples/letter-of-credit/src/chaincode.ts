import { type Context, defineContract, type ReadContext } from '@heddle/contract'
import * as z from 'zod'
import {
  Account,
  Application,
  Bill,
  ById,
  Cents,
  DatedChange,
  Letter,
  LetterWithBill,
  Refusal,
  StoredTerms,
  Terms,
} from './letter.ts'
import { CARRIER, EXPORTER_BANK, IMPORTER_BANK } from './organizations.ts'

const PAGE_SIZE = 25

/** Older ledgers have records with a salt from the client. The tables replace it with their own. */
const salted = { saltField: false, upgrades: [({ salt: _, ...record }: { salt: string }) => record] } as const

const model = {
  tables: {
    letter: { key: ['id'], value: Letter, indexes: { byApplicant: { fields: ['applicant'] }, byStatus: { fields: ['status'] } } },
    bill: { key: ['letter'], value: Bill },
    // network.yaml defines the collection.
    terms: { key: ['id'], value: StoredTerms, collection: 'banks', ...salted },
    account: { key: ['bank'], value: Account, collection: 'banks', ...salted },
    refusal: { key: ['id'], value: Refusal, collection: 'banks', ...salted },
  },
  events: { issued: ById, shipped: ById, paid: ById },
  errors: { NotAuthorized: z.string(), WrongStatus: z.string(), NotCovered: z.object({ free: z.int(), needed: z.int() }) },
} as const

type Ctx = Context<typeof model>

/**
 * The business rules of the letter of credit. The contract checks the caller and the status of the letter. The endorsement policies ensure
 * that no organization can write a change alone.
 *
 * Arguments and results of a transaction go into its block, so private values arrive as transient data, and only queries return them.
 */
export default defineContract({
  name: 'letters',
  ...model,
  functions: {
    open: {
      args: Account.pick({ bank: true }),
      transient: { balance: Cents },
      async run(ctx, { bank }) {
        requireCaller(ctx, IMPORTER_BANK, EXPORTER_BANK)
        await ctx.tables.account.insert({ bank, ...ctx.transient })
      },
    },
    apply: {
      args: Application,
      transient: { terms: Terms },
      async run(ctx, application) {
        requireCaller(ctx, IMPORTER_BANK)
        await ctx.tables.letter.insert({ ...application, status: 'applied', amendments: 0, presented: [] })
        await ctx.tables.terms.put({ ...ctx.transient.terms, id: application.id })
      },
    },
    withdraw: {
      description: 'Closes an application that has not been issued.',
      args: ById,
      async run(ctx, { id }) {
        await transition(ctx, IMPORTER_BANK, id, 'applied', { status: 'withdrawn' })
      },
    },
    issue: {
      description: "The importer's bank undertakes to pay, and sets the amount aside.",
      args: ById,
      async run(ctx, { id }) {
        await transition(ctx, IMPORTER_BANK, id, 'applied', { status: 'issued' })
        await reserve(ctx, (await ctx.tables.terms.require({ id })).amount)
        await ctx.tables.bill.put({ letter: id, status: 'awaited' })
        await ctx.tables.bill.setEndorsers({ letter: id }, [CARRIER, EXPORTER_BANK])
        ctx.emit.issued({ id })
      },
    },
    amend: {
      args: ById,
      transient: { amount: Cents },
      async run(ctx, { id }) {
        const { amendments } = await ctx.tables.letter.require({ id })
        await transition(ctx, IMPORTER_BANK, id, 'issued', { amendments: amendments + 1 })
        await requireBill(ctx, id, 'awaited')
        const terms = await ctx.tables.terms.require({ id })
        await reserve(ctx, ctx.transient.amount - terms.amount)
        await ctx.tables.terms.put({ ...terms, ...ctx.transient, id })
      },
    },
    ship: {
      args: ById.extend({ vessel: z.string() }),
      async run(ctx, { id, vessel }) {
        await requireLetter(ctx, CARRIER, id, 'issued')
        await requireBill(ctx, id, 'awaited')
        await ctx.tables.bill.put({ letter: id, status: 'shipped', vessel })
        ctx.emit.shipped({ id })
      },
    },
    present: {
      args: Application.pick({ id: true, documents: true }),
      async run(ctx, { id, documents }) {
        await transition(ctx, EXPORTER_BANK, id, 'issued', { status: 'presented', presented: documents })
        await requireBill(ctx, id, 'shipped')
      },
    },
    accept: {
      args: ById,
      async run(ctx, { id }) {
        const { documents, presented } = await transition(ctx, IMPORTER_BANK, id, 'presented', { status: 'accepted' })
        const missing = documents.filter((document) => !presented.includes(document))
        if (missing.length > 0) throw ctx.errors.WrongStatus(`letter ${id} lacks ${missing.join(', ')}`)
      },
    },
    refuse: {
      args: ById,
      transient: { discrepancy: z.string() },
      async run(ctx, { id }) {
        await transition(ctx, IMPORTER_BANK, id, 'presented', { status: 'refused' })
        await ctx.tables.refusal.put({ id, ...ctx.transient })
        await reserve(ctx, -(await ctx.tables.terms.require({ id })).amount)
      },
    },
    pay: {
      args: ById,
      async run(ctx, { id }) {
        await transition(ctx, IMPORTER_BANK, id, 'accepted', { status: 'paid' })
        const { amount } = await ctx.tables.terms.require({ id })
        await reserve(ctx, -amount)
        // These reads see the write above.
        for (const [bank, change] of Object.entries({ [IMPORTER_BANK]: -amount, [EXPORTER_BANK]: amount })) {
          const account = await ctx.tables.account.require({ bank })
          await ctx.tables.account.put({ ...account, balance: account.balance + change })
        }
        ctx.emit.paid({ id })
      },
    },
    show: {
      readOnly: true,
      args: ById,
      returns: LetterWithBill,
      run: async (ctx, key) => withBill(ctx, await ctx.tables.letter.require(key)),
    },
    list: {
      description: 'Reads a page of letters. The bookmark is empty for the first page, and after the last.',
      readOnly: true,
      args: z.object({ bookmark: z.string() }),
      returns: z.object({ letters: z.array(LetterWithBill), bookmark: z.string() }),
      async run(ctx, { bookmark }) {
        const { values, next } = await ctx.tables.letter.page({ size: PAGE_SIZE, from: bookmark ? { id: bookmark } : undefined })
        return { letters: await Promise.all(values.map((letter) => withBill(ctx, letter))), bookmark: next?.id ?? '' }
      },
    },
    ofApplicant: {
      description: "Reads a page of one applicant's letters. Pass `next` as `from` for the following page.",
      readOnly: true,
      args: Application.pick({ applicant: true }).extend({ from: z.string().optional() }),
      returns: z.object({ values: z.array(Letter), next: z.string().optional() }),
      run: (ctx, { applicant, from }) => ctx.tables.letter.index('byApplicant').page({ applicant }, { size: PAGE_SIZE, from }),
    },
    withStatus: {
      description: 'Reads a page of the letters that have a status, as `ofApplicant` does.',
      readOnly: true,
      args: Letter.pick({ status: true }).extend({ from: z.string().optional() }),
      returns: z.object({ values: z.array(LetterWithBill), next: z.string().optional() }),
      async run(ctx, { status, from }) {
        const page = await ctx.tables.letter.index('byStatus').page({ status }, { size: PAGE_SIZE, from })
        return { ...page, values: await Promise.all(page.values.map((letter) => withBill(ctx, letter))) }
      },
    },
    history: {
      description: "Returns the changes of a letter and its bill in the ledger's order, newest first.",
      readOnly: true,
      args: ById,
      returns: z.array(DatedChange),
      async run({ tables }, { id }) {
        const changes = await tables.letter.history({ id })
        // Clients choose the times, which therefore give no order. The rules allow shipping only after the last change of an issued letter.
        const issued = changes.findIndex(({ value }) => value?.status === 'issued')
        return [...changes.slice(0, issued), ...(await tables.bill.history({ letter: id })), ...changes.slice(issued)].flatMap(
          ({ transactionId, time, value }): DatedChange[] => {
            if (value === undefined || value.status === 'awaited') return []
            const change = value.status === 'issued' && value.amendments > 0 ? 'amended' : value.status
            return [{ change, transactionId, time: time.getTime() }]
          },
        )
      },
    },
    // The collection's `memberOnlyRead` rejects a caller that is not a bank.
    terms: { readOnly: true, args: ById, returns: StoredTerms, run: (ctx, key) => ctx.tables.terms.require(key) },
    refusal: { readOnly: true, args: ById, returns: Refusal.optional(), run: (ctx, key) => ctx.tables.refusal.get(key) },
    // A bank can show the stored terms, with their salt, to the carrier. They must then have the hash that the carrier's peer has.
    disclose: { readOnly: true, args: ById, returns: z.string(), run: (ctx, key) => ctx.tables.terms.disclose(key) },
    termsHash: { readOnly: true, args: ById, returns: z.string().default(''), run: (ctx, key) => ctx.tables.terms.hash(key) },
    account: {
      readOnly: true,
      args: Account.pick({ bank: true }),
      returns: Account,
      run: (ctx, key) => ctx.tables.account.require(key),
    },
    balance: {
      readOnly: true,
      args: Account.pick({ bank: true }),
      returns: z.int(),
      run: async (ctx, key) => (await ctx.tables.account.require(key)).balance,
    },
  },
})

function requireCaller({ caller: { mspId }, errors }: Ctx, ...allowed: string[]): void {
  if (!allowed.includes(mspId))
    throw errors.NotAuthorized(`${mspId} is not authorized; the caller must be ${allowed.join(' or ')}`)
}

async function requireLetter(ctx: Ctx, caller: string, id: string, status: Letter['status']): Promise<Letter> {
  requireCaller(ctx, caller)
  const letter = await ctx.tables.letter.require({ id })
  if (letter.status !== status) throw ctx.errors.WrongStatus(`letter ${id} is ${letter.status}, not ${status}`)
  return letter
}

async function requireBill(ctx: Ctx, id: string, status: 'awaited' | 'shipped'): Promise<void> {
  if ((await ctx.tables.bill.require({ letter: id })).status === status) return
  throw ctx.errors.WrongStatus(`the goods of letter ${id} are ${status === 'shipped' ? 'not shipped yet' : 'already shipped'}`)
}

async function transition(
  ctx: Ctx,
  caller: string,
  id: string,
  from: Letter['status'],
  change: Partial<Letter>,
): Promise<Letter> {
  const letter = { ...(await requireLetter(ctx, caller, id, from)), ...change }
  await ctx.tables.letter.put(letter)
  return letter
}

/** Sets funds of the importer's bank aside, or releases them if `cents` is negative. */
async function reserve(ctx: Ctx, cents: number): Promise<void> {
  const account = await ctx.tables.account.require({ bank: IMPORTER_BANK })
  const free = account.balance - account.reserved
  if (cents > free) throw ctx.errors.NotCovered({ free, needed: cents })
  await ctx.tables.account.put({ ...account, reserved: Math.max(0, account.reserved + cents) })
}

async function withBill(ctx: ReadContext<typeof model>, letter: Letter): Promise<LetterWithBill> {
  return { ...letter, bill: (await ctx.tables.bill.get({ letter: letter.id })) ?? null }
}
