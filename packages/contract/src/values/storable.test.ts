import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import * as v from 'valibot'
import { expect, it } from 'vitest'
import * as z from 'zod'
import { defineContract } from '../define-contract.ts'

const run = () => {}
const PLACES = {
  table: (value: Schema) => ({ tables: { rows: { key: [], value } } }),
  event: (value: Schema) => ({ events: { done: value } }),
  error: (value: Schema) => ({ errors: { Bad: value } }),
  returns: (returns: Schema) => ({ functions: { f: { returns, run } } }),
  args: (args: Schema) => ({ functions: { f: { args, run } } }),
  transient: (key: Schema) => ({ functions: { f: { transient: { key }, run } } }),
}
const define = (parts: object) => defineContract({ name: 'a', functions: {}, ...parts })
const [STORED, WRITTEN, ALL] = ['table event', 'table event error returns', 'table event error returns args transient']

const Tree: z.ZodType = z.lazy(() => z.object({ children: z.array(Tree) }))
const endless = (): v.GenericSchema => v.array(v.lazy(endless))

it.each<[Schema, string]>([
  [z.date(), ALL],
  [z.object({ at: z.date().nullable().optional() }), ALL],
  [z.array(z.map(z.string(), z.string())), ALL],
  [z.record(z.string(), z.set(z.string())), ALL],
  [z.lazy(() => z.tuple([z.instanceof(Uint8Array)])), ALL],
  [z.discriminatedUnion('is', [z.object({ is: z.literal(1) }), z.object({ is: z.literal(2), at: z.date() })]), ALL],
  [z.union([z.date(), z.null()]), ALL],
  [v.object({ at: v.optional(v.pipe(v.date(), v.minValue(new Date(0)))) }), ALL],
  [v.map(v.string(), v.string()), ALL],
  [v.array(v.instance(URL)), ALL],
  [z.coerce.date(), WRITTEN],
  [z.iso.datetime().transform((text) => new Date(text)), WRITTEN],
  [v.pipe(v.string(), v.toDate()), WRITTEN],
  [z.codec(z.string(), z.bigint(), { decode: BigInt, encode: String }), STORED],
  [z.string().transform(BigInt), STORED],
  [z.stringbool(), STORED],
  [v.pipe(v.string(), v.toBigint()), STORED],
  [v.pipe(v.string(), v.transform(Number)), STORED],
  [z.date().transform((at) => at.toISOString()), 'args transient'],
  [z.union([z.string(), z.date()]), ''],
  [z.union([z.string(), z.bigint()]).transform(BigInt), ''],
  [z.string().transform((text) => text.trim()), ''],
  [z.string().pipe(z.email()), ''],
  [z.preprocess(Number, z.number()), ''],
  [v.pipe(v.string(), v.trim(), v.brand('id')), ''],
  [z.object({ n: z.bigint(), m: z.coerce.bigint(), any: z.json() }), ''],
  [Tree, ''],
  [endless(), ''],
])('refuses a schema where its values cannot be JSON (%#)', (schema, expected) => {
  const refused = Object.entries(PLACES).filter(([, place]) => {
    try {
      return !define(place(schema))
    } catch (error) {
      return (error as Error).message.startsWith('defineContract:')
    }
  })
  expect(refused.map(([name]) => name).join(' ')).toBe(expected)
})

it('names the field and the remedy', () => {
  expect(() => define(PLACES.table(z.object({ lines: z.array(z.object({ due: z.date() })) })))).toThrow(
    'tables.rows.value.lines.*.due cannot be written as JSON, because it is a Date; use a string',
  )
})

it('does not spoil a recursive schema that is completed after the definition', () => {
  let Later: z.ZodType | undefined
  const First = z.object({
    get rest() {
      return z.array(Later!)
    },
  })
  define(PLACES.args(First))
  Later = z.string()
  expect(First.parse({ rest: ['a'] })).toEqual({ rest: ['a'] })
})
