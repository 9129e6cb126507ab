import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { check, hotDecoders } from '../../../sdk/test/fuzz/checks.ts'
import { arbitraryValue } from '../../test/support/model/protobuf/arbitrary-message.fixture.ts'
import * as model from '../entries/model.ts'
import { EnvelopeView } from './envelope-view.ts'
import { DecodeError } from './protobuf/errors.ts'
import type { MessageType } from './protobuf/message.ts'

type AnyType = MessageType<Record<string, unknown>>
// `check` compares a read-write set with the generic codec by itself, because its decoder also reads the sets inside it.
const names = new Set([...hotDecoders.keys(), model.TxReadWriteSet.name])
const types = Object.values(model as Record<string, unknown>).filter(
  (each): each is AnyType => typeof each === 'object' && each !== null && 'decode' in each && names.has((each as AnyType).name),
)

describe('hand-written decoders', () => {
  it('exist for sixteen messages', () => {
    expect(types.length).toBe(names.size)
    expect(types.length).toBe(16)
  })

  for (const type of types) {
    it(`${type.name}: equals the generic codec on valid, concatenated and truncated encodings`, () => {
      const encoded = arbitraryValue(type, { safeIntegers: false, asciiKeys: false }).map((value) => type.encode(value))
      fc.assert(
        fc.property(encoded, encoded, fc.nat(), (first, second, cut) => {
          const merged = Uint8Array.from([...first, ...second])
          expect(check(type, merged)).toBe(true)
          check(type, merged.subarray(0, cut % (merged.length + 1)))
        }),
      )
    })
  }
})

describe('EnvelopeView', () => {
  const channelHeader = model.ChannelHeader.encode({ type: 3, channelId: 'ch', txId: 'ab' })
  const signatureHeader = model.SignatureHeader.encode({ creator: Uint8Array.of(1), nonce: Uint8Array.of(2) })
  const payload = model.Payload.encode({ header: { channelHeader, signatureHeader }, data: Uint8Array.of(0xff) })
  const view = new EnvelopeView(model.Envelope.encode({ payload, signature: Uint8Array.of(3) }))

  it('keeps upper levels readable when a deeper one does not decode', () => {
    expect([view.type, view.channelId, view.txId, view.creator, view.nonce]).toEqual([
      3,
      'ch',
      'ab',
      Uint8Array.of(1),
      Uint8Array.of(2),
    ])
    expect(() => view.transaction.actions).toThrow(DecodeError)
    expect(view.isCanonical).toBe(true)
  })

  it('decodes once and returns the same objects on every call', () => {
    expect(view.payload).toBe(view.payload)
    expect(view.channelHeader).toBe(view.channelHeader)
    expect(view.transaction).toBe(view.transaction)
  })

  it('returns views of the original bytes', () => {
    expect(view.creator.buffer).toBe(view.bytes.buffer)
    expect(view.data.buffer).toBe(view.bytes.buffer)
  })

  it('distinguishes a missing header from an empty one', () => {
    expect(new EnvelopeView(new Uint8Array(0)).hasHeader).toBe(false)
    expect(new EnvelopeView(model.Envelope.encode({ payload: model.Payload.encode({ header: {} }) })).hasHeader).toBe(true)
  })

  it('accepts a Buffer and returns plain Uint8Arrays', () => {
    const fromBuffer = new EnvelopeView(Buffer.from(view.bytes))
    expect(fromBuffer.bytes.constructor).toBe(Uint8Array)
    expect(fromBuffer.hash()).toBe(view.hash())
  })
})
