// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are the references under test

import { expect, it } from 'vitest'
import { NETWORK_SCHEMA } from './schema.ts'
import { expandVariables } from './variables.ts'

const VARIABLES = { HOST: 'a.example', EMPTY: '', PORT: '0443', YES: 'true', ODD: '$& ${HOST} #: [' }

it.each([
  ['${HOST}:${PORT}', 'a.example:0443'],
  ['${UNSET:-b:1} ${EMPTY:-c} ${HOST:-d}', 'b:1 c a.example'],
  ['${UNSET-b}${EMPTY-c}${EMPTY}${EMPTY?d}${UNSET:-}', 'b'],
  ['$${HOST} $HOST pa$$word ${1} $', '${HOST} $HOST pa$$word ${1} $'],
  ['${ODD}', VARIABLES.ODD],
])('expands %s', (text, expected) => {
  expect(expandVariables(text, { type: 'string' }, VARIABLES)).toEqual({ value: expected, problems: [] })
})

it.each([
  ['${UNSET}', 'UNSET, which is not set'],
  ['${constructor}', 'constructor, which is not set'],
  ['${EMPTY:?ask the DBA}', 'EMPTY, which is empty: ask the DBA'],
  ['${HOST', 'malformed'],
  ['${HOST:+x}', 'malformed'],
  ['${UNSET:-${HOST}}', 'malformed'],
])('reports %s with its path', (text, message) => {
  const { problems } = expandVariables({ list: [text] }, undefined, VARIABLES)
  expect(problems).toEqual([{ path: ['list', 0], message: expect.stringContaining(message) }])
})

it('takes types from the schema, and leaves the options of plugins for later', () => {
  const stateDb = { use: '${UNSET:-postgres}', options: { password: '${UNSET}' } }
  const given = { seed: '${PORT}', operations: { port: '${PORT}' }, services: { a: { mutualTls: '${YES}' } }, stateDb }
  expect(expandVariables(given, NETWORK_SCHEMA, VARIABLES)).toEqual({
    value: {
      seed: '0443',
      operations: { port: 443 },
      services: { a: { mutualTls: true } },
      stateDb: { ...stateDb, use: 'postgres' },
    },
    problems: [],
  })
  const schema = { $defs: { size: { type: ['integer', 'null'] } }, items: { oneOf: [{ $ref: '#/$defs/size' }] } }
  expect(expandVariables(['${PORT}'], schema, VARIABLES).value).toEqual([443])
})
