import { ChannelHeader, Envelope, Payload, SignatureHeader } from '../model/messages/common.ts'
import type { Signer } from '../ports/identity.ts'

/** The time and randomness that an envelope header needs. */
export interface HeaderSeed {
  /** Milliseconds since the Unix epoch. */
  readonly timestamp: number
  /** 24 random bytes. */
  readonly nonce: Uint8Array
  /** The SHA-256 hash of the sender's TLS certificate, which a listener with mutual TLS requires in a request for blocks. */
  readonly tlsCertHash?: Uint8Array | undefined
}

/** Creates an envelope of any header type, such as a request for blocks. */
export async function signedEnvelope(
  type: number,
  channelId: string,
  data: Uint8Array,
  signer: Pick<Signer, 'identity' | 'sign'>,
  { timestamp, nonce, tlsCertHash = new Uint8Array(0) }: HeaderSeed,
): Promise<Uint8Array> {
  const payload = Payload.encode({
    header: {
      channelHeader: ChannelHeader.encode({
        type,
        channelId,
        timestamp: { seconds: Math.floor(timestamp / 1000), nanos: Math.floor(timestamp % 1000) * 1e6 },
        tlsCertHash,
      }),
      signatureHeader: SignatureHeader.encode({ creator: signer.identity, nonce }),
    },
    data,
  })
  return Envelope.encode({ payload, signature: await signer.sign(payload) })
}
