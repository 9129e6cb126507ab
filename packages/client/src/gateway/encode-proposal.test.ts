import { utf8Bytes } from '@heddle/api/ledger'
import {
  ChaincodeHeaderExtension,
  ChaincodeInvocationSpec,
  ChaincodeProposalPayload,
  ChaincodeSpecType,
  ChannelHeader,
  Header,
  HeaderType,
  Proposal,
  SignatureHeader,
} from '@heddle/api/model'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { encodeProposal } from './encode-proposal.ts'

const bytes = (maxLength = 300) => fc.uint8Array({ maxLength })
const text = fc.string({ unit: 'grapheme', maxLength: 200 }).filter((value) => value.isWellFormed())
const parts = fc.record({
  channel: text,
  chaincode: text,
  transactionId: text,
  creator: fc.uint8Array({ minLength: 1, maxLength: 1000 }),
  nonce: fc.uint8Array({ minLength: 1, maxLength: 24 }),
  now: fc.oneof(fc.nat(), fc.integer({ min: 0, max: 4e12 })),
  args: fc.array(fc.oneof(text, bytes()), { maxLength: 6 }),
  isInit: fc.boolean(),
  epoch: fc.oneof(fc.constant(0), fc.maxSafeNat()),
  decoration: fc.option(fc.tuple(text, bytes()), { nil: undefined }),
  transient: fc.option(
    fc.uniqueArray(fc.tuple(text, bytes()), { selector: ([name]) => name, maxLength: 4 }).map((entries) => new Map(entries)),
    { nil: undefined },
  ),
})

it('encodes a proposal to the same bytes as the generic message codecs', () => {
  fc.assert(
    fc.property(parts, (fields) => {
      const { channel, chaincode, transactionId, creator, nonce, now, args, transient, isInit, epoch, decoration } = fields
      const seconds = Math.floor(now / 1000)
      const input = ChaincodeInvocationSpec.encode({
        chaincodeSpec: {
          type: ChaincodeSpecType.NODE,
          chaincodeId: { name: chaincode },
          input: {
            args: args.map((each) => (typeof each === 'string' ? utf8Bytes(each) : each)),
            decorations: new Map(decoration && [decoration]),
            isInit,
          },
        },
      })
      const expected = Proposal.encode({
        header: Header.encode({
          channelHeader: ChannelHeader.encode({
            type: HeaderType.ENDORSER_TRANSACTION,
            timestamp: { seconds, nanos: Math.floor((now - seconds * 1000) * 1_000_000) },
            channelId: channel,
            txId: transactionId,
            epoch,
            extension: ChaincodeHeaderExtension.encode({ chaincodeId: { name: chaincode } }),
          }),
          signatureHeader: SignatureHeader.encode({ creator, nonce }),
        }),
        payload: ChaincodeProposalPayload.encode(transient === undefined ? { input } : { input, transientMap: transient }),
      })
      const encoded = encodeProposal(fields)
      expect(Buffer.from(encoded).toString('hex')).toBe(Buffer.from(expected).toString('hex'))
    }),
  )
})
