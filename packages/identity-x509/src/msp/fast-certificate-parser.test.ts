import { generateKeyPairSync, sign } from 'node:crypto'
import { CryptoError } from '@heddle/api/identity'
import { encodePem, pemBlock } from '@heddle/api/internal/model/pem'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { bitString, element, elementsOf, sequence } from '../../test/support/crypto/der.fixture.ts'
import { keyedAuthority } from '../../test/support/identity/keyed-authority.fixture.ts'
import { membershipOf, rootAuthority, serialized } from '../../test/support/identity/msp.fixture.ts'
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
import { type Certificate, parseCertificate, readCertificate } from './certificate.ts'
import { certificateOutline, fastParseCertificate } from './fast-certificate-parser.ts'

const ca = rootAuthority('ca.plain')
const member = ca.issue({ enrollmentId: 'member', role: 'peer', attributes: { a: 'b' } }, { hosts: ['peer0', '::1'] })
const genuine = [ca.certificate, member.certificate].map((pem) => pemBlock(pem).bytes)

function byLibrary(raw: Uint8Array): Certificate | undefined {
  try {
    return readCertificate(raw)
  } catch (error) {
    expect(error).toBeInstanceOf(CryptoError)
    return undefined
  }
}

/**
 * Checks that both parsers agree, and that everything the library accepts has a matching outline. Returns which parsers
 * accepted it.
 */
function compare(raw: Uint8Array): 'neither' | 'library' | 'both' {
  const expected = byLibrary(raw)
  const outline = certificateOutline(raw)
  const plain = outline && fastParseCertificate(outline)
  if (expected === undefined) {
    expect(plain).toBeUndefined()
    return 'neither'
  }
  expect(outline).toMatchObject({
    tbs: expected.tbs,
    issuer: expected.issuer.raw,
    spki: expected.publicKey.spki,
    signature: expected.signature,
  })
  if (plain === undefined) return 'library'
  expect(plain).toEqual(expected)
  return 'both'
}

const [tbs, algorithm, signature] = elementsOf(genuine[1]!) as [Uint8Array, Uint8Array, Uint8Array]
const parts = elementsOf(tbs)

/** A certificate with only a few fields replaced, so that parsing still reaches the others. */
const composed = fc
  .record({
    version: common(
      parts[0],
      fc.oneof(
        fc.constant(undefined),
        fc.nat(4).map((n) => element(0xa0, element(0x02, Uint8Array.of(n)))),
        anyElement,
      ),
    ),
    serial: common(
      parts[1]!,
      bytes(22).map((content) => element(0x02, content)),
    ),
    algorithm: common(algorithm, anyAlgorithm),
    issuer: common(parts[3]!, anyName),
    validity: common(
      parts[4]!,
      fc.tuple(anyTime, anyTime).map((times) => sequence(...times)),
    ),
    subject: common(parts[5]!, anyName),
    key: common(
      parts[6]!,
      fc.tuple(anyAlgorithm, bytes(70)).map(([id, bits]) => sequence(id, bitString(bits))),
    ),
    identifiers: common(
      [],
      fc.tuple(fc.constantFrom(0x81, 0x82, 0xa1), bytes(4)).map(([tag, content]) => [element(tag, content)]),
    ),
    extensions: common(
      [parts[7]!],
      fc.oneof(
        fc.constant([]),
        fc.array(anyExtension, length(4)).map((list) => [element(0xa3, sequence(...list))]),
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
    const body = [all.version ?? Uint8Array.of(), all.serial, all.algorithm, all.issuer, all.validity, all.subject, all.key]
    return sequence(sequence(...body, ...all.identifiers, ...all.extensions), all.algorithm, all.signature)
  })

describe('the fast certificate parser', () => {
  it('parses certificates from the built-in CA', () => {
    for (const certificate of genuine) expect(compare(certificate)).toBe('both')
  })

  it('agrees with the library on a mutated certificate, or defers to it', () => {
    fc.assert(
      fc.property(mutationsOf(genuine), (raw) => void compare(raw)),
      { numRuns: 200 },
    )
  })

  it('agrees with the library on certificates of arbitrary fields, or defers to it', () => {
    const seen = new Set<string>()
    fc.assert(
      fc.property(composed, (raw) => void seen.add(compare(raw))),
      { numRuns: 200 },
    )
    expect([...seen].sort()).toEqual(['both', 'library', 'neither'])
  })

  it('rejects an unusual certificate from an unknown CA without parsing it', () => {
    const name = sequence(element(0x31, sequence(element(0x06, Uint8Array.of(0x55, 4, 11)), element(0x14, Buffer.from('unit')))))
    const unusual = sequence(sequence(...parts.with(5, name)), algorithm, signature)
    expect(compare(unusual)).toBe('library')
    expect(() => parseCertificate(unusual, () => false)).toThrow(/not signed by a known CA/)
    expect(parseCertificate(unusual, () => true).subject.organizationalUnits).toEqual(['unit'])
    expect(parseCertificate(genuine[1]!, () => false).serialNumber).toBe(member.serialNumber)
  })

  it('gives an unusual certificate the same identity whether or not it was cached', () => {
    const pair = generateKeyPairSync('ec', { namedCurve: 'prime256v1' })
    const authority = keyedAuthority(pair)
    const [usual, id] = elementsOf(pemBlock(authority.issue(pair.publicKey)).bytes)
    const withParameters = sequence(...elementsOf(id!), element(0x02, Uint8Array.of(1)))
    const signed = sequence(...elementsOf(usual!).with(2, withParameters))
    const raw = sequence(signed, withParameters, bitString(sign('sha256', signed, pair.privateKey)))
    const bytes = serialized({ certificate: encodePem('CERTIFICATE', raw) })
    const identity = () => membershipOf({ mspId: 'Org1MSP', roots: [authority.certificate] }).identity(bytes)
    expect(compare(raw)).toBe('library')
    const { id: met } = identity()
    parseCertificate(raw)
    expect(identity().id).toBe(met)
  })
})
