import { expect, it } from 'vitest'
// Keys and signatures with points of small and mixed order, each with the verdict of `ed25519.Verify` in Go 1.26.
import vectors from '../../test/support/crypto/ed25519-verdicts-of-go.json' with { type: 'json' }
import { Oid } from '../msp/certificate.ts'
import { verifySignedBy, verifySignedByOffLoop } from '../msp/certificate-signature.ts'
import { parsePublicKey } from '../msp/fast-certificate-parser.ts'
import { X509IdentityProvider } from '../msp/x509-identity-provider.ts'
import { InlineSignaturePool } from '../signature-pool/inline-signature-pool.ts'
import { ed25519Crypto } from './ed25519-crypto.ts'
import { opensslCrypto } from './openssl-crypto.ts'

it.each(vectors)('gives the verdict of Go on a message and on a certificate: $name ($isValid)', async (vector) => {
  const spki = Buffer.from(`302a300506032b6570032100${vector.key}`, 'hex')
  const [tbs, signature] = [Buffer.from(vector.message, 'hex'), Buffer.from(vector.signature, 'hex')]
  const signed = { tbs, signature, signatureAlgorithm: Oid.ED25519 }
  expect([
    ed25519Crypto.verify(ed25519Crypto.importPublicKey(spki), tbs, signature),
    verifySignedBy(signed, parsePublicKey(spki)!, opensslCrypto),
    await verifySignedByOffLoop(signed, parsePublicKey(spki)!, opensslCrypto),
  ]).toEqual(Array(3).fill(vector.isValid))
})

it('lets orderers refuse an R of small order before they verify it', () => {
  const provider = new X509IdentityProvider(new InlineSignaturePool())
  const key = ed25519Crypto.generateKeyPair()
  const signature = ed25519Crypto.sign(key, Uint8Array.of(1))
  const withIdentityPoint = Buffer.concat([Buffer.of(1), Buffer.alloc(31), signature.subarray(32)])
  expect([signature, withIdentityPoint].map((each) => provider.isCanonicalSignature(key.publicKey, each))).toEqual([true, false])
})
