import type { Signer } from '@heddle/api/identity'
import { type Block } from '@heddle/api/ledger'
import { ChannelHeader, Envelope, HeaderType, Payload, SignatureHeader } from '@heddle/api/model'

/**
 * Creates an unendorsed envelope that orderers accept. Its content is `text`, padded to `size` bytes.
 *
 * @param number The transaction ID and nonce. It must be unique among a client's envelopes.
 */
export async function plainEnvelope(
  client: Signer,
  channelId: string,
  number: number,
  text: string,
  size = 0,
): Promise<Uint8Array> {
  const payload = Payload.encode({
    header: {
      channelHeader: ChannelHeader.encode({ type: HeaderType.ENDORSER_TRANSACTION, channelId, txId: `${number}` }),
      signatureHeader: SignatureHeader.encode({ creator: client.identity, nonce: Buffer.from(`${number}`.padEnd(24)) }),
    },
    data: Buffer.from(`${text} `.padEnd(size, '.')),
  })
  return Envelope.encode({ payload, signature: await client.sign(payload) })
}

/** Returns the texts of the envelopes in the blocks, without padding. */
export function textsOf(blocks: readonly Block[]): string[] {
  return blocks
    .filter((block) => block.number > 0 && block.envelope(0).type !== HeaderType.CONFIG)
    .flatMap((block) => block.data.map((_, i) => Buffer.from(block.envelope(i).data).toString().split(' ')[0]!))
}
