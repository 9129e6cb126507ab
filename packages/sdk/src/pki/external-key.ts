// Signing with keys that are held outside the process, through the identity plugin.

import type { IdentityProvider } from '@heddle/api'
import type { Signer } from '@heddle/api/identity'
import { encodePem } from '@heddle/api/internal/model/pem'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Credentials } from '@heddle/api/transport'
import { DELEGATED_NAME, delegationStatement } from '@heddle/identity-x509/internal/admission/delegation'
import { keyReference } from '@heddle/identity-x509/internal/ca/authority-key'
import * as encoding from '@heddle/identity-x509/internal/ca/certificate-encoding'
import { type PresentedCertificate, presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'
import { newSigningKey, publicKeyFrom, type SigningKey, signingKey } from '@heddle/identity-x509/internal/ca/signing-key'
import { privateKeyFromPem } from '@heddle/identity-x509/internal/crypto/private-key'
import { type Member, privateKeyOf } from './identities.ts'

/**
 * Returns a member's signer. That of an external key fails on use if the provider cannot reach such keys.
 *
 * @throws NetworkError NETWORK_NOT_HERE
 */
export function signerOf(provider: IdentityProvider, member: Member): Signer {
  const { name, mspId, identity, certificate, isKeyExternal } = member
  if (isKeyExternal !== true) return provider.signer(identity, privateKeyOf(member))
  const key = keyReference(name, Buffer.from(presentedCertificate(certificate).publicKey, 'hex'))
  return {
    mspId,
    identity,
    sign(message) {
      if (provider.signWith !== undefined) return provider.signWith(key, message)
      const reason = `the key of ${name} is not in its MSP folder, and neither the identity plugin nor a Signer override provides it; restore the key`
      throw new NetworkError('NETWORK_DATA_CORRUPT', reason, { member: name })
    },
  }
}

/**
 * Creates a TLS key that stands for a member's certificate, and thereby tests the signer.
 *
 * @param existing the key to use instead of a new one, in PEM
 * @throws NetworkError NETWORK_BAD_CERTIFICATE if the signer's key does not match the certificate
 */
export async function delegateTls({ name, certificate }: Member, signer: Signer, existing?: string): Promise<Credentials> {
  const own = presentedCertificate(certificate)
  const key = existing === undefined ? newSigningKey() : signingKey(privateKeyFromPem(existing))
  const statement = delegationStatement(own.raw, key.publicKey.bits)
  const signature = await signer.sign(statement)
  if (!own.signed(statement, signature)) {
    const message = `the external key of ${name} does not match its certificate, or its signatures are not in DER with a low S`
    throw new NetworkError('NETWORK_BAD_CERTIFICATE', message, { node: name })
  }
  return delegated(own, key, signature)
}

/** Returns what a member presents in TLS. A key of a type that TLS lacks delegates to a new P-256 key. */
export function credentialsOf({ tls, certificate, privateKey }: Member): Credentials {
  if (tls !== undefined) return tls
  const own = presentedCertificate(certificate)
  if (privateKey === '' || own.suitsTls) return { certificates: certificate, privateKey }
  const key = newSigningKey()
  return delegated(own, key, signingKey(privateKeyFromPem(privateKey)).sign(delegationStatement(own.raw, key.publicKey.bits)))
}

function delegated(own: PresentedCertificate, key: SigningKey, signature: Uint8Array): Credentials {
  const subject = encoding.encodeName({ commonName: DELEGATED_NAME })
  const attributes = {
    certificate: Buffer.from(own.raw).toString('base64'),
    signature: Buffer.from(signature).toString('base64'),
  }
  const { notBefore, notAfter } = own
  const extensions = [encoding.fabricAttributes(attributes)]
  const raw = encoding.encodeCertificate(
    { serialNumber: Uint8Array.of(1), issuer: subject, subject, notBefore, notAfter, publicKey: key.publicKey, extensions },
    key,
  )
  return { certificates: encodePem('CERTIFICATE', raw), privateKey: encodePem('PRIVATE KEY', key.pkcs8) }
}

/** Creates a CSR (PEM) for the subject and key of a member's certificate. */
export async function requestWith({ certificate }: Member, signer: Signer): Promise<string> {
  const { subject, publicKey } = presentedCertificate(certificate)
  const encode = (sign: encoding.TbsSigner['sign']) =>
    encoding.encodeSigningRequest(subject, { publicKey: publicKeyFrom(Buffer.from(publicKey, 'hex')), sign })
  // The encoder is synchronous, so a first pass finds the bytes to sign.
  let signed: Uint8Array = new Uint8Array(0)
  encode((tbs) => (signed = tbs))
  const signature = await signer.sign(signed)
  return encodePem(
    'CERTIFICATE REQUEST',
    encode(() => signature),
  )
}
