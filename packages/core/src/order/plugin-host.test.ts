import { HeaderType } from '@heddle/api/model'
import { describe, expect, it } from 'vitest'
import { envelope, testOrderer } from '../../test/support/order/ordering.fixture.ts'
import { transaction } from '../../test/support/validate/test-ledger.fixture.ts'

const code = (value: string) => expect.objectContaining({ code: value })
const withUnknownField = async (): Promise<Uint8Array> => Buffer.concat([Uint8Array.of(0x18, 5), await envelope('a')])
const costly = () => transaction({ cc: { kv: { writes: Array(200_000).fill({}) } } })

describe('a forwarded envelope', () => {
  it.each<[string, string, () => Promise<Uint8Array>, boolean?]>([
    ['is not canonical', 'ORDER_MALFORMED_ENVELOPE', withUnknownField],
    ['names another channel', 'ORDER_WRONG_CHANNEL', () => envelope('a', { channel: 'other' })],
    ['is a config envelope in disguise', 'ORDER_UNSUPPORTED_TYPE', () => envelope('a', { type: HeaderType.CONFIG })],
    ['is said to be a config envelope', 'ORDER_UNSUPPORTED_TYPE', () => envelope('a'), true],
    ['is too large', 'ORDER_TOO_LARGE', () => envelope('a', { size: 11 << 20 })],
    ['costs too much', 'ORDER_TOO_LARGE', costly],
  ])('is refused if it %s', async (_, expected, build, isConfig = false) => {
    await using orderer = await testOrderer()
    const bytes = await build()
    expect(() => orderer.consensus.host.forwarded(bytes, isConfig, 0)).toThrow(code(expected))
  })

  it('becomes a submission under the configuration that its orderer had', async () => {
    await using orderer = await testOrderer()
    const submission = orderer.consensus.host.forwarded(await envelope('a'), false, 7)
    const { payload, signature, cost } = submission.envelope
    expect(submission).toMatchObject({
      size: payload.length + signature.length,
      cost,
      configSequence: 7,
    })
  })
})

it.each<[string, () => Promise<Uint8Array>]>([
  ['is not canonical', withUnknownField],
  ['names another channel', () => envelope('a', { channel: 'other' })],
  ['is a config envelope in disguise', () => envelope('a', { type: HeaderType.CONFIG })],
])('no plugin can make the host sign a block whose envelope %s', async (_, build) => {
  await using orderer = await testOrderer()
  const { host } = orderer.consensus
  const batch = { envelopes: [await build()], isConfig: false }
  expect(() => host.decide({ batch, consenterMetadata: new Uint8Array(0) })).toThrow(code('ORDER_BAD_DECISION'))
  expect(host.tip.number).toBe(0)
})
