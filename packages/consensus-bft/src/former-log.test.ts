import { quorumWire } from '@heddle/consensus-kit/quorum'
import { expect, it } from 'vitest'
import { readFormerRecord } from './former-log.ts'

// Release 0.4 has encoded these. The proposal is one of a later round, with two reports and a certificate.
const ROUND = 'CKwCAg=='
const LOCK = 'CawCAaurq6urq6urq6urq6urq6urq6urq6urq6urq6urq6urAwEBBAIBAg=='
const PROPOSAL =
  'AKwCAqurq6urq6urq6urq6urq6urq6urq6urq6urq6urq6urAwECAQICAgIBAgEBq6urq6urq6urq6urq6urq6urq6urq6urq6urq6urq6sDAQECAQIAAQGrq6urq6urq6urq6urq6urq6urq6urq6urq6urq6urqwMBAQQCAQICAQcCCAk='

const value = quorumWire.toValue({ digest: 'ab'.repeat(32), proposer: 3, isConfig: true })
const read = (base64: string) => readFormerRecord(Uint8Array.from(Buffer.from(base64, 'base64')))

it('reads the rounds, the prepare votes and the locks of release 0.4', () => {
  const envelopes = [Uint8Array.of(7), Uint8Array.of(8, 9)]
  expect([ROUND, PROPOSAL, LOCK].map(read)).toEqual([
    { height: 300, round: 2 },
    { height: 300, round: 2, vote: { step: 'prepare', value, envelopes } },
    { height: 300, round: 1, vote: { step: 'commit', value }, state: { round: 1, value, prepares: [] } },
  ])
})

it('refuses a record that it does not know, instead of forgetting it', () => {
  expect(() => readFormerRecord(Uint8Array.of(5, 1, 0))).toThrow(expect.objectContaining({ code: 'BFT_VOTE_LOG_FORMAT' }))
})
