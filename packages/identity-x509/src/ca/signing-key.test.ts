import { createPublicKey, generateKeyPairSync, type KeyObject, sign } from 'node:crypto'
import { expect, it } from 'vitest'
import { Tag } from '../crypto/der-reader.ts'
import { derElement } from '../crypto/der-writer.ts'
import { keyTypeOf } from '../crypto/key-types.ts'
import { cryptoProvider } from '../crypto/providers.ts'
import { Oid } from '../msp/certificate.ts'
import { keyObjectOf } from '../msp/certificate-signature.ts'
import { hasSigned, publicKeyType } from './signing-key.ts'

it('does not read the details of an RSA key, which takes quadratic time in the length of its exponent', () => {
  const key = createPublicKey({ format: 'jwk', key: { kty: 'RSA', n: 'f'.repeat(344), e: 'AQAB' } })
  const watched = Object.defineProperty(key, 'asymmetricKeyDetails', { get: () => expect.unreachable() }) as KeyObject
  expect(keyTypeOf(watched)).toBeUndefined()
})

it('knows no key with explicit curve parameters, even those of P-256', () => {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1', paramEncoding: 'explicit' })
  const spki = publicKey.export({ format: 'der', type: 'spki' })
  const key = { spki, algorithm: Oid.EC_PUBLIC_KEY, curve: undefined, bits: spki.subarray(-65) }
  const message = Uint8Array.of(1)
  expect(publicKeyType(key)).toBeUndefined()
  expect(hasSigned(key, message, sign('sha256', message, privateKey), cryptoProvider())).toBe(false)
})

it('does not import a key of SM2, under whose identifier OpenSSL also computes with curve parameters', () => {
  const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'SM2' })
  const bits = publicKey.export({ format: 'der', type: 'spki' }).subarray(-65)
  const sm2 = Buffer.from('06082a811ccf5501822d', 'hex')
  const spki = derElement(Tag.SEQUENCE, derElement(Tag.SEQUENCE, sm2, sm2), derElement(Tag.BIT_STRING, Uint8Array.of(0), bits))
  expect(() => keyObjectOf({ spki, algorithm: '1.2.156.10197.1.301', curve: undefined, bits })).toThrow('not a known type of key')
})
