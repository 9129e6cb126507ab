import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { summarizedRange } from '../../../core/test/support/cost.ts'
import { peer1, transaction } from '../../../core/test/support/validate/test-ledger.fixture.ts'
import { EnvelopeView } from './envelope-view.ts'
import { ChannelHeader, Envelope, HeaderType, Payload } from './messages/common.ts'
import { ConfigUpdate, ConfigUpdateEnvelope } from './messages/configtx.ts'
import { KVRWSet } from './messages/kv-rwset.ts'
import { Endorsement } from './messages/proposal-response.ts'
import { NsReadWriteSet, TxReadWriteSet } from './messages/rwset.ts'
import { decoded } from './protobuf/errors.ts'
import { bytes } from './protobuf/field.ts'
import { message } from './protobuf/message.ts'
import { decodeTxRwSet } from './rwset-view.ts'
import { MAX_SIGNATURE_BYTES } from './signature-size.ts'
import { BlockCost, type Cost, costExcess, MAX_BLOCK_COST, MAX_TRANSACTION_COST, payloadCost } from './transaction-cost.ts'

const MIB = 1024 * 1024
const costOf = async (envelope: Promise<Uint8Array>): Promise<Cost> => new EnvelopeView(await envelope).cost
const channel = (organizations = 2, absoluteMaxBytes = 10 * MIB) => ({
  membership: { mspIds: Array.from({ length: organizations }, (_, i) => `Org${i}MSP`) },
  ordering: { batchSize: { absoluteMaxBytes } },
})
const writes = (count: number, bytes: number) => {
  const value = new Uint8Array(bytes)
  return { cc: { kv: { writes: Array.from({ length: count }, (_, i) => ({ key: `key${i}`, value })) } } }
}
const ranges = (count: number, range: (i: number) => object) => ({
  cc: { ranges: Array.from({ length: count }, (_, i) => range(i)) },
})
const policyOf = (bytes: number) => ({ metadata: { key: `raw:${'p'.repeat(bytes)}` } })
const endorsedBy = (count: number) => ({ endorsers: Array(count).fill(peer1), endorsement: () => new Uint8Array(72) })
function blockCost(costs: readonly Cost[]): number {
  const block = new BlockCost()
  for (const cost of costs) block.add(cost)
  return block.total
}
const withResults = (results: Uint8Array) => transaction({}, { action: (action) => ({ ...action, results }) })

it('prices the bytes of a signature beyond the default size', async () => {
  const withSize = (bytes: number) => ({ ...endorsedBy(2), endorsement: () => new Uint8Array(bytes) })
  const signatures = async (bytes: number) => (await costOf(transaction(writes(1, 8), withSize(bytes)))).signatures
  expect([await signatures(72), await signatures(1024), await signatures(1024 + 1200)]).toEqual([300, 300, 500])
  const { payload } = new EnvelopeView(await transaction(writes(1, 8), withSize(72)))
  expect(new EnvelopeView(Envelope.encode({ payload, signature: new Uint8Array(1024 + 1200) })).cost.signatures).toBe(400)
})

it.each(['_lifecycle', 'lscc'])('refuses a large definition in %s, wherever its name is', async (namespace) => {
  const defining = async (bytes: number) => costOf(transaction({ [namespace]: writes(1, bytes).cc, ...writes(1, MIB) }))
  expect(costExcess(await defining(600 * 1024), channel())).toBeUndefined()
  const large = await defining(MIB)
  expect(costExcess(large, channel())?.message).toMatch(/for its metadata.*fewer collections/)
  const fields = [{ namespace: 'cc', rwset: KVRWSet.encode(writes(1, MIB).cc.kv) }, { namespace }]
  const renamed = Buffer.concat(fields.map((each) => NsReadWriteSet.encode(each)))
  const results = message('Results', { namespace: bytes(2) }).encode({ namespace: renamed })
  expect((await costOf(withResults(results))).metadata).toBe(large.metadata)
})

