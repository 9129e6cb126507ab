// What the check of a deployment concludes from the metadata of two versions. versions.slow.test.ts deploys them.
import { defineContract } from '@heddle/contract'
import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import * as z from 'zod'
import * as z3 from 'zod/v3'
import { checkUpgrade } from '../../sdk/src/admin/chaincode/check-upgrade.ts'

async function metadataOf(definition: object): Promise<string> {
  const contract = defineContract({ name: 'c', functions: {}, ...definition })
  const { payload } = await contract.invoke({ getStringArgs: () => ['org.hyperledger.fabric:GetMetadata'] } as never)
  return Buffer.from(payload).toString()
}

/** Returns the message of the refusal, or else the warnings. */
function verdict(before: string | undefined, after: string | undefined): Promise<string> {
  const upgrade = { chaincode: 'c', deployed: async () => before, proposed: async () => after, acceptDataLoss: false }
  return checkUpgrade(upgrade).then(String, (error) => `refused: ${error.message}`)
}

const table = (value: unknown, ...upgrades: unknown[]) => ({ tables: { rows: { key: ['id'], value, upgrades } } })
const compared = async (before: object, after: object) => verdict(await metadataOf(before), await metadataOf(after))
const same = (old: object) => old

/** Returns a record with these fields, in the library of the first. */
function record(fields: Record<string, object>): unknown {
  const [first] = Object.values(fields)
  if ('_zod' in first!) return z.object({ id: z.string(), ...fields })
  return 'kind' in first! ? v.objectAsync({ id: v.string(), ...fields }) : z3.object({ id: z3.string(), ...fields })
}
const optionalLike = (f: object) =>
  '_zod' in f ? z.int().optional() : 'kind' in f ? v.optional(v.number()) : z3.number().optional()

const rounded = (digits: number) => z.number().transform((n) => Number(n.toFixed(digits)))
const tree = (value: z.ZodType) => {
  const Tree: z.ZodType = z.object({ value, children: z.lazy(() => z.array(Tree)) })
  return Tree
}
const [Short, Long] = [z.object({ a: z.string() }), z.object({ a: z.string(), b: z.int().default(1) })]
const [CHANGED, CHECKED, DEFAULT] = ['in another way than before', 'new or changed check', 'has another default']

