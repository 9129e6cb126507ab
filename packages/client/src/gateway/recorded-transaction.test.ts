import { Block, TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex, ChannelHeader, Envelope, Payload } from '@heddle/api/model'
import { expect, it } from 'vitest'
import { recordedIn } from './recorded-transaction.ts'

it('finds the valid transaction that follows invalid ones with the same ID', () => {
  const payloads = ['a', 'b', 'a'].map((txId, i) =>
    Payload.encode({ header: { channelHeader: ChannelHeader.encode({ txId }) }, data: Uint8Array.of(i) }),
  )
  const { BAD_PAYLOAD, ENDORSEMENT_POLICY_FAILURE, VALID } = TxValidationCode
  const block = Block.create(1, new Uint8Array(32), [
    Uint8Array.of(0xff),
    ...payloads.map((payload) => Envelope.encode({ payload })),
  ]).withMetadata({
    [BlockMetadataIndex.TRANSACTIONS_FILTER]: Uint8Array.of(
      BAD_PAYLOAD,
      ENDORSEMENT_POLICY_FAILURE,
      ENDORSEMENT_POLICY_FAILURE,
      VALID,
    ),
  })
  expect(recordedIn(block, 'a')).toEqual({ payload: payloads[2] })
  expect(recordedIn(block, 'b')).toBe('invalid')
})
