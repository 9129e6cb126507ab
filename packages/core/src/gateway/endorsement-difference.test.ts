import {
  ChaincodeAction,
  ChaincodeEvent,
  HashedRWSet,
  KVRWSet,
  ProposalResponsePayload,
  SignaturePolicyEnvelope,
  sha256,
  TxReadWriteSet,
} from '@heddle/api/model'
import { expect, it } from 'vitest'
import { parseSignaturePolicy } from '../channel/policy/policy-text.ts'
import { endorsementDifference } from './endorsement-difference.ts'

type Results = Parameters<typeof KVRWSet.encode>[0]

const response = (payload: string, status = 200, message = '') => ({ status, message, payload: Buffer.from(payload) })
const event = (eventName: string, payload: string) =>
  ChaincodeEvent.encode({ chaincodeId: 'cc', txId: 'id', eventName, payload: Buffer.from(payload) })
const put = (key: string, value: string | Uint8Array): Results => ({
  writes: [{ key, isDelete: false, value: Buffer.from(value as string) }],
})
const policy = (text: string): Results => ({
  metadataWrites: [
    { key: 'k', entries: [{ name: 'VALIDATION_PARAMETER', value: SignaturePolicyEnvelope.encode(parseSignaturePolicy(text)) }] },
  ],
})

function endorsed(results: Results | undefined, action: Parameters<typeof ChaincodeAction.encode>[0] = {}): Uint8Array {
  const nsRwset = results === undefined ? [] : [{ namespace: 'cc', rwset: KVRWSet.encode(results) }]
  const extension = ChaincodeAction.encode({ response: response(''), ...action, results: TxReadWriteSet.encode({ nsRwset }) })
  return ProposalResponsePayload.encode({ proposalHash: Buffer.from('hash'), extension })
}

/** Builds results with a private collection, from the values written by key and the block number of an optional read. */
function privately(written: Readonly<Record<string, string>>, readAt?: number): Uint8Array {
  const hashedWrites = Object.entries(written).map(([key, value]) => ({
    keyHash: sha256(Buffer.from(key)),
    valueHash: sha256(Buffer.from(value)),
  }))
  const hashedReads = readAt === undefined ? [] : [{ keyHash: sha256(Buffer.from('k')), version: { blockNum: readAt, txNum: 0 } }]
  const hashedRwset = HashedRWSet.encode({ hashedWrites, hashedReads })
  const collectionHashedRwset = [{ collectionName: 'secrets', hashedRwset, pvtRwsetHash: sha256(hashedRwset) }]
  const results = TxReadWriteSet.encode({ nsRwset: [{ namespace: 'cc', rwset: KVRWSet.encode({}), collectionHashedRwset }] })
  return ProposalResponsePayload.encode({
    proposalHash: Buffer.from('hash'),
    extension: ChaincodeAction.encode({ response: response(''), results }),
  })
}
const hashOf = (text: string): string => Buffer.from(sha256(Buffer.from(text))).toString('hex')

const long = 'ä'.repeat(100_000)

it.each<[string, Uint8Array, Uint8Array, Record<string, string>]>([
  ['values', endorsed(put('k', '1')), endorsed(put('k', '2')), { kind: 'write', key: 'k', first: '1', second: '2' }],
  [
    'the end of long values',
    endorsed(put('k', `${long}1`)),
    endorsed(put('k', `${long}2`)),
    {
      kind: 'write',
      key: 'k',
      first: `…${'ä'.repeat(20)}1 (200001 bytes)`,
      second: `…${'ä'.repeat(20)}2 (200001 bytes)`,
    },
  ],
  [
    'a write by only one',
    endorsed(undefined),
    endorsed(put('k', '1')),
    { kind: 'write', key: 'k', first: 'not written', second: '1' },
  ],
  [
    'a read by only one',
    endorsed({ reads: [{ key: 'k' }] }),
    endorsed(undefined),
    { kind: 'read', key: 'k', first: 'not found', second: 'not read' },
  ],
  [
    'policies of a key',
    endorsed(policy("OR('A.peer')")),
    endorsed(policy("OR('B.peer')")),
    { kind: 'write', key: 'k', first: "policy OR('A.peer')", second: "policy OR('B.peer')" },
  ],
  [
    'hashed values of a private collection',
    privately({ k: '1' }),
    privately({ k: '2' }),
    {
      kind: 'write',
      collection: 'secrets',
      key: hashOf('k'),
      first: `a value with hash ${hashOf('1')}`,
      second: `a value with hash ${hashOf('2')}`,
    },
  ],
  [
    'a private write by only one',
    privately({ k: '1' }),
    endorsed({}),
    { kind: 'write', collection: 'secrets', first: `a value with hash ${hashOf('1')}`, second: 'not written' },
  ],
  [
    'a private key that one peer had not committed yet',
    privately({ k: '1' }, 3),
    privately({ k: '2' }, 4),
    { kind: 'version', collection: 'secrets', first: 'version 3:0', second: 'version 4:0' },
  ],
  [
    'events',
    endorsed(undefined, { events: event('paid', '7') }),
    endorsed(undefined, { events: event('paid', '8') }),
    { kind: 'event', first: 'paid: 7', second: 'paid: 8' },
  ],
  [
    'an event set by only one',
    endorsed(undefined),
    endorsed(undefined, { events: event('paid', '8') }),
    { kind: 'event', first: 'none', second: 'paid: 8' },
  ],
  [
    'responses',
    endorsed(undefined, { response: response(`${long}1`) }),
    endorsed(undefined, { response: response(`${long}2`) }),
    { kind: 'response', first: `200 …${'ä'.repeat(20)}1 (200001 bytes)`, second: `200 …${'ä'.repeat(20)}2 (200001 bytes)` },
  ],
  [
    'binary values',
    endorsed(put('k', Uint8Array.of(255, 1))),
    endorsed(put('k', Uint8Array.of(255, 2))),
    { kind: 'write', key: 'k', first: 'ff01', second: 'ff02' },
  ],
])('describes a difference in %s readably', (_, first, second, expected) => {
  expect(endorsementDifference(first, second)).toMatchObject(expected)
})

it("does not repeat a long name from another endorser's result", () => {
  const { key } = endorsementDifference(endorsed(put('k'.repeat(100_000), 'a')), endorsed(put('z', 'a')))
  expect(key).toBe('k'.repeat(2048))
})
