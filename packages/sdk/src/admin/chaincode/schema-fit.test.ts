import { expect, it } from 'vitest'
import { type JsonSchema, misfits } from './schema-fit.ts'

const [TEXT, INTEGER] = [{ type: 'string' }, { type: 'integer' }]
const object = (properties: Record<string, JsonSchema>, more: JsonSchema = {}): JsonSchema => ({
  type: 'object',
  properties,
  required: Object.keys(properties),
  ...more,
})
const tagged = (tag: string, fields: Record<string, JsonSchema>) => object({ tag: { const: tag }, ...fields })
const tree = (value: JsonSchema) => object({ value, children: { type: 'array', items: { $ref: '#' } } })

it.each<[string, JsonSchema, JsonSchema, string]>([
  ['a wider enumeration', { enum: ['a'] }, { enum: ['a', 'b'] }, ''],
  ['a smaller one', { enum: ['a', 'b'] }, { enum: ['a'] }, ' narrower'],
  ['an enumeration that becomes text', { enum: ['a', 'bc'] }, { ...TEXT, maxLength: 2 }, ''],
  ['the same bound of an integer', { ...INTEGER, exclusiveMinimum: 0 }, { ...INTEGER, minimum: 1 }, ''],
  ['a bound that becomes exclusive', { type: 'number', maximum: 1 }, { type: 'number', exclusiveMaximum: 1 }, ' narrower'],
  ['a new format', TEXT, { ...TEXT, format: 'email' }, ' narrower'],
  ['a format that is taken away', { ...TEXT, format: 'int64' }, TEXT, ' changed'],
  ['a new pattern', TEXT, { ...TEXT, pattern: 'a' }, ' narrower'],
  ['another pattern', { ...TEXT, pattern: 'a' }, { ...TEXT, pattern: 'b' }, ' unknown'],
  ['a smaller divisor', { ...INTEGER, multipleOf: 4 }, { ...INTEGER, multipleOf: 2 }, ''],
  ['a new branch', { oneOf: [tagged('a', {})] }, { oneOf: [tagged('b', { n: TEXT }), tagged('a', {})] }, ''],
  [
    'a field of one branch',
    tagged('a', { m: TEXT, n: TEXT }),
    { oneOf: [tagged('b', { m: TEXT, n: TEXT }), tagged('a', { m: TEXT })] },
    'n removed',
  ],
  ['an object that keeps other fields', object({ n: TEXT }), object({}, { additionalProperties: {} }), ''],
  ['one that stops doing so', object({}, { additionalProperties: {} }), object({}), '* removed'],
  ['a default that is taken away', object({ n: { ...TEXT, default: '' } }), object({ n: TEXT }), 'n required'],
  ['a default beside a reference', object({}), object({ n: { $ref: '#', default: 1 } }), 'n added'],
  ['a tuple', { type: 'array', items: [TEXT, TEXT] }, { type: 'array', items: [TEXT, INTEGER] }, '[1] narrower'],
  ['a recursive schema', tree(INTEGER), tree({ type: 'number' }), ''],
  ['a narrower one', tree({ type: 'number' }), tree(INTEGER), 'value narrower'],
  ['an intersection', { allOf: [TEXT, TEXT] }, { allOf: [TEXT, INTEGER] }, ' unknown'],
])('compares %s', (_, before, after, expected) => {
  const found = misfits({ schema: before, resolve: () => before }, { schema: after, resolve: () => after }, () => {})
  expect(found.map(({ field, kind }) => `${field} ${kind}`).join()).toBe(expected)
})
