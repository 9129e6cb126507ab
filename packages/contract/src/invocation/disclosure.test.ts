import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import * as v from 'valibot'
import { expect, it } from 'vitest'
import { z } from 'zod'
import { ignoredField } from './disclosure.ts'

const Id = z.object({ id: z.string() })
const row = { id: 'a', cents: 1 }

it.each<[string, Schema, unknown, string?]>([
  ["an unknown field of Zod's object", Id, row, 'cents'],
  ["an unknown field of Valibot's object", v.object({ id: v.string() }), row, 'cents'],
  ['an unknown field in a list', z.object({ rows: z.array(Id) }), { rows: [{ id: 'b' }, row] }, 'cents'],
  ['an unknown field that every object inherits', Id, { id: 'a', constructor: 1 }, 'constructor'],
  ['an unknown field beside a default', Id.extend({ n: z.bigint().default(1n) }), row, 'cents'],
  ['an unknown field beside a bigint', Id.extend({ n: z.bigint() }), { ...row, n: '5' }, 'cents'],
  ['an unknown object', Id, { id: 'a', price: { cents: 1 } }, 'price'],
  [
    'an unknown field beside a transformed list',
    Id.extend({ tags: z.array(z.any()).transform((each) => new Set(each)) }),
    { ...row, tags: [1, 1] },
    'cents',
  ],
  ['an unknown field beside a renamed one', Id.transform(({ id }) => ({ key: id })), row, 'cents'],
  ['a coerced and renamed field', z.object({ a: z.coerce.boolean() }).transform(({ a }) => ({ b: a })), { a: true }],
  ['a value that is passed on unchecked', z.array(z.any()).transform((each) => new Set(each)), [{ row }]],
  ["an element beyond Valibot's tuple", v.tuple([v.string()]), ['a', 'b'], '1'],
  ['a list in place of an object', v.object({}), ['a'], '0'],
  [
    'a list that is only counted',
    v.pipe(
      v.array(v.any()),
      v.transform(({ length }) => length),
    ),
    [1, 2],
  ],
  ['declared fields', Id, { id: 'a' }],
  ['a field that a loose object keeps', Id.loose(), row],
  ['a renamed field', z.object({ old: z.any() }).transform(({ old }) => ({ id: old })), { old: 'a' }],
  ['a declared field that is dropped', Id.extend({ cents: z.number() }).transform(({ id }) => ({ id })), row],
  ['the keys of a map', z.record(z.string(), z.any()).transform((each) => new Map(Object.entries(each))), row],
  ['a list that is sorted', z.array(Id.partial()).transform((each) => each.toReversed()), [{ id: 'a' }, {}]],
])('reports only what a schema ignores: %s', async (_, schema, value, expected = undefined) => {
  expect(await ignoredField(schema, JSON.stringify(value))).toBe(expected)
})
