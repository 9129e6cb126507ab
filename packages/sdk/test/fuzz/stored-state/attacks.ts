// The most expensive states that we know for each kind of work that depends on the state, with the transaction that causes the work.

import { createHash } from 'node:crypto'
import { rolePrincipal } from '@heddle/api/internal/model/messages/msp-principal'
import * as model from '@heddle/api/model'

type Writes = model.Input<model.KVRWSet>

/** What a member can do. */
export interface Member {
  /** The serialized identity of its endorser. */
  readonly identity: Uint8Array
  /** Commits a valid transaction, and returns its block number. */
  store(results: Results): Promise<number>
}

export interface Results extends Writes {
  readonly chaincode?: 'plain' | 'indexed'
  readonly collections?: Record<string, model.Input<model.HashedRWSet>>
}

const MB = 1_000_000
const value = Uint8Array.of(1)
const keyOf = (i: number): string => `k${`${i}`.padStart(7, '0')}`
const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i))
const hashOf = (i: number): Uint8Array => model.sha256(Buffer.from(`${i}`))
/** A store that compresses gets this to about half, which makes it slow to read and to write. */
const largeValue = (): Uint8Array =>
  createHash('shake128', { outputLength: 8 * MB })
    .digest()
    .map((byte) => byte & 3)

/** Stores keys in transactions of at most 8 MB. */
async function fill(member: Member, count: number, bytes: number, make: (indexes: number[]) => Results): Promise<void> {
  const step = Math.min(20_000, Math.max(1, Math.floor((8 * MB) / bytes)))
  for (let from = 0; from < count; from += step) await member.store(make(times(Math.min(step, count - from), (i) => from + i)))
}

const fillWith = (member: Member, count: number, value: Uint8Array, more: Results = {}) =>
  fill(member, count, value.length, (indexes) => ({ ...more, writes: indexes.map((i) => ({ key: keyOf(i), value })) }))

/** Stores different policies that only the last of their principals decides, and then writes all of their keys. */
const policies =
  (principals: number, principal: (i: number, member: Member) => model.Input<model.MSPPrincipal>) =>
  async (member: Member, scale: number): Promise<Results> => {
    const identities = [...times(principals, (i) => principal(i, member)), rolePrincipal('MalloryMSP', 0)]
    const rules = identities.map((_, signedBy) => ({ nOutOf: { n: 2, rules: [{ signedBy }] } }))
    const isMatched = identities[0]!.principalClassification === model.MSPPrincipalClassification.IDENTITY
    const rule = {
      nOutOf: { n: 1, rules: rules.map((each, signedBy) => (isMatched && signedBy < principals ? each : { signedBy })) },
    }
    const policy = model.SignaturePolicyEnvelope.encode({ rule, identities })
    const entries = (i: number) => [
      {
        name: 'VALIDATION_PARAMETER',
        value: Buffer.concat([policy, model.SignaturePolicyEnvelope.encode({ version: 20_000 + i })]),
      },
    ]
    const count = Math.floor(scale * Math.min(100_000, (199 * MB) / (policy.length + 4)))
    await fill(member, count, policy.length, (indexes) => ({
      writes: indexes.map((i) => ({ key: keyOf(i), value })),
      metadataWrites: indexes.map((i) => ({ key: keyOf(i), entries: entries(i) })),
    }))
    return { writes: times(count, (i) => ({ key: keyOf(i), value })) }
  }

const summary = (maxLevel: number, hashes: number): Results => ({
  rangeQueriesInfo: [
    { itrExhausted: true, readsMerkleHashes: { maxDegree: 50, maxLevel, maxLevelHashes: times(hashes, hashOf) } },
  ],
})
const emptyRanges = (count: number): Results => ({
  rangeQueriesInfo: times(count, (i) => ({
    startKey: `a${keyOf(count - i)}`,
    endKey: `a${keyOf(count - i)}~`,
    itrExhausted: true,
  })),
})
const combined = model.CombinedPrincipal.encode({ principals: times(1000, () => ({})) })
const role = (i: number) => rolePrincipal(`Org${i}MSP`, model.MSPRoleType.PEER)

