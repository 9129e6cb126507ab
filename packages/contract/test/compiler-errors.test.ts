import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'

const modules = fileURLToPath(new URL('../../../node_modules', import.meta.url))

const HEADER = `import { type ContractClient, defineContract, type Host } from '@heddle/contract'
import * as z from 'zod'
const Row = z.object({ id: z.string(), part: z.string(), status: z.enum(['open', 'closed']), cents: z.number() })
const Price = z.object({ id: z.string(), cents: z.number() })
const model = {
  tables: {
    rows: { key: ['id', 'part'], value: Row, indexes: { byPrice: { fields: ['status', 'cents'] } } },
    prices: { key: ['id'], value: Price, collection: 'deals' },
  },
  counters: ['views'], events: { added: Price }, errors: { Bad: Price },
} as const
const called = defineContract({ name: 'a', functions: { set: { args: Price, transient: { price: Price }, run() {} } } })
defineContract({ name: 'a', ...model, functions: { f: { run: (ctx) => ctx.counters.views.add(1) }, g: { async run(_) {} } } })
declare const client: ContractClient<NonNullable<typeof called.types>, Host>
`
const inFunction = (parts: string) => `defineContract({ name: 'a', ...model, functions: { f: { ${parts} } } })`
const inRun = (code: string) => inFunction(`args: Price, async run(ctx, price) { ${code} }`)
const inTable = (parts: string) => `defineContract({ name: 'a', tables: { rows: { value: Row, ${parts} } }, functions: {} })`
const inQuery = (where: string) => inRun(`await ctx.tables.rows.index('byPrice').list(${where})`)

/** A line with a mistake, and what the end of its error must say. */
const MISTAKES: [string, RegExp][] = [
  [
    inFunction("returns: Price, run: async (_) => ({ id: 'a', cents: 'b' })"),
    /'cents'.*\n.*'string' is not assignable to type 'number'.$/,
  ],
  [inFunction("returns: Price, async run(_) { return { id: 'a' } }"), /Property 'cents' is missing.*$/],
  [inFunction("returns: z.enum(['open']), run: () => 'opne'"), /'"opne"' is not assignable to type '"open"/],
  [inFunction('args: Price, run: (_, price) => price'), /not assignable to type 'void/],
  [inFunction('run: (ctx) => ctx.transactionId'), /not assignable to type 'void/],
  [inFunction('readOnly: true, args: Row, run: (ctx, row) => ctx.tables.rows.put(row)'), /Property 'put' does not exist/],
  [inTable("key: ['idd']"), /'"idd"' is not assignable.*$/],
  [inTable("key: ['id'], indexes: { a: { fields: ['cent'] } }"), /Did you mean '"cents"'\?$/],
  [inTable("key: ['id'], collection: 'c', indexes: { a: { fields: ['cents'] } }"), /a private table cannot have indexes"'.$/],
  [inTable("key: ['id'], indexes: { a: { fields: ['cents'], uniqe: true } }"), /'uniqe' does not exist/],
  [inTable("key: ['id'], indexes: { a: ['cents'] }"), /Property 'fields' is missing/],
  [inTable("key: ['id'], indexes: { a: { fields: ['cents'], order: 'desc' } }"), /'string' is not assignable.*"asc" \| "desc"/],
  [
    "const typo = { tables: { rows: { key: ['idd'], value: Row } } } as const; defineContract({ name: 'a', ...typo, functions: {} })",
    /'"idd"' is not assignable.*$/,
  ],
  [inQuery("'open'"), /'string' is not assignable to parameter of type '{ readonly status: "closed" \| "open"; }'.$/],
  [inRun("ctx.tables.rows.list('a')"), /'string' is not assignable to parameter of type '{ readonly id: string; }'.$/],
  [inQuery('{ cents: 1 }'), /to select by cents, the index also needs a value for status/],
  [inQuery("{ id: 'a' }"), /the index has no field id/],
  [inQuery("{ status: { gt: 'open' }, cents: 1 }"), /'{ gt: string; }' is not assignable to type '"closed" \| "open"'/],
  [inQuery("{ status: 'open', cents: { gt: 'a' } }"), /'string' is not assignable to type 'number'/],
  [inRun("ctx.tables.rows.index('byPrize')"), /'"byPrize"' is not assignable to parameter of type '"byPrice"'/],
  [inRun('ctx.tables.row'), /Did you mean 'rows'\?$/],
  [inRun("ctx.tables.rows.get({ id: 'a' })"), /Property 'part' is missing/],
  [inRun("ctx.tables.rows.list({ part: 'a' })"), /to select by part, the key also needs a value for id/],
  [inRun("ctx.tables.prices.put({ id: 'a' })"), /Property 'cents' is missing/],
  [inRun('ctx.tables.prices.history(price)'), /Property 'history' does not exist/],
  [inRun('ctx.emit.addd(price)'), /Did you mean 'added'\?$/],
  [inRun('ctx.errors.Worse(price)'), /Property 'Worse' does not exist/],
  [inRun('ctx.counters.view.add(1)'), /Did you mean 'views'\?$/],
  ['client.submit.sett', /Did you mean 'set'\?$/],
  ["client.submit.set({ id: 'a' }, { transient: { price: { id: 'a', cents: 1 } } })", /Property 'cents' is missing/],
  ["client.submit.set({ id: 'a', cents: 1 }, { transient: {} })", /Property 'price' is missing/],
]

const INTERNAL_TYPES =
  /KeepLiterals|unattainable|ContractOptions|\b(Awaitable|Result|Member|Input|Output|Implementation|FieldRules|FieldsWith|KeyOf|TableOf|Where|Plain|TransientValues|CallParameters)</

it("reports each common mistake by the user's names, and by none of the library's internal types", ({ onTestFinished }) => {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-mistakes-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  symlinkSync(modules, join(folder, 'node_modules'), 'junction')
  writeFileSync(join(folder, 'm.mts'), HEADER + MISTAKES.map(([code]) => code).join('\n'))
  const options = '--noEmit --strict --skipLibCheck --module nodenext --target es2024 --types node m.mts'.split(' ')
  const { stdout } = spawnSync(process.execPath, [join(modules, 'typescript/bin/tsc'), ...options], {
    cwd: folder,
    encoding: 'utf8',
  })
  const errors = stdout.trim().split(/\n(?=m\.mts)/)
  expect(errors).toHaveLength(MISTAKES.length)
  for (const [i, [code, expected]] of MISTAKES.entries()) {
    expect.soft(errors[i], code).toContain(`m.mts(${HEADER.split('\n').length + i},`)
    expect.soft(errors[i], code).toMatch(expected)
    expect.soft(errors[i], code).not.toMatch(INTERNAL_TYPES)
  }
})
