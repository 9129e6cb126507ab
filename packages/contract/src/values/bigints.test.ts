import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import fc from 'fast-check'
import * as v from 'valibot'
import { expect, it } from 'vitest'
import * as z from 'zod'
import * as mini from 'zod/mini'
import { canonicalJson } from './json.ts'
import { decodeInput } from './schema.ts'

const BIG = 2n ** 80n + 1n
const refuse = (issues: unknown) => new Error(JSON.stringify(issues))
const decode = (schema: Schema, text: string, isSecret = false) => decodeInput(schema, text, isSecret, refuse)

const Tree: z.ZodType = z.object({
  n: z.bigint(),
  get children() {
    return z.array(Tree)
  },
})
const List: v.GenericSchema = v.object({ n: v.bigint(), next: v.optional(v.lazy(() => List)) })
const tagged = { a: { is: z.literal('a'), n: z.string() }, b: { is: z.literal('b'), n: z.bigint() } }

it.each<[Schema, unknown]>([
  [z.bigint(), BIG],
  [z.int64(), -5n],
  [z.coerce.bigint(), 1234567890123456800n],
  [z.bigint().catch(0n), 5n],
  [z.literal([5n, 6n]), 6n],
  [mini.object({ n: mini.optional(mini.bigint()) }), { n: BIG }],
  [z.object({ id: z.string(), count: z.int(), n: z.bigint().nullable().default(0n) }).readonly(), { id: '1', count: 2, n: 3n }],
  [z.record(z.string(), z.tuple([z.string(), z.bigint()], z.bigint())), { a: ['1', 2n, BIG] }],
  [z.object({ a: z.bigint() }).and(z.object({ b: z.string() })), { a: 1n, b: '2' }],
  [
    z.array(z.discriminatedUnion('is', [z.object(tagged.a), z.object(tagged.b)])),
    [
      { is: 'a', n: '1' },
      { is: 'b', n: 1n },
    ],
  ],
  [z.array(z.union([z.object({ a: z.null(), n: z.string() }), z.object({ n: z.bigint() })])), [{ a: null, n: '1' }, { n: 1n }]],
  [z.array(z.union([z.literal('all'), z.bigint()])), ['all', 1n]],
  [Tree, { n: 1n, children: [{ n: BIG, children: [] }] }],
  [v.pipe(v.bigint(), v.minValue(1n)), BIG],
  [
    v.strictObject({ id: v.string(), all: v.record(v.string(), v.array(v.nullish(v.bigint()))) }),
    { id: '1', all: { a: [BIG, null] } },
  ],
  [
    v.variant('is', [v.object({ is: v.literal('a'), n: v.string() }), v.object({ is: v.literal('b'), n: v.bigint() })]),
    { is: 'b', n: 1n },
  ],
  [List, { n: 1n, next: { n: BIG } }],
])('takes a bigint from a typed client, as a string and as an integer (%#)', (schema, value) => {
  const marked = canonicalJson(value)
  for (const text of [marked, marked.replace(/ {2}("-?\d+")/g, '$1'), marked.replace(/ {2}"(-?\d+)"/g, '$1')])
    expect(decode(schema, text)).toEqual(value)
})

it('leaves a value as it is if the schema takes that too', () => {
  const schema = z.array(z.union([z.bigint(), z.string(), z.number()]))
  expect(decode(schema, `["1",1,  "1",${BIG}]`)).toEqual(['1', 1, 1n, BIG])
})

it('gives no bigint to a schema that does not expect one', () => {
  for (const schema of [
    z.any(),
    z.looseObject({}),
    z.record(z.string(), z.unknown()),
    v.looseObject({}),
    z.object({ n: z.number() }),
  ])
    expect(() => decode(schema, canonicalJson({ n: 1n }))).toThrow('{"path":["n"],"message":"is a bigint, but')
  expect(decode(z.string(), canonicalJson(1n))).toBe('1')
  expect(decode(z.unknown(), '{"$bigint":"1"}')).toEqual({ $bigint: '1' })
})

it.each(['""', '"0x10"', '" 1"', '"1.0"', '1.5', '1e21', 'true'])('does not take %s for a bigint', (text) => {
  expect(() => decode(z.bigint(), text)).toThrow('expected bigint')
})

it('refuses more than 1,000 digits and a large exponent, even if the schema coerces', () => {
  expect(decode(z.bigint(), `-${'9'.repeat(1000)}`)).toBe(1n - 10n ** 1000n)
  const digits = '9'.repeat(1_000_000)
  for (const text of [digits, `"${digits}"`, `  "${digits}"`, `"+${digits}"`, '1e23'])
    for (const schema of [z.bigint(), z.coerce.bigint()]) expect(() => decode(schema, text)).toThrow('at most 1000 digits')
})

it.each(['9007199254740993', '1234567890123456789', '1.123456789012345678', '0.10000000000000001', '1e999', '-1e-999', '4e-324'])(
  'refuses %s, which would be rounded',
  (literal) => {
    for (const schema of [z.unknown(), z.record(z.string(), z.array(z.number()))])
      expect(() => decode(schema, `{"a\\"": [1, ${literal}]}`)).toThrow(
        '{"path":["a\\"",1],"message":"is a number that would be rounded',
      )
    expect(() => decode(z.unknown(), `{"secret":${literal}}`, true)).toThrow('{"path":["*"]')
    expect(decode(z.string(), `" ${literal}"`)).toBe(` ${literal}`)
  },
)

it('refuses digits in a string that the schema would coerce to a rounded number', () => {
  const schema = z.object({ n: z.coerce.number(), id: z.string() })
  for (const digits of ['9007199254740993', ' +0.10000000000000001 '])
    expect(() => decode(schema, `{"n":"${digits}","id":""}`)).toThrow('would be rounded')
  expect(decode(schema, '{"n":"9007199254740991","id":"9007199254740993"}')).toEqual({ n: 2 ** 53 - 1, id: '9007199254740993' })
})

it('takes every spelling of a double that keeps its digits', () => {
  for (const text of [
    '0.1',
    '1.0',
    '1e3',
    '1E+3',
    '1e-07',
    '1e+16',
    '-0.0',
    '0e9',
    '5e-324',
    '1152921504606847000',
    '1.50000000000000000000',
  ])
    expect(decode(z.number(), text)).toBe(Number(text))
  fc.assert(
    fc.property(fc.double({ noNaN: true, noDefaultInfinity: true }), (double) =>
      [String(double), double.toExponential()].every((text) => decode(z.number(), text) === double),
    ),
  )
})
