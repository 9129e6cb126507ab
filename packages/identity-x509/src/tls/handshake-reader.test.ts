import { createCipheriv } from 'node:crypto'
import { MalformedError } from '@heddle/api/utilities'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { ContentType, HandshakeReader } from './handshake-reader.ts'

const hex = (text: string): Buffer => Buffer.from(text, 'hex')

/** The server's handshake traffic secret in RFC 8448, section 3, and the key and IV that the RFC derives from it. */
const KEYS = { suite: 'TLS_AES_128_GCM_SHA256', secret: hex('b67b7d690cc16c4e75e54213cb2d37b4e9c912bcded9105d42befd59d391ad38') }
const [KEY, IV] = [hex('3fce516009c21727d0f2e4e86ee403bc'), hex('5d313eb2671276ee13000b30')]

function vector(lengthBytes: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts)
  const length = Buffer.alloc(lengthBytes)
  length.writeUIntBE(content.length, 0, lengthBytes)
  return Buffer.concat([length, content])
}
const message = (type: number, ...parts: readonly Uint8Array[]) => Buffer.concat([Buffer.of(type), vector(3, ...parts)])
const record = (type: number, content: Uint8Array) => Buffer.concat([Buffer.of(type, 3, 3), vector(2, content)])

const encrypted = (fragment: Uint8Array, sequence: number, padding = 0): Buffer =>
  sealed(Buffer.concat([fragment, Buffer.of(ContentType.HANDSHAKE), Buffer.alloc(padding)]), sequence)

function sealed(inner: Buffer, sequence: number): Buffer {
  const header = record(ContentType.APPLICATION_DATA, Buffer.alloc(inner.length + 16)).subarray(0, 5)
  const cipher = createCipheriv('aes-128-gcm', KEY, IV.with(11, IV[11]! ^ sequence)).setAAD(header)
  return Buffer.concat([header, cipher.update(inner), cipher.final(), cipher.getAuthTag()])
}

const tls12List = (all: readonly Uint8Array[]) => message(11, vector(3, ...all.map((each) => vector(3, each))))
const tls13List = (all: readonly Uint8Array[]) =>
  message(11, vector(1, hex('0b')), vector(3, ...all.flatMap((each) => [vector(3, each), vector(2, hex('0005'))])))

it('finds the same certificates wherever the records are cut', () => {
  const certificates = fc.array(fc.uint8Array({ maxLength: 300 }).map(Buffer.from), { maxLength: 4 })
  fc.assert(
    fc.property(certificates, fc.array(fc.nat(), { maxLength: 20 }), fc.nat(40), fc.boolean(), (all, cuts, padding, isTls13) => {
      const flight = Buffer.concat([message(13, hex('0b0000')), (isTls13 ? tls13List : tls12List)(all), message(15, hex('0b'))])
      const ends = [...cuts.map((cut) => cut % flight.length).toSorted((a, b) => a - b), flight.length]
      const reader = new HandshakeReader()
      const found = ends.flatMap((end, index) => {
        const fragment = flight.subarray(ends[index - 1] ?? 0, end)
        return isTls13
          ? reader.read(encrypted(fragment, index, padding), KEYS)
          : reader.read(record(ContentType.HANDSHAKE, fragment), undefined)
      })
      expect(found).toEqual(all)
    }),
  )
})

const plain = (content: Uint8Array) => record(ContentType.HANDSHAKE, content)
const CHANGE = record(ContentType.CHANGE_CIPHER_SPEC, Buffer.of(1))

it('lets no certificate through unseen, whatever records come between its parts', () => {
  const certificate = Buffer.alloc(200, 0xaa)
  const list = tls12List([certificate])
  const noise = fc.constantFrom(
    CHANGE,
    record(ContentType.CHANGE_CIPHER_SPEC, hex('')),
    record(ContentType.ALERT, hex('015a')),
    plain(hex('')),
  )
  fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.array(noise, { maxLength: 3 }), fc.nat(list.length)), { minLength: 1, maxLength: 4 }),
      (parts) => {
        const starts = [0, ...parts.slice(1).map(([, at]) => at)].toSorted((a, b) => a - b)
        const records = parts.flatMap(([before], index) => [...before, plain(list.subarray(starts[index], starts[index + 1]))])
        const reader = new HandshakeReader()
        let found: Uint8Array[]
        try {
          found = records.flatMap((each) => reader.read(each, undefined))
        } catch (error) {
          return void expect(error).toBeInstanceOf(MalformedError)
        }
        expect(found).toEqual([certificate])
      },
    ),
    { numRuns: 1000 },
  )
})

it.each([
  ['plain text after the keys', [[plain(tls12List([])), KEYS]]],
  [
    'a plain alert after an encrypted record',
    [
      [encrypted(hex('0b'), 0), KEYS],
      [record(ContentType.ALERT, hex('015a')), KEYS],
    ],
  ],
  ['a message that is partly encrypted', [[plain(hex('0100ffff'))], [encrypted(tls13List([]), 0), KEYS]]],
] as const)('refuses %s, which could shift the encrypted messages', (_what, records) => {
  const reader = new HandshakeReader()
  expect(() => records.map(([bytes, keys]) => reader.read(bytes, keys))).toThrow(MalformedError)
})

it.each([
  ['before the keys are known', encrypted(tls13List([]), 0), undefined, 'unexpected record'],
  ['that is empty, which OpenSSL would skip as early data', sealed(hex(''), 0), KEYS, 'unexpected record'],
  ['with application data', sealed(hex('0b17'), 0), KEYS, 'unexpected record'],
  ['under other keys', encrypted(tls13List([]), 1), KEYS, 'authenticate'],
  ['of an unknown cipher suite', encrypted(tls13List([]), 0), { ...KEYS, suite: 'TLS_AES_128_CCM_SHA256' }, 'cipher suite'],
  ['with compressed certificates', encrypted(message(25, hex('00')), 0), KEYS, 'compressed'],
  ['with a truncated list', encrypted(message(11, hex('00000004000009aa')), 0), KEYS, 'truncated'],
])('refuses a record %s', (_what, bytes, keys, reason) => {
  expect(() => new HandshakeReader().read(bytes, keys)).toThrow(reason)
})

it('refuses a flood of records', () => {
  const reader = new HandshakeReader()
  const read = () => reader.read(record(ContentType.CHANGE_CIPHER_SPEC, Buffer.of(1)), undefined)
  for (let count = 0; count < 100; count++) read()
  expect(read).toThrow('too many records')
})