describe('honest work fits', () => {
  it.each([
    ['the largest value with 20 endorsements', writes(1, 8 * MIB), 20, channel()],
    ['a bulk import of 100,000 small values', writes(100_000, 8), 3, channel()],
    ['a bulk import that fills the transaction', writes(75_000, 100), 3, channel()],
    ['two ranges of 100,000 keys', ranges(2, () => summarizedRange(2, 39)), 3, channel()],
    ['1,000 separate ranges of 100 keys', ranges(1_000, (i) => summarizedRange(1, 2, `${i}/`, `${i}0`)), 3, channel()],
    ['4,000 short ranges', ranges(4_000, (i) => ({ startKey: `${i}`, rawReads: { kvReads: [{}] } })), 3, channel()],
    ['a policy with a role of each of 1,000 organizations, which all sign', { cc: policyOf(40_000) }, 1_000, channel(1_000)],
    ['a policy with a certificate of each of 400 organizations', { cc: policyOf(400_000) }, 3, channel(400)],
    ['a policy with a certificate of each of 100 organizations, which all sign', { cc: policyOf(90_000) }, 100, channel(100)],
    [
      'nine short ranges over the same keys, and a long one',
      ranges(10, (i) => (i < 9 ? summarizedRange(1, 2, 'a', 'b') : summarizedRange(2, 4, 'c'))),
      3,
      channel(),
    ],
    ['an endorsement from each of 400 organizations', writes(1, 8), 400, channel(400)],
    ['the largest value of a channel with large transactions', writes(1, 97 * MIB), 3, channel(2, 99 * MIB)],
  ])('%s', async (_, plan, endorsers, config) => {
    expect(costExcess(await costOf(transaction(plan, endorsedBy(endorsers))), config)).toBeUndefined()
  })

  it('the longest signature from each of 100 organizations', async () => {
    const longest = { ...endorsedBy(100), endorsement: () => new Uint8Array(MAX_SIGNATURE_BYTES) }
    expect(costExcess(await costOf(transaction(writes(1, 8), longest)), channel(100))).toBeUndefined()
  })

  it("a block of Fabric's usual size is far from the maximum", async () => {
    const cost = await costOf(transaction(writes(3, 100), endorsedBy(5)))
    expect(blockCost(Array(500).fill(cost))).toBeLessThan(MAX_BLOCK_COST / 4)
  })
})

describe("a block's cost counts each endorser's certificate once", () => {
  function field(number: number, ...content: Uint8Array[]): Uint8Array {
    // An envelope with only a payload is a tag, a length and the content, unless that is empty.
    const encoded = Envelope.encode({ payload: Buffer.concat(content) })
    return Buffer.concat([Uint8Array.of((number << 3) | 2), encoded.length === 0 ? Uint8Array.of(0) : encoded.subarray(1)])
  }
  const [name, signature] = [(text: string) => field(1, Buffer.from(text)), field(2, Buffer.from('signature'))]
  const by = (endorser: string): Uint8Array[] => [name(endorser), signature]
  /** Returns the cost of a payload with endorsements that consist of these fields. */
  const endorsed = (...endorsements: Uint8Array[][]): Cost =>
    payloadCost(field(2, field(1, field(2, field(2, ...endorsements.map((fields) => field(2, ...fields)))))))
  const certificatesIn = (...costs: Cost[]): number =>
    (blockCost(costs) - costs.reduce((sum, { total, certificates }) => sum + total - certificates, 0)) / 8_000

  it('within a transaction and across transactions', () => {
    expect(certificatesIn(endorsed(by('a'), by('b'), by('a')), endorsed(by('b'), by('c')))).toBe(3)
  })

  it('and never less, however many there are', () => {
    expect(certificatesIn(endorsed(...Array.from({ length: 1_000 }, (_, i) => by(`endorser ${i}`))))).toBe(1_000)
  })

  it('and never less, whatever else an endorsement has', () => {
    const [groupStart, groupEnd] = [Uint8Array.of(0x7b), Uint8Array.of(0x7c)]
    const parts = fc.constantFrom(name('a'), name('b'), name('c'), name(''), signature, groupStart, groupEnd)
    fc.assert(
      fc.property(fc.array(fc.array(parts, { maxLength: 5 })), (endorsements) => {
        const seen = endorsements.flatMap(
          (fields) => decoded(() => Endorsement.decode(Buffer.concat(fields)))?.endorser.join() ?? [],
        )
        expect(certificatesIn(endorsed(...endorsements))).toBeGreaterThanOrEqual(new Set(seen).size)
      }),
      { numRuns: 500, examples: [[['a', 'b'].map((each) => [...by(each), groupStart, name(''), groupEnd])]] },
    )
  })

  it('but it does not remember a large endorser', () => {
    expect(endorsed(by('a'.repeat(100_000))).endorsers).toEqual([])
  })
})

