import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { arbitraryValue } from '../../test/support/model/protobuf/arbitrary-message.fixture.ts'
import { encodeEnvelope, encodeProposalResponsePayload, encodeTransactionPayload } from './hot-encoder.ts'
import { Envelope, Header, Payload } from './messages/common.ts'
import { ChaincodeAction, ChaincodeProposalPayload } from './messages/proposal.ts'
import { ProposalResponsePayload } from './messages/proposal-response.ts'
import { ChaincodeActionPayload, Transaction } from './messages/transaction.ts'
import type { MessageType } from './protobuf/message.ts'

const options = { safeIntegers: false, asciiKeys: false }
const any = <T>(type: MessageType<T>) => arbitraryValue(type as never, options)
const bytes = fc.uint8Array({ maxLength: 300 })

describe('encoders of the hot path write what the generic codec writes', () => {
  it('for the payload of a transaction', () => {
    const parts = fc.record({ channelHeader: bytes, signatureHeader: bytes, input: bytes })
    const endorsements = fc.array(fc.record({ endorser: bytes, signature: bytes }), { maxLength: 3 })
    fc.assert(
      fc.property(parts, bytes, endorsements, ({ channelHeader, signatureHeader, input }, proposalResponsePayload, endorsed) => {
        const header = { channelHeader, signatureHeader }
        const payload = ChaincodeActionPayload.encode({
          chaincodeProposalPayload: ChaincodeProposalPayload.encode({ input }),
          action: { proposalResponsePayload, endorsements: endorsed },
        })
        const data = Transaction.encode({ actions: [{ header: signatureHeader, payload }] })
        const made = encodeTransactionPayload(
          { header: Header.encode(header), signatureHeader, input },
          proposalResponsePayload,
          endorsed,
        )
        expect(made).toEqual(Payload.encode({ header, data }))
      }),
    )
  })

  it('for an envelope', () => {
    fc.assert(
      fc.property(bytes, bytes, (payload, signature) => {
        expect(encodeEnvelope(payload, signature)).toEqual(Envelope.encode({ payload, signature }))
      }),
    )
  })

  it('for the payload of a proposal response', () => {
    fc.assert(
      fc.property(bytes, any(ChaincodeAction), (proposalHash, action) => {
        const expected = ProposalResponsePayload.encode({ proposalHash, extension: ChaincodeAction.encode(action) })
        expect(encodeProposalResponsePayload(proposalHash, action)).toEqual(expected)
      }),
    )
  })
})
