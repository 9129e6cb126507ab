// A contract that runs the steps which its argument lists. Deployed under several names, it forms any tree of calls.
import { type Context, contractReference, defineContract, type Stub } from '@heddle/contract'
import * as z from 'zod'

export const NAMES = ['a', 'b', 'c', 'd'] as const
export type Name = (typeof NAMES)[number]

export interface Call {
  readonly to: Name
  /** Through `ctx.contracts`, through the stub, or through the stub and an untyped chaincode that passes the call on. */
  readonly style: 'typed' | 'stub' | 'proxy'
  readonly isDismissed: boolean
  readonly steps: readonly Step[]
}

export type Step =
  | { readonly op: 'put'; readonly id: string; readonly rank: number; readonly code?: number | undefined }
  | { readonly op: 'delete' | 'forget'; readonly id: string }
  | { readonly op: 'hide'; readonly id: string; readonly rank: number }
  | { readonly op: 'add' | 'emit' | 'refuse'; readonly rank: number }
  | { readonly op: 'look' | 'crash' }
  | { readonly op: 'calls'; readonly isParallel: boolean; readonly calls: readonly Call[] }

export const IDS = ['x', 'y', 'z']

const Steps = z.array(z.any())
const Log = z.array(z.string())
const Ranked = z.object({ id: z.string(), rank: z.int() })
const signature = defineContract({
  name: 'signature',
  errors: { Refused: z.int() },
  functions: { run: { args: Steps, returns: Log, run: () => [] } },
})
const model = {
  tables: {
    items: {
      key: ['id'],
      value: Ranked.extend({ code: z.int().optional() }),
      indexes: { byRank: { fields: ['rank'] }, byCode: { fields: ['code'], unique: true } },
    },
    secrets: { key: ['id'], value: Ranked, collection: 'secrets' },
  },
  counters: ['total'],
  events: { ranked: z.int() },
  errors: { Refused: z.int() },
  uses: Object.fromEntries(NAMES.map((name) => [name, contractReference<typeof signature, string>(name)])),
} as const
type Ctx = Context<typeof model>

async function look({ tables: { items, secrets }, counters }: Ctx): Promise<string> {
  const listed = (await items.list()).map(({ id, rank }) => id + rank)
  const ranked = (await items.index('byRank').list()).map(({ id }) => id)
  const hidden: string[] = []
  for (const id of IDS) if (await secrets.has({ id })) hidden.push(id + (await secrets.require({ id })).rank)
  return [listed, ranked, hidden, await counters.total.get()].join(' ')
}

async function call(ctx: Ctx, { to, style, isDismissed, steps }: Call): Promise<string[]> {
  if (style === 'typed')
    return ctx.contracts[to]!.run([...steps]).catch((error) => {
      if (!isDismissed) throw error
      ctx.dismiss(error)
      return ['refused']
    })
  const args = ['run', JSON.stringify(steps)]
  const response = await (style === 'stub'
    ? ctx.stub.invokeChaincode(to, args, '')
    : ctx.stub.invokeChaincode(`to-${to}`, [to, ...args], ''))
  if (isDismissed && response.status >= 400) return ['refused']
  // Without a look at the status, a refusal fails this call when it ends.
  return response.payload?.length ? JSON.parse(Buffer.from(response.payload).toString()) : []
}

const interpreter = defineContract({
  name: 'a',
  ...model,
  functions: {
    run: {
      // The steps contain the private records.
      publishes: true,
      args: Steps,
      returns: Log,
      async run(ctx, steps: Step[]) {
        const { items, secrets } = ctx.tables
        const log: string[] = []
        for (const step of steps) {
          if (step.op === 'put') await items.put(step)
          if (step.op === 'delete') await items.delete({ id: step.id })
          if (step.op === 'hide') await secrets.put(step)
          if (step.op === 'forget') await secrets.delete({ id: step.id })
          if (step.op === 'add') await ctx.counters.total.add(step.rank)
          if (step.op === 'emit') ctx.emit.ranked(step.rank)
          if (step.op === 'look') log.push(await look(ctx))
          if (step.op === 'refuse') throw ctx.errors.Refused(step.rank)
          if (step.op === 'crash') throw new Error('a bug')
          if (step.op !== 'calls') continue
          if (step.isParallel) log.push(...(await Promise.all(step.calls.map((each) => call(ctx, each)))).flat())
          else for (const each of step.calls) log.push(...(await call(ctx, each)))
        }
        return log
      },
    },
  },
})
export default interpreter

// Without `invoke`, Heddle runs it on fabric-shim's own stub.
export const onShim = { Init: interpreter.Init, Invoke: interpreter.Invoke }

/** Passes its arguments on to the chaincode that the first one names. */
export function proxy(stub: Stub) {
  const [to = '', ...args] = stub.getStringArgs()
  return stub.invokeChaincode(to, args, '')
}
