import { CryptoError } from '@heddle/api/identity'
import { pemBlock } from '@heddle/api/internal/model/pem'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { bitString, element, elementsOf, sequence } from '../../test/support/crypto/der.fixture.ts'
import { rootAuthority } from '../../test/support/identity/msp.fixture.ts'
import {
  anyAlgorithm,
  anyElement,
  anyExtension,
  anyName,
  anyTime,
  bytes,
  common,
  length,
  mutationsOf,
} from '../../test/support/identity/x509-parts.fixture.ts'
import { fastParseRevocationList, type RevocationList } from './fast-crl-parser.ts'
import { readRevocationList } from './revocation-list.ts'

const ca = rootAuthority('ca.plain')
const empty = pemBlock(ca.revocationList()).bytes
for (let i = 0; i < 3; i++) ca.revoke(ca.issue({ enrollmentId: `m${i}`, role: 'client' }).serialNumber)
const full = pemBlock(ca.revocationList()).bytes

function byLibrary(raw: Uint8Array): RevocationList | undefined {
  try {
    return readRevocationList(raw)
  } catch (error) {
    expect(error).toBeInstanceOf(CryptoError)
    return undefined
  }
}

/** Checks that both parsers agree. Returns which parsers accepted the list. */
function compare(raw: Uint8Array): 'neither' | 'library' | 'both' {
  const expected = byLibrary(raw)
  const plain = fastParseRevocationList(raw)
  if (plain !== undefined) expect(plain).toEqual(expected)
  return plain !== undefined ? 'both' : expected === undefined ? 'neither' : 'library'
}

const [tbs, algorithm, signature] = elementsOf(full) as [Uint8Array, Uint8Array, Uint8Array]
const parts = elementsOf(tbs)

const anyEntry = fc
  .tuple(bytes(5), common(undefined, anyTime), fc.option(fc.array(anyExtension, length(2)), { nil: undefined, freq: 2 }))
  .map(([serial, time, list]) =>
    sequence(element(0x02, serial), time ?? parts[3]!, ...(list === undefined ? [] : [sequence(...list)])),
  )

/** A list with a few fields replaced. */
const composed = fc
  .record({
    version: common(
      [parts[0]!],
      fc.oneof(
        fc.constant([]),
        bytes(2).map((content) => [element(0x02, content)]),
      ),
    ),
    algorithm: common(algorithm, anyAlgorithm),
    outer: common(algorithm, anyAlgorithm),
    issuer: common(parts[2]!, anyName),
    times: common([parts[3]!, parts[4]!], fc.array(fc.oneof(anyTime, anyElement), length(3))),
    entries: common(
      [parts[5]!],
      fc.oneof(
        fc.constant([]),
        fc.array(anyEntry, length(3)).map((list) => [sequence(...list)]),
      ),
    ),
    extensions: common(
      [parts[6]!],
      fc.oneof(
        fc.constant([]),
        fc.array(anyExtension, length(3)).map((list) => [element(0xa0, sequence(...list))]),
      ),
    ),
    signature: common(
      signature,
      fc.oneof(
        bytes(6).map(bitString),
        bytes(6).map((content) => element(0x03, content)),
      ),
    ),
  })
  .map((all) => {
    const body = [...all.version, all.algorithm, all.issuer, ...all.times, ...all.entries, ...all.extensions]
    return sequence(sequence(...body), all.outer, all.signature)
  })

describe('the fast revocation list parser', () => {
  it('parses lists from the built-in CA', () => {
    for (const list of [empty, full]) expect(compare(list)).toBe('both')
  })

  it('agrees with the library on a mutated list, or defers to it', () => {
    fc.assert(
      fc.property(mutationsOf([empty, full]), (raw) => void compare(raw)),
      { numRuns: 200 },
    )
  })

  it('agrees with the library on lists of arbitrary fields, or defers to it', () => {
    const seen = new Set<string>()
    fc.assert(
      fc.property(composed, (raw) => void seen.add(compare(raw))),
      { numRuns: 200 },
    )
    expect([...seen].sort()).toEqual(['both', 'library', 'neither'])
  })
})