describe.each<[string, () => object, object, string]>([
  ['a new transformation', () => z.string(), z.string().transform((s) => s.trim()), CHANGED],
  [
    'another transformation',
    () => z.string().transform((s) => s.slice(0, 40)),
    z.string().transform((s) => s.slice(0, 30)),
    CHANGED,
  ],
  ['a transformation with other surroundings', () => rounded(2), rounded(1), CHANGED],
  ['a transformation that is removed', () => rounded(2), z.number(), CHANGED],
  ['an asynchronous one', () => z.string().transform(async (s) => s), z.string().transform(async (s) => s.trim()), CHANGED],
  ['a schema behind preprocess', () => z.preprocess(Number, z.number()), z.preprocess(Number, z.int()), 'narrower'],
  ['a new case in a list', () => z.array(z.string()), z.array(z.string().toUpperCase()), CHANGED],
  ['a step in a recursive schema', () => tree(z.string()), tree(z.string().trim()), CHANGED],
  ['coercion', () => z.unknown(), z.coerce.string(), CHANGED],
  ['another catch', () => z.int().catch(0), z.int().catch(1), CHANGED],
  ['a new catch', () => z.int(), z.int().max(5).catch(0), CHANGED],
  ['another pattern', () => z.string().regex(/a/), z.string().regex(/b/), CHECKED],
  ['a new refinement', () => z.int(), z.int().refine((n) => n > 0), CHECKED],
  ['another refinement', () => z.int().refine((n) => n > 0), z.int().refine((n) => n > 1), CHECKED],
  ['a new key of an exhaustive record', () => z.record(z.enum(['a']), z.int()), z.record(z.enum(['a', 'b']), z.int()), CHECKED],
  ['a part of an intersection', () => Short.and(z.object({ n: z.number() })), Short.and(z.object({ n: z.int() })), 'narrower'],
  [
    'a branch that takes the values of another',
    () => z.union([Short.strict(), z.int()]),
    z.union([Long.extend({ a: z.string().trim() }), Short.strict(), z.int()]),
    CHANGED,
  ],
  ['another prefault', () => z.string().prefault('a'), z.string().prefault('b'), DEFAULT],
  ['a first default', () => z.string().optional(), z.string().default('a'), DEFAULT],
  ['no more default', () => z.string().default('a'), z.string().optional(), DEFAULT],
  [
    'a default before a transformation',
    () => z.string().default('a').transform(String),
    z.string().default('b').transform(String),
    DEFAULT,
  ],
  [
    'a default deep inside',
    () => z.array(z.record(z.string(), Long)),
    z.array(z.record(z.string(), Long.extend({ b: z.int().default(2) }))),
    'f[].*.b has another default',
  ],
  ['an integer that becomes a bigint', () => z.int(), z.bigint(), 'narrower'],
  ['a bigint that becomes anything', () => z.bigint(), z.unknown(), CHANGED],
  ['a default of Valibot', () => v.optional(v.string(), 'a'), v.optional(v.string(), () => 'b'), DEFAULT],
  ['an exact one', () => v.exactOptional(v.string(), 'a'), v.exactOptional(v.string(), 'b'), DEFAULT],
  ['a value in place of null', () => v.nullable(v.string()), v.nullable(v.string(), 'a'), CHANGED],
  ['another fallback', () => v.fallback(v.number(), 0), v.fallback(v.number(), 1), CHANGED],
  ['a step of Valibot', () => v.pipe(v.string(), v.normalize('NFC')), v.pipe(v.string(), v.normalize('NFD')), CHANGED],
  ['a check of Valibot', () => v.pipe(v.string(), v.regex(/a/)), v.pipe(v.string(), v.regex(/b/)), CHECKED],
  ['a bound of Valibot', () => v.pipe(v.number(), v.minValue(0)), v.pipe(v.number(), v.minValue(1)), 'higher minimum'],
  ['a field of Valibot', () => v.object({ n: v.number() }), v.object({}), 'f.n is removed'],
  ['a type of Zod 3', () => z3.string().max(3), z3.string().max(2), CHANGED],
  [
    'a default of Zod 3',
    () => z3.array(z3.object({ n: z3.number().default(1) })),
    z3.array(z3.object({ n: z3.number().default(2) })),
    CHANGED,
  ],
])('%s', (_, first, second, reason) => {
  it('stops the deployment of a table and of an event', async () => {
    for (const declare of [table, (value: unknown) => ({ events: { made: value } })]) {
      const refusal = await compared(declare(record({ f: first() })), declare(record({ f: second })))
      expect(refusal).toMatch(/^refused: .*append to \w+ upgrades/s)
      expect(refusal).toContain(reason)
    }
  })

  it('does not stop the same schema, a new optional field or a new table', async () => {
    const [before, f] = [table(record({ f: first() })), first()]
    expect(await compared(before, table(record({ f })))).toBe('')
    const { tables } = table(record({ f, g: optionalLike(f) }))
    expect(await compared(before, { tables: { ...tables, more: tables.rows } })).toBe('')
  })

  it('goes on with an upgrade that fills in the old defaults', async () => {
    const filling = (old: object) => ({ f: ['a', 0], b: 1, ...old })
    expect(await compared(table(record({ f: first() })), table(record({ f: second }), filling))).toBe('')
  })
})

it.each<[object, object]>([
  [rounded(2), rounded(2).nullable().optional()],
  [z.string().trim().max(3), z.string().trim().max(4).describe('a code')],
  [z.enum(['a']).refine(Boolean, 'one message'), z.enum(['b', 'a']).refine(Boolean, 'another')],
  [z.email().refine(Boolean), z.string()],
  [z.string(), z.string().default('a')],
  [Short, Long],
  [z.union([Short, z.int()]), z.union([z.string().trim(), z.object({ c: z.int() }), Short, z.number()])],
  [v.pipe(v.number(), v.integer(), v.minValue(1)), v.pipe(v.number(), v.minValue(0))],
  [v.picklist(['a']), v.string()],
  [v.pipe(v.string(), v.maxLength(3)), z.string().max(3)],
])('takes a wider schema (%#)', async (first, second) => {
  expect(await compared(table(record({ f: first })), table(record({ f: second })))).toBe('')
})

describe('an upgrade', () => {
  const priced = (currency: string) => record({ lines: z.array(z.object({ currency: z.string().default(currency) })) })
  type Priced = { lines: { currency?: string }[] }

  it('must fill in a default that changes, or one of a field that it uses', async () => {
    const filled = (old: Priced) => ({ ...old, lines: old.lines.map((line) => ({ currency: 'EUR', ...line })) })
    const using = (old: Priced) => ({ ...old, lines: old.lines.filter((line) => line.currency) })
    const after = (currency: string, upgrade: unknown) => compared(table(priced('EUR')), table(priced(currency), upgrade))
    expect([await after('USD', filled), await after('EUR', same)]).toEqual(['', ''])
    for (const refusal of [await after('USD', same), await after('EUR', using)]) expect(refusal).toContain('let it fill in "EUR"')
  })

  it('can turn a key from an integer into a bigint', async () => {
    const [before, after] = [z.object({ id: z.int() }), z.object({ id: z.bigint() })]
    expect(await compared(table(before), table(after))).toContain('append to its upgrades')
    expect(
      await compared(
        table(before),
        table(after, (old: { id: number }) => ({ id: BigInt(old.id) })),
      ),
    ).toBe('')
  })

  it('may be formatted again, but not edited', async () => {
    const written = (code: string) =>
      table(
        priced('EUR'),
        Object.assign(() => ({}), { toString: () => code }),
      )
    const first = written("old => ({ ...old, n: old.n * 1_000, unit: 'g' })")
    expect(await compared(first, written('(old) => ({\n  ...old, // grams\n  n: old.n * 1e3,\n  unit: "g",\n})'))).toBe('')
    expect(await compared(first, written("old => ({ ...old, n: old.n * 100, unit: 'g' })"))).toContain(
      'its upgrade 1 has changed',
    )
  })

  it.each([z.string().transform((id) => id.replaceAll('/', '-')), z.bigint()])('cannot move a key (%#)', async (id) => {
    expect(await compared(table(z.object({ id: z.string() })), table(z.object({ id }), same))).toContain('copy its records')
  })
})

