import { createHash } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { ContentHasher, isContentNamespace } from './content-hash.ts'

const text = (value: string) => new TextEncoder().encode(value)
const hashOf = (...entries: [string, string, string, string?][]) => {
  const hasher = new ContentHasher()
  for (const [namespace, key, value, metadata] of entries)
    hasher.add(namespace, key, text(value), metadata === undefined ? undefined : text(metadata))
  return hasher.digest()
}

describe('content hash', () => {
  it('is the SHA-256 of each field, preceded by its length as four big-endian bytes', () => {
    const expected = createHash('sha256').update('\0\0\0\x02cc\0\0\0\x01k\0\0\0\x05value\0\0\0\0', 'latin1').digest('hex')
    expect(hashOf(['cc', 'k', 'value'])).toBe(expected)
  })

  it('distinguishes how bytes are divided between namespace, key, value and metadata', () => {
    const hashes = [hashOf(['ab', 'c', 'd']), hashOf(['a', 'bc', 'd']), hashOf(['a', 'b', 'cd']), hashOf(['a', 'b', 'c', 'd'])]
    expect(new Set(hashes).size).toBe(4)
  })

  it('treats missing and empty metadata alike', () => {
    expect(hashOf(['a', 'b', 'c', ''])).toBe(hashOf(['a', 'b', 'c']))
  })

  it('rejects duplicate entries and entries out of byte order', () => {
    expect(() => hashOf(['a', 'k', ''], ['a', 'k', ''])).toThrow(RangeError)
    expect(() => hashOf(['b', 'a', ''], ['a', 'b', ''])).toThrow(RangeError)
    expect(() => hashOf(['a', '\u{1f600}', ''], ['a', '\uffff', ''])).toThrow(RangeError)
    expect(hashOf(['a', '\uffff', ''], ['a', '\u{1f600}', ''], ['b', 'a', ''])).toMatch(/^[0-9a-f]{64}$/)
  })

  it('covers chaincode namespaces only', () => {
    expect(['kv', '_lifecycle', '', 'kv\u0000collection'].map(isContentNamespace)).toEqual([true, false, false, false])
  })
})
