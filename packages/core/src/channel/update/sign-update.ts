import type { Signer } from '@heddle/api/identity'
import { type HeaderSeed, signedEnvelope } from '@heddle/api/internal/channel/signed-envelope'
import { type ConfigSignature, ConfigUpdate, ConfigUpdateEnvelope, HeaderType, SignatureHeader } from '@heddle/api/model'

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
