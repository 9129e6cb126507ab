import { describe, expect, it } from 'vitest'
import { compareJson } from './collation.ts'
// Each entry has a selector, documents, and the result of CouchDB 3.5's matcher for each document.
import verdicts from './couchdb-verdicts.json' with { type: 'json' }
import type { Json } from './json.ts'
import { compileSelector } from './selector.ts'

const matching = (selector: Json, ...documents: Json[]): Json[] => documents.filter(compileSelector(selector))
const selectorOf = (text: string): (() => unknown) => {
  const selector = JSON.parse(text) as Json
  return () => compileSelector(selector)
}

describe('selectors', () => {
  it.each(verdicts as unknown as [Json, Json[], string][])(
    '%j matches the same documents as in CouchDB',
    (selector, documents, verdict) => {
      const test = compileSelector(selector)
      expect(documents.map((document) => Number(test(document))).join('')).toBe(verdict)
    },
  )

  it('neither a condition nor its negation matches a missing field', () => {
    const documents = [{ size: 1 }, { size: 9 }, {}]
    expect(matching({ size: { $gt: 5 } }, ...documents)).toEqual([{ size: 9 }])
    expect(matching({ $not: { size: { $gt: 5 } } }, ...documents)).toEqual([{ size: 1 }])
    expect(matching({ size: { $exists: false } }, ...documents)).toEqual([{}])
  })

  it.each([
    ['"text"', /must be an object/],
    ['{"$gt": 5}', /needs a field name/],
    ['{"size": {"$above": 5}}', /unsupported operator \$above/],
    ['{"$text": "word"}', /needs a field name|unsupported operator/],
    ['{"size": {"$in": 5}}', /\$in takes an array, not 5/],
    ['{"$or": {"a": 1}}', /\$or takes an array of selectors/],
    ['{"size": {"$mod": [0, 1]}}', /\$mod takes a divisor/],
    ['{"a..b": 1}', /part of the field name "a\.\.b" is empty/],
    ['{"name": {"$regex": "(a"}}', /\$regex: /],
    ['{"name": {"$regex": "(?=a)b"}}', /look-around and back references are not supported/],
  ])('%s is rejected with a reason', (text, message) => {
    expect(selectorOf(text)).toThrow(
      expect.objectContaining({ code: 'QUERY_MALFORMED', message: expect.stringMatching(message) }),
    )
  })

  it('are rejected when nested too deeply', () => {
    expect(selectorOf(`${'{"$not":'.repeat(500)}{"a":1}${'}'.repeat(500)}`)).toThrow(/nested/)
  })

  it('match regular expressions in linear time', () => {
    // A backtracking engine would never finish this.
    const [found] = matching({ name: { $regex: '^(a+)+$' } }, { name: `${'a'.repeat(5000)}!` }, { name: 'aaa' })
    expect(found).toEqual({ name: 'aaa' })
  })
})

describe('collation', () => {
  it('orders values as CouchDB does', () => {
    // This is the example from CouchDB's documentation of view collation.
    const ordered: Json[] = [null, false, true, 1, 2, 3, 4, 'a', 'A', 'aa', 'b', 'B', 'ba', 'bb']
    ordered.push(['a'], ['b'], ['b', 'c'], ['b', 'c', 'a'], ['b', 'd'], ['b', 'd', 'e'])
    ordered.push({ a: 1 }, { a: 2 }, { b: 1 }, { b: 2 }, { b: 2, c: 2 })
    expect([...ordered].reverse().sort(compareJson)).toEqual(ordered)
  })
})
