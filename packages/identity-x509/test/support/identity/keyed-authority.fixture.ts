import { type KeyPairKeyObjectResult, sign } from 'node:crypto'
import { encodePem } from '@heddle/api/internal/model/pem'
import type { Extension } from '@peculiar/asn1-x509'
import { keyId } from '../../../src/ca/authority-key.ts'
import {
  authorityKeyId,
  basicConstraints,
  encodeCertificate,
  encodeName,
  subjectKeyId,
} from '../../../src/ca/certificate-encoding.ts'
import { publicKeyFrom } from '../../../src/ca/signing-key.ts'
import { bitString, contentOf, elementsOf, sequence } from '../crypto/der.fixture.ts'
import { FIXTURE_NOW } from '../pki/ca/seeded-authority.fixture.ts'

/** Indexes into the elements of a certificate's signed part. */
const ALGORITHM = 2
const KEY = 6

/** The signature algorithm identifiers, by key type. */
const ALGORITHMS: Readonly<Record<string, string>> = {
  ec: '300a06082a8648ce3d040302',
  rsa: '300d06092a864886f70d01010b0500',
  ed25519: '300506032b6570',
}

/** Creates a CA with any key type, which core's CA does not support. `issue` certifies member keys of any type. */
export function keyedAuthority({ publicKey, privateKey }: KeyPairKeyObjectResult, ...extensions: readonly Extension[]) {
  const spkiOf = (key: KeyPairKeyObjectResult['publicKey']) => key.export({ format: 'der', type: 'spki' })
  const id = keyId(contentOf(elementsOf(spkiOf(publicKey))[1]!).subarray(1))
  const issuer = encodeName({ commonName: 'keyed' })
  const algorithm = Buffer.from(ALGORITHMS[publicKey.asymmetricKeyType!]!, 'hex')
  const certify = (name: string, key: KeyPairKeyObjectResult['publicKey'], isCA: boolean, more: readonly Extension[]): string => {
    // The encoder lacks RSA, so the key and the algorithm are replaced before signing.
    const blank = publicKeyFrom(new Uint8Array(65))
    const draft = encodeCertificate(
      {
        serialNumber: Uint8Array.of(isCA ? 1 : 2),
        issuer,
        subject: isCA ? issuer : encodeName({ commonName: name, organizationalUnits: ['peer'] }),
        notBefore: FIXTURE_NOW,
        notAfter: FIXTURE_NOW + 86_400_000,
        publicKey: blank,
        extensions: [basicConstraints(isCA), ...(isCA ? [subjectKeyId(id)] : []), authorityKeyId(id), ...more],
      },
      { publicKey: blank, sign: () => new Uint8Array(1) },
    )
    const tbs = sequence(...elementsOf(elementsOf(draft)[0]!).with(ALGORITHM, algorithm).with(KEY, spkiOf(key)))
    const signature = sign(publicKey.asymmetricKeyType === 'ed25519' ? null : 'sha256', tbs, privateKey)
    return encodePem('CERTIFICATE', sequence(tbs, algorithm, bitString(signature)))
  }
  return {
    certificate: certify('', publicKey, true, extensions),
    issue: (key: KeyPairKeyObjectResult['publicKey'], ...more: readonly Extension[]): string =>
      certify('member', key, false, more),
  }
}