describe('a refusal names the cost, the maximum and the largest part', () => {
  const longName = { ['n'.repeat(512)]: { kv: { reads: Array(50_000).fill({}) } } }
  it.each([
    ['keys', () => transaction(writes(200_000, 1))],
    ['keys', () => transaction(longName)],
    ['ranges', () => transaction(ranges(1, () => summarizedRange(3)))],
    ['ranges', () => transaction(ranges(1, () => summarizedRange(2 ** 32 - 1, 0)))],
    ['ranges', () => transaction(ranges(9, (i) => summarizedRange(2, 1, `${i}`)))],
    ['ranges', () => transaction(ranges(1, () => ({ readsMerkleHashes: { maxDegree: 1_999, maxLevel: 1 } })))],
    ['ranges', () => transaction(ranges(30, () => summarizedRange(1)))],
    [
      'ranges',
      () =>
        transaction({ cc: { writes: Object.fromEntries(Array.from({ length: 40 }, (_, i) => [`${i}`.padStart(16_400), 'v'])) } }),
    ],
    ['ranges', () => transaction(ranges(5_000, () => ({})))],
    ['ranges', () => transaction(Object.fromEntries(Array.from({ length: 30 }, (_, i) => [`cc${i}`, { ranges: [{}] }])))],
    ['ranges', () => transaction({ cc: { writes: { ['k'.repeat(70_000)]: 'v' } } })],
    ['metadata', () => transaction({ cc: policyOf(200_000) })],
    ['metadata', () => transaction({ cc: { collections: { secret: policyOf(200_000) } } })],
    ['metadata', () => transaction({ cc: { kv: { metadataWrites: [{ entries: Array(21).fill({}) }] } } })],
    ['certificates', () => transaction({}, endorsedBy(300))],
    ['bytes', () => transaction(writes(1, 9 * MIB), endorsedBy(60))],
    ['elements', () => withResults(Buffer.alloc(9 * MIB, Uint8Array.of(0x22, 0)))],
  ])('%s', async (largestPart, build) => {
    const cost = await costOf(build())
    const { message, data } = costExcess(cost, channel())!
    expect(data).toEqual({ cost: cost.total, maximum: MAX_TRANSACTION_COST, largestPart })
    expect(message).toContain(`costs ${cost.total}, of which`)
  })

  it('also on a channel with large transactions, whose allowance is only for bytes', async () => {
    expect(costExcess(await costOf(transaction(writes(200_000, 1))), channel(2, 99 * MIB))?.data.largestPart).toBe('keys')
  })

  it('also for a config update', () => {
    const values = new Map(Array.from({ length: 20_000 }, (_, i) => [`v${i}`, {}]))
    const data = ConfigUpdateEnvelope.encode({
      configUpdate: ConfigUpdate.encode({ writeSet: { groups: new Map([['g', { values }]]) } }),
    })
    const payload = Payload.encode({ header: { channelHeader: ChannelHeader.encode({ type: HeaderType.CONFIG_UPDATE }) }, data })
    expect(costExcess(new EnvelopeView(Envelope.encode({ payload })).cost, channel())?.data.largestPart).toBe('keys')
  })
})

describe('no encoding hides work', () => {
  it('a summary has the price of what the decoder makes of its parts', async () => {
    // A range with the degree in one summary, and in a second one the level, which a group then seems to lower.
    const rwset = Buffer.from('120c2a0208322a0610042b10012c', 'hex')
    expect((await costOf(withResults(TxReadWriteSet.encode({ nsRwset: [{ rwset }] })))).ranges).toBeGreaterThan(
      MAX_TRANSACTION_COST,
    )
  })

  it('any bytes have a cost', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
        for (const cost of [payloadCost(bytes), new EnvelopeView(bytes).cost]) expect(Number.isSafeInteger(cost.total)).toBe(true)
      }),
    )
  })

  it('every write that the decoder finds is charged, whatever surrounds it', async () => {
    // A write, one with an overlong tag or length, and unknown fields: a varint, fixed numbers, and a group with a false write.
    const pieces = ['1a00', '9a0000', '1a8000', '2880808080808080808001', '290000000000000000', '2d00000000', '2b1a002c', 'ff']
    const baseline = (await costOf(withResults(TxReadWriteSet.encode({ nsRwset: [{}] })))).keys
    await fc.assert(
      fc.asyncProperty(fc.array(fc.constantFrom(...pieces), { maxLength: 30 }), async (chosen) => {
        const results = TxReadWriteSet.encode({ nsRwset: [{ rwset: Buffer.from(chosen.join(''), 'hex') }] })
        const found = decoded(() => decodeTxRwSet(results).namespaces[0]!.kv.writes.length) ?? 0
        expect((await costOf(withResults(results))).keys - baseline).toBeGreaterThanOrEqual(7 * found)
      }),
    )
  })

  it('a malformed part does not end the count', async () => {
    const cost = await costOf(transaction({}, { ...endorsedBy(300), proposal: Uint8Array.of(0x0a, 0xff) }))
    expect(costExcess(cost, channel())).toBeDefined()
  })
})