describe('after release 0.5, which wrote no profiles,', () => {
  const from05 = async (before: object, after: object) => {
    const old = JSON.parse(await metadataOf(before), (key, value) =>
      key === 'profile' || key === 'upgrades' ? undefined : value,
    )
    return verdict(JSON.stringify(old), await metadataOf(after))
  }
  const invoice = (currency: string, more = {}) =>
    record({ currency: z.string().default(currency), code: z.email().trim().refine(Boolean), ...more })

  it('a described schema is compared', async () => {
    for (const more of [{}, { note: z.string().optional() }, { rate: rounded(2).optional() }])
      expect(await from05(table(invoice('EUR')), table(invoice('EUR', more)))).toBe('')
    expect(await from05(table(invoice('EUR')), table(invoice('USD')))).toContain(DEFAULT)
    expect(await from05(table(record({ f: z.number() })), table(record({ f: rounded(2) })))).toContain(CHANGED)
  })

  it('another cannot be shown to be the same', async () => {
    const rate = { rate: rounded(2) }
    for (const [before, after] of [
      [record(rate), record(rate)],
      [record({ n: v.number() }), record({ n: v.number() })],
      [invoice('EUR', rate), invoice('USD', rate)],
      [record(rate), record({ rate: z.int() })],
    ])
      expect(await from05(table(before), table(after))).toMatch(/^refused: .*one version of its schema is not described/s)
  })
})

it('stops if only one version of a typed contract is known, and leaves other chaincode alone', async () => {
  const typed = await metadataOf(table(record({ n: z.int() })))
  for (const [before, after] of [
    [undefined, typed],
    [typed, undefined],
    [typed, ''],
    [typed, '{}'],
  ])
    expect(await verdict(before, after)).toMatch(/^refused: .*--accept-data-loss$/s)
  for (const [before, after] of [
    ['', typed],
    ['', ''],
    [undefined, ''],
    [undefined, undefined],
  ])
    expect(await verdict(before, after)).toBe('')
})

it.each([
  [z.bigint().default(1n), z.bigint().default(2n), '({ fee: 1n, ...old })'],
  [z.string().default('1'), z.string().default('2'), '({ fee: "1", ...old })'],
  [z.array(z.bigint()).default([1n]), z.array(z.bigint()).default([]), 'a function that fills in the old default'],
])('advises an upgrade that gives the old default its type, %#', async (before, after, advice) => {
  expect(await compared(table(record({ fee: before })), table(record({ fee: after })))).toContain(advice)
})

describe('a table with visibleTo', () => {
  const value = z.object({ id: z.string(), buyer: z.string(), seller: z.string() })
  const shared = (visibleTo: (trade: any) => unknown, ...upgrades: unknown[]) => ({
    tables: { rows: { key: ['id'], value, visibleTo, upgrades } },
  })
  const withAuditor = (auditor: string) => (trade: any) => [trade.buyer, trade.seller, auditor]
  const before = shared(withAuditor('AMSP'))

  it.each([
    ['other code', shared((trade) => [trade.buyer]), 'its visibleTo has changed'],
    ['another constant', shared(withAuditor('BMSP')), 'its visibleTo has changed'],
    ['an upgrade of a party', shared(withAuditor('AMSP'), (old: any) => ({ ...old, buyer: `${old.buyer}MSP` })), 'field buyer'],
  ])('stops for %s', async (_, after, reason) => {
    expect(await compared(before, after)).toMatch(new RegExp(`^refused: .*${reason}`, 's'))
  })

  it('stops for another threshold', async () => {
    const above = (limit: number) => shared((trade) => (trade.cents > limit ? [trade.buyer, 'AMSP'] : [trade.buyer]))
    expect(await compared(above(1000), above(100))).toContain('its visibleTo has changed')
  })

  it('accepts the same function, also with an upgrade of other fields', async () => {
    expect(await compared(before, before)).toBe('')
    expect(
      await compared(
        before,
        shared(withAuditor('AMSP'), (old: object) => ({ ...old, note: '' })),
      ),
    ).toBe('')
  })
})
