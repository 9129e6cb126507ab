import { toJsonSchema } from '@valibot/to-json-schema'
import * as v from 'valibot'
import { expect, it } from 'vitest'
import * as z from 'zod'
import { jsonSchemaOf } from './json-schema.ts'

const DIGITS = { type: 'string', format: 'bigint', pattern: '^-?[0-9]+$' }
const amount = { ...DIGITS, description: 'Cents', 'x-minimum': '1', 'x-maximum': '99' }
const zod = z.object({ id: z.string(), amount: z.bigint().positive().max(99n).describe('Cents'), fees: z.array(z.bigint()) })
const valibot = v.object({
  id: v.string(),
  amount: v.pipe(v.bigint(), v.gtValue(0n), v.maxValue(99n), v.description('Cents')),
  fees: v.array(v.bigint()),
})

it.each([
  ['Zod', zod, undefined],
  ["Zod with the contract's converter", zod, (schema: z.ZodType) => z.toJSONSchema(schema)],
  ['Valibot', valibot, (schema: v.GenericSchema) => toJsonSchema(schema)],
])('describes bigints and the fields beside them: %s', (_, schema, convert) => {
  const { properties } = JSON.parse(jsonSchemaOf(schema, 'output', convert))
  expect(properties).toEqual({ id: { type: 'string' }, amount, fees: { type: 'array', items: DIGITS } })
  expect(JSON.parse(jsonSchemaOf(schema, 'input', convert)).properties.amount).toEqual({ ...amount, type: ['string', 'integer'] })
})

it('describes defaults, constants and formats', () => {
  const schema = z.object({ a: z.bigint().default(5n), b: z.literal(7n), c: z.uint64().nullable() })
  expect(JSON.parse(jsonSchemaOf(schema, 'output', undefined)).properties).toEqual({
    a: { ...DIGITS, default: '5' },
    b: { format: 'bigint', enum: ['7'] },
    c: { anyOf: [{ ...DIGITS, 'x-minimum': '0', 'x-maximum': '18446744073709551615' }, { type: 'null' }] },
  })
  expect(JSON.parse(jsonSchemaOf(v.optional(v.bigint(), 5n), 'output', toJsonSchema))).toEqual({ ...DIGITS, default: '5' })
})

it('leaves the schemas as they were', () => {
  expect(() => z.toJSONSchema(zod)).toThrow('BigInt')
  expect([valibot.entries.amount.pipe.length, 'pipe' in valibot.entries.fees.item]).toEqual([4, false])
})
