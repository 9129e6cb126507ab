// The vote log of release 0.4, in which QBFT had formats of its own. Its signatures are of no use, because votes now sign other bytes.

import { ByteReader } from '@heddle/api/utilities'
import { BftError, type FormerRecord, quorumWire, type Value } from '@heddle/consensus-kit/quorum'
import type { Lock, Step } from './qbft.ts'

const [PROPOSAL, ROUND, LOCK] = [0, 8, 9]
const DIGEST_BYTES = 32

/**
 * Reads a round that the consenter entered, a proposal that it prepared, or a lock with which it committed.
 *
 * @throws BftError BFT_VOTE_LOG_FORMAT
 */
export function readFormerRecord(record: Uint8Array): FormerRecord<Step, Lock> {
  const reader = new ByteReader(record)
  const [code, height, round] = [reader.u8(), reader.varint(), reader.varint()]
  if (code === ROUND) return { height, round }
  if (code !== LOCK && code !== PROPOSAL)
    throw new BftError('BFT_VOTE_LOG_FORMAT', `the vote log has a record of the unknown type ${code}`, { code })
  const value = readValue(reader)
  if (code === LOCK) return { height, round, vote: { step: 'commit', value }, state: { round, value, prepares: [] } }
  const list = <T>(read: () => T): T[] => Array.from({ length: reader.count() }, read)
  const skipSigned = () => [reader.varint(), reader.bytes()]
  const skipLock = () => reader.u8() === 1 && [reader.varint(), readValue(reader)]
  // The leader's signature, the round changes that it quotes, and the certificate of their highest lock.
  reader.bytes()
  list(() => [skipSigned(), skipLock()])
  if (skipLock()) list(skipSigned)
  return { height, round, vote: { step: 'prepare', value, envelopes: list(() => reader.bytes()) } }
}

function readValue(reader: ByteReader): Value {
  const digest = Buffer.from(reader.raw(DIGEST_BYTES)).toString('hex')
  return quorumWire.toValue({ digest, proposer: reader.varint(), isConfig: reader.u8() === 1 })
}
