import { describe, expect, it } from 'vitest'
import { isCanonicalEnvelope, isWellFormedBlockEntry } from './canonical-envelope.ts'

const hex = (text: string) => Uint8Array.from(Buffer.from(text.replaceAll(' ', ''), 'hex'))
const verdicts = (text: string) => [isCanonicalEnvelope(hex(text)), isWellFormedBlockEntry(hex(text))]
const canonical = '0a 02 0102 12 01 ff'

describe('canonical envelopes', () => {
  it('are payload, then signature, with nothing else', () => {
    expect(verdicts(canonical)).toEqual([true, true])
    expect(verdicts(`0a 8001 ${'07'.repeat(128)} 12 01 ff`)).toEqual([true, true])
  })

  it('have a non-empty payload and signature', () => {
    for (const text of ['', '0a 02 0102', '12 01 ff', '0a 00 12 01 ff', '0a 02 0102 12 00'])
      expect(verdicts(text)).toEqual([false, false])
  })

  it('have no reordered or repeated fields, overlong lengths or tags, or missing or trailing bytes', () => {
    for (const text of [
      '12 01 ff 0a 02 0102',
      `${canonical} 12 01 ff`,
      `0a 02 0102 ${canonical}`,
      '0a 8200 0102 12 01 ff',
      '8a00 02 0102 12 01 ff',
      '0a 02 0102 12 8100 ff',
      '0a 02 0102 12 02 ff',
      `${canonical} 00`,
    ]) {
      expect(verdicts(text), text).toEqual([false, false])
    }
  })

  it('have no unknown fields, which block entries may have at the end with the shortest tag, as Go writes them', () => {
    expect(verdicts(`${canonical} 18 01`)).toEqual([false, true])
    expect(verdicts(`${canonical} 18 8100`)).toEqual([false, true])
    expect(verdicts(`${canonical} 08 01`)).toEqual([false, true])
    expect(verdicts(`${canonical} 9800 01`)).toEqual([false, false])
    expect(verdicts(`18 01 ${canonical}`)).toEqual([false, false])
    expect(verdicts(`${canonical} 18`)).toEqual([false, false])
  })
})
