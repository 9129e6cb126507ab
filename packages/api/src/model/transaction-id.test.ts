import { expect, it } from 'vitest'
import { EnvelopeView } from './envelope-view.ts'
import { ChannelHeader, Envelope, Payload } from './messages/common.ts'
import { ledgerTransactionId } from './transaction-id.ts'

it('a ledger indexes an envelope under a wrong ID too, unless the ID is too long', () => {
  const idOf = (txId: string): string | undefined => {
    const payload = Payload.encode({ header: { channelHeader: ChannelHeader.encode({ txId }) } })
    return ledgerTransactionId(new EnvelopeView(Envelope.encode({ payload })))
  }
  expect([idOf('x'.repeat(128)), idOf('x'.repeat(129))]).toEqual(['x'.repeat(128), undefined])
})
