// The limits on read-write sets, endorsements and blocks are tested beside their verdicts.

import { EnvelopeView } from '@heddle/api/ledger'
import type { Input } from '@heddle/api/model'
import {
  CombinedPrincipal,
  type MSPPrincipal,
  MSPPrincipalClassification,
  MSPRole,
  type SignaturePolicy,
  SignaturePolicyEnvelope,
} from '@heddle/api/model'
import { expect, it } from 'vitest'
import { outsider, TestLedger, transaction } from '../../../../core/test/support/validate/test-ledger.fixture.ts'
import { limitRefusal } from './reached-limits.ts'

const put = { cc: { writes: { k: 'v' } } }
const member = { principal: MSPRole.encode({ mspIdentifier: 'Org1MSP' }) }
const combined = (...principals: Input<MSPPrincipal>[]) => ({
  principalClassification: MSPPrincipalClassification.COMBINED,
  principal: CombinedPrincipal.encode({ principals }),
})
const anyOf = (...rules: Input<SignaturePolicy>[]) => ({ nOutOf: { n: 1, rules } })
const nested = <T>(depth: number, wrap: (inner: T) => T, inner: T): T =>
  depth === 0 ? inner : wrap(nested(depth - 1, wrap, inner))

it.each<[string, Input<SignaturePolicyEnvelope>]>([
  ['MAX_POLICY_PRINCIPALS', { identities: Array(10_001).fill(member) }],
  ['MAX_POLICY_RULES', { rule: anyOf(...Array(20_001).fill({ signedBy: 0 })) }],
  ['MAX_MESSAGE_DEPTH', { rule: nested<Input<SignaturePolicy>>(101, anyOf, { signedBy: 0 }) }],
  ['MAX_COMBINED_PRINCIPALS', { identities: [combined(...Array(1_025).fill(member))] }],
  ['MAX_COMBINED_PRINCIPAL_DEPTH', { identities: [nested<Input<MSPPrincipal>>(17, combined, member)] }],
])('a key policy beyond %s is refused, and halts a shared channel when it decides a verdict', async (limit, policy) => {
  const ledger = new TestLedger()
  const value = SignaturePolicyEnvelope.encode({ identities: [member], rule: { signedBy: 0 }, ...policy })
  const protect = transaction({
    cc: {
      kv: {
        writes: [{ key: 'k', value: Uint8Array.of(1) }],
        metadataWrites: [{ key: 'k', entries: [{ name: 'VALIDATION_PARAMETER', value }] }],
      },
    },
  })
  expect((await limitRefusal(new EnvelopeView(await protect), ledger.config))?.data.limit).toContain(limit)
  expect(await ledger.haltingLimit(protect)).toBeUndefined()
  await ledger.add(protect)
  expect(await ledger.haltingLimit(transaction(put))).toContain(limit)
  expect(await ledger.codes(transaction(put))).toEqual(['ENDORSEMENT_POLICY_FAILURE'])
})

it('range queries beyond a limit halt a shared channel', async () => {
  const reading = (count: number, reads: object) =>
    transaction({
      cc: { ranges: Array.from({ length: count }, (_, i) => ({ startKey: `a${i}`, endKey: 'b', itrExhausted: true, ...reads })) },
    })
  expect(await new TestLedger().haltingLimit(reading(1, { readsMerkleHashes: { maxDegree: 100_001, maxLevel: 1 } }))).toBe(
    'MAX_RANGE_MERKLE_DEGREE',
  )
  expect(await new TestLedger().haltingLimit(reading(100_001, { rawReads: {} }))).toBe('MAX_TRANSACTION_RANGE_KEYS')
})

it('transactions that Fabric finds invalid too do not halt a shared channel', async () => {
  const invalid = [
    transaction(put, { endorsers: [] }),
    transaction(put, { creator: outsider }),
    transaction(put, { data: Uint8Array.of(0xff) }),
    transaction({ cc: { reads: { k: [9, 9] } } }),
  ]
  expect(await new TestLedger().codes(...invalid)).not.toContain('VALID')
  expect(await new TestLedger().haltingLimit(...invalid)).toBeUndefined()
})
