import { VOTE_VERSION } from '@heddle/api/internal/channel/consenters'
import { sha256Hex } from '@heddle/api/internal/model/sha256'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import type { QuorumMessage, VoteMessage } from './messages.ts'
import { quorumWire } from './quorum-wire.ts'

const GENESIS = new Uint8Array(32).fill(7)
const number = fc.oneof(fc.nat(3), fc.maxSafeNat())
const optional = <T>(arbitrary: fc.Arbitrary<T>) => fc.option(arbitrary, { nil: undefined })
const bytes = fc.uint8Array({ maxLength: 80 })
const value = fc
  .record({ digest: fc.uint8Array({ minLength: 32, maxLength: 32 }), proposer: number, isConfig: fc.boolean() })
  .map(({ digest, ...rest }) => quorumWire.toValue({ digest: Buffer.from(digest).toString('hex'), ...rest }))
const statement = { step: fc.constantFrom('a', 'prevote'), round: number, value: optional(value), lockRound: optional(number) }
const id = bytes.map(quorumWire.idOf)
const ids = fc.array(id)
const votes = fc.record({
  ...statement,
  type: fc.constant('vote' as const),
  height: number,
  signature: bytes,
  proof: fc.array(fc.record({ ...statement, signer: number, signature: bytes }), { maxLength: 3 }),
  ids: fc.constant([]),
})
const proposals = fc.tuple(votes, value, ids).map(([vote, value, ids]) => ({ ...vote, step: 'proposal', value, ids }))
const signedMessages: fc.Arbitrary<VoteMessage> = fc.oneof(votes, proposals)
const link = fc.record({ parent: optional(value), round: number, proposer: number, block: optional(value), number })
const links = fc.array(link, { maxLength: 2 })
const messages = fc.oneof(
  signedMessages,
  fc.tuple(proposals, links).map(([proposal, links]) => ({ ...proposal, links })),
  fc.record({ type: fc.constant('batch'), height: number, value, ids, links }),
  ...Object.entries({
    seal: { height: number, value, nonce: bytes, signature: bytes },
    heartbeat: { height: number },
    leave: {},
    abstain: { floor: number },
    have: { ids, isOwn: fc.boolean() },
    'piece-request': { requests: fc.array(fc.record({ id, offset: number, length: number })) },
    pieces: { pieces: fc.array(fc.record({ id, offset: number, bytes })) },
    'proposal-request': { height: number, round: number },
    'batch-request': { height: number, value },
    batch: { height: number, value, ids },
  }).map(([type, fields]) => fc.record({ type: fc.constant(type), ...fields })),
) as fc.Arbitrary<QuorumMessage>
const plain = (each: unknown): string =>
  JSON.stringify(each, (_, inner) => (inner instanceof Uint8Array ? [...inner] : (inner?.data ?? inner)))
const encode = (message: QuorumMessage): Uint8Array => quorumWire.encode(GENESIS, 0, message)

it('a message is decoded as it was encoded', () => {
  fc.assert(
    fc.property(messages, (message) => {
      expect(JSON.parse(plain(quorumWire.decode(GENESIS, encode(message))))).toEqual(JSON.parse(plain(message)))
    }),
  )
})

it('damaged bytes are refused, or are the only encoding of another message', () => {
  fc.assert(
    fc.property(messages, fc.nat(), fc.nat(255), (message, at, byte) => {
      const valid = encode(message)
      // Byte 9 is the config sequence, which `decode` leaves out.
      fc.pre(at % valid.length !== 9)
      const damaged = Uint8Array.from(valid).with(at % valid.length, byte)
      const decoded = quorumWire.decode(GENESIS, damaged)
      if (decoded !== undefined) expect([...quorumWire.encode(GENESIS, 0, decoded)]).toEqual([...damaged])
      expect(quorumWire.decode(GENESIS, valid.subarray(0, at % valid.length))).toBeUndefined()
    }),
    { numRuns: 500 },
  )
})

it('a signature covers the height and every field of the statement', () => {
  const signed = ({ height, step, round, value, lockRound }: VoteMessage) => ({ height, step, round, value, lockRound })
  fc.assert(
    fc.property(
      signedMessages,
      signedMessages,
      fc.constantFrom('height', 'step', 'round', 'value', 'lockRound'),
      (a, other, field) => {
        const b = { ...a, [field]: other[field] }
        const isSame = Buffer.compare(quorumWire.statementOf(a.height, a), quorumWire.statementOf(b.height, b)) === 0
        expect(isSame).toBe(plain(signed(a)) === plain(signed(b)))
      },
    ),
  )
})

it('seals and heartbeats keep their bytes, which consenters of the previous release read during an upgrade', () => {
  const [value, signature] = [quorumWire.toValue({ digest: 'ab'.repeat(32), proposer: 3, isConfig: true }), Uint8Array.of(1, 2)]
  const base64 = (message: QuorumMessage) =>
    Buffer.from(quorumWire.encode(new Uint8Array(32).fill(5), 6, message)).toString('base64')
  expect(base64({ type: 'heartbeat', height: 300 })).toBe('AQUFBQUFBQUFBgasAg==')
  expect(base64({ type: 'seal', height: 300, value, nonce: signature, signature })).toBe(
    'AQUFBQUFBQUFBgOsAqurq6urq6urq6urq6urq6urq6urq6urq6urq6urq6urAwECAQICAQI=',
  )
})

it('the encoding of a vote and its signed bytes change only together with VOTE_VERSION', () => {
  const [value, signature] = [quorumWire.toValue({ digest: 'ab'.repeat(32), proposer: 3, isConfig: true }), Uint8Array.of(1, 2)]
  const signed = { step: 'proposal', round: 2, value, lockRound: 1, signature }
  const ids = [quorumWire.idOf(signature)]
  const vote = encode({ ...signed, type: 'vote', height: 300, proof: [{ ...signed, step: 'prepare', signer: 4 }], ids })
  expect([VOTE_VERSION, sha256Hex(vote, quorumWire.statementOf(300, signed))]).toEqual([
    1,
    'd6c8259e1ad53d553f2aa619605c766daf8ddc54ca1e58270ee4578427b26c10',
  ])
})
