// A rolling upgrade needs the bytes of release 0.4, which encoded these same messages and records into release-0.4.json.
import { expect, it } from 'vitest'
import { codec, type WireMessage } from '../sim/wire.ts'
import { format } from '../src/codec.ts'
import type { Message, Proposal, VoteRecord } from '../src/types.ts'
import data from './release-0.4.json' with { type: 'json' }

const scope = { genesisHash: new Uint8Array(32).fill(5), sequence: 6 }
const value = { digest: 'ab'.repeat(32), proposer: 3, isConfig: true }
const signature = Uint8Array.of(1, 2)
const batch = [Uint8Array.of(7), Uint8Array.of(8, 9)]
const lock = { round: 1, value }
const certificate = { ...lock, prepares: [{ signer: 4, signature }] }
const at = { height: 300, round: 2 }
const reports = [
  { signer: 2, lock, signature },
  { signer: 1, lock: undefined, signature },
]
const proposal: Proposal = { type: 'proposal', ...at, value, batch, reports, certificate, signature }
const prepare: Message = { type: 'prepare', ...at, value, signature }
const roundChange: Message = { type: 'round-change', ...at, prepared: { certificate, batch }, signature }

const bytesOf = (name: string): Uint8Array => Uint8Array.from(Buffer.from((data as Record<string, string>)[name]!, 'base64'))
const expectBytes = (actual: Uint8Array | undefined, name: string): void => expect([...actual!]).toEqual([...bytesOf(name)])

it.each<WireMessage>([
  proposal,
  prepare,
  roundChange,
  { type: 'commit', ...at, value },
  { type: 'complaint', ...at },
  { type: 'seal', height: 300, value, nonce: signature, signature },
  { type: 'heartbeat', height: 300 },
  { type: 'forward', envelopes: batch },
])('the message $type is written and read as in 0.4', (message) => {
  expectBytes(codec.encodeMessage(scope, message), `message ${message.type}`)
  expect(codec.decodeMessage(scope.genesisHash, bytesOf(`message ${message.type}`))).toEqual({ sequence: 6, message })
})

it.each<VoteRecord>([proposal, { type: 'round', ...at }, { type: 'lock', height: 300, certificate }])(
  'the record $type is written and read as in 0.4',
  (record) => {
    expectBytes(codec.encodeRecord(record), `record ${record.type}`)
    expect(codec.decodeRecord(bytesOf(`record ${record.type}`))).toEqual(record)
  },
)

it('votes sign the same bytes as in 0.4', () => {
  expectBytes(format.statementOf(prepare), 'statement prepare')
  expectBytes(format.statementOf(proposal), 'statement prepare')
  expectBytes(format.statementOf(roundChange), 'statement round-change')
})
