import type { Signer } from '@heddle/api/identity'
import {
  ChannelHeader,
  ConfigSignature,
  ConfigUpdate,
  ConfigUpdateEnvelope,
  Envelope,
  HeaderType,
  Payload,
  SignatureHeader,
} from '@heddle/api/model'

/** The time and randomness that an envelope header needs. */
export interface HeaderSeed {
  /** Milliseconds since the Unix epoch. */
  readonly timestamp: number
  /** 24 random bytes. */
  readonly nonce: Uint8Array
  /** The SHA-256 hash of the sender's TLS certificate, which a listener with mutual TLS requires in a request for blocks. */
  readonly tlsCertHash?: Uint8Array | undefined
}

/** Signs a serialized ConfigUpdate. Administrators sign independently and exchange encoded common.ConfigSignature messages. */
export async function signConfigUpdate(update: Uint8Array, signer: Signer, nonce: Uint8Array): Promise<ConfigSignature> {
  const signatureHeader = SignatureHeader.encode({ creator: signer.identity, nonce })
  return { signatureHeader, signature: await signer.sign(Buffer.concat([signatureHeader, update])) }
}

/**
 * Creates the CONFIG_UPDATE envelope for the ordering service: the update and its signatures, signed by the submitter.
 *
 * @throws DecodeError if `update` is not a ConfigUpdate
 */
export function configUpdateEnvelope(
  update: Uint8Array,
  signatures: readonly ConfigSignature[],
  submitter: Signer,
  seed: HeaderSeed,
): Promise<Uint8Array> {
  const { channelId } = ConfigUpdate.decode(update)
  const data = ConfigUpdateEnvelope.encode({ configUpdate: update, signatures })
  return signedEnvelope(HeaderType.CONFIG_UPDATE, channelId, data, submitter, seed)
}

/** Creates the CONFIG envelope in which an orderer wraps a validated config update. */
export function configEnvelope(channel: string, data: Uint8Array, orderer: Signer, seed: HeaderSeed): Promise<Uint8Array> {
  return signedEnvelope(HeaderType.CONFIG, channel, data, orderer, seed)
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
        timestamp: { seconds: Math.floor(timestamp / 1000), nanos: 0 },
        tlsCertHash,
      }),
      signatureHeader: SignatureHeader.encode({ creator: signer.identity, nonce }),
    },
    data,
  })
  return Envelope.encode({ payload, signature: await signer.sign(payload) })
}