/** Each attack stores its state, and returns the transaction to measure. A `scale` below 1 makes it smaller. */
export const ATTACKS: Record<string, (member: Member, scale: number) => Promise<Results>> = {
  'bulk import, for comparison': async (_, scale) => ({ writes: times(100_000 * scale, (i) => ({ key: keyOf(i), value })) }),
  'policies: 200 MB of roles': policies(2_000, role),
  'policies: 100,000 small ones': policies(70, role),
  'policies: 200 MB of empty principals': policies(9_000, () => ({})),
  'policies: 200 MB of malformed principals': policies(5_000, () => ({ principal: value })),
  'policies: 200 MB of combined principals': policies(30, () => ({ principalClassification: 4, principal: combined })),
  'policies: 200 MB of certificates': policies(60, (_, { identity }) => ({ principalClassification: 2, principal: identity })),
  'metadata: 100,000 keys with 18 entries': async (member, scale) => {
    const entries = times(18, () => ({}))
    await fill(member, 100_000 * scale, 4_000, (indexes) => ({
      writes: indexes.map((i) => ({ key: keyOf(i), value })),
      metadataWrites: indexes.map((i) => ({ key: keyOf(i), entries })),
    }))
    return { writes: times(100_000 * scale, (i) => ({ key: keyOf(i), value })) }
  },
  'ranges: 240,000 keys, the most that the cost allows': async (member, scale) => {
    await fillWith(member, 240_000 * scale, value)
    return summary(9, 1)
  },
  'ranges: 1,000 keys of 64 KB': async (member, scale) => {
    await fill(member, 1_000 * scale, 64_000, (indexes) => ({
      writes: indexes.map((i) => ({ key: keyOf(i).padStart(64_000), value })),
    }))
    return summary(2, 1)
  },
  'ranges: 2,000 over 100,000 deleted keys': async (member, scale) => {
    await member.store({ writes: times(100_000, (i) => ({ key: keyOf(i), isDelete: true })) })
    return emptyRanges(2_000 * scale)
  },
  'ranges: 600 over one value of 8 MB': async (member, scale) => {
    const blockNum = await member.store({ writes: [{ key: 'k', value: largeValue() }] })
    const rawReads = { kvReads: [{ key: 'k', version: { blockNum } }] }
    return { rangeQueriesInfo: times(600 * scale, () => ({ itrExhausted: true, rawReads })) }
  },
  'values: a range over 512 MB': async (member, scale) => {
    await fillWith(member, Math.ceil(64 * scale), largeValue())
    return summary(2, 1)
  },
  'values: reads of 512 MB': async (member, scale) => {
    await fillWith(member, Math.ceil(64 * scale), largeValue())
    return { reads: times(64, (i) => ({ key: keyOf(i) })) }
  },
  'values: 4,000 reads of small ones beside 320 MB': async (member, scale) => {
    const large = largeValue()
    for (let i = 0; i < 40; i++)
      await member.store({ writes: times(101, (j) => ({ key: keyOf(1000 * i + j), value: j < 100 ? value : large })) })
    return { reads: times(4_000 * scale, (i) => ({ key: keyOf(1000 * (i % 40) + Math.floor(i / 40)) })) }
  },
  'values: metadata writes to 512 MB': async (member, scale) => {
    await fillWith(member, Math.ceil(64 * scale), largeValue())
    return { metadataWrites: times(64, (i) => ({ key: keyOf(i) })) }
  },
  'indexes: deletion of 100 MB of dense JSON': async (member, scale) => {
    const document = Buffer.from(JSON.stringify({ owner: 'a', rest: times(333_333, () => ({})) }))
    await fillWith(member, 100 * scale, document, { chaincode: 'indexed' })
    return { chaincode: 'indexed', writes: times(100, (i) => ({ key: keyOf(i), isDelete: true })) }
  },
  'indexes: deletion of 100,000 dense documents of 1 KB': async (member, scale) => {
    const document = Buffer.from(JSON.stringify({ owner: 'a', rest: times(330, () => ({})) }))
    await fillWith(member, 100_000 * scale, document, { chaincode: 'indexed' })
    return { chaincode: 'indexed', writes: times(100_000 * scale, (i) => ({ key: keyOf(i), isDelete: true })) }
  },
  'definitions: a write to each of 500 collections': async () => ({
    collections: Object.fromEntries(times(500, (i) => [`c${i}`, { hashedWrites: [{ keyHash: hashOf(0) }] }])),
  }),
  'expiry: 25,000 keys': async (member, scale) => {
    const hashedWrites = times(25_000 * scale, (i) => ({ keyHash: hashOf(i), valueHash: hashOf(i) }))
    await member.store({ collections: { c0: { hashedWrites } } })
    await member.store({})
    return {}
  },
  'purges: 25,000 keys': async (member, scale) => {
    const hashedWrites = times(25_000 * scale, (i) => ({ keyHash: hashOf(i), valueHash: hashOf(i) }))
    await member.store({ collections: { c9: { hashedWrites } } })
    return {
      collections: { c9: { hashedWrites: hashedWrites.map(({ keyHash }) => ({ keyHash, isDelete: true, isPurge: true })) } },
    }
  },
}
