import { parseIndexFiles } from '@heddle/core/internal/lifecycle/packages/index-files'
import { expect, it } from 'vitest'
import { applyNamedIndex } from './named-index.ts'

// test/system/state/query-differential.ts compares the choice of index with CouchDB's.

function withFilter(filter: string) {
  const file = `{"ddoc":"d","index":{"fields":["a","b"],"partial_filter_selector":${filter}}}`
  return parseIndexFiles(new Map([['META-INF/statedb/couchdb/indexes/i.json', Buffer.from(file)]]))
}
const { indexes } = withFilter('{"c":1}')
const deep = `${'{"$not":'.repeat(10_000)}1${'}'.repeat(10_000)}`
const query = '{"selector":{"a":1,"b":{"$lt":1e999}},"skip":2,"use_index":"d"}'

it("adds an index file's filter, and sorts by the fields that are not constant", () => {
  expect(applyNamedIndex(query, indexes)).toBe(
    '{"selector":{"$and":[{"a":1,"b":{"$lt":1e999}},{"c":1}]},"skip":2,"sort":[{"b":"asc"}],"use_index":["d","i"]}',
  )
})

it.each([
  ['names no index', '{"selector":{"a":1,"b":1}}'],
  ['does not require every field', '{"selector":{"a":1},"use_index":"d"}'],
  ['is not JSON', 'SELECT 1'],
  ['has a malformed sort', '{"selector":{"a":1,"b":1},"sort":7,"use_index":"d"}'],
  ['is nested too deep', `{"selector":{"a":1,"b":${deep}},"use_index":"d"}`],
])('does not change a query that %s', (_, text) => {
  expect(applyNamedIndex(text, indexes)).toBe(text)
})

it('refuses a malformed filter', () => {
  expect(withFilter('[]').problems).toEqual([expect.stringContaining('is not an object')])
  expect(() => applyNamedIndex(query, withFilter(deep).indexes)).toThrow('nested too deep')
})
