import { sign, verify } from 'node:crypto'
import { promisify } from 'node:util'
import { definePlugin } from '@heddle/api/identity'
import { type SignatureScheme, X509IdentityProvider } from '@heddle/identity-x509'

// With a callback, Node does the work on its thread pool instead of the event loop.
const signAsync = promisify(sign)
const verifyAsync = promisify(verify)

/** ML-DSA-65 of FIPS 204, over the whole message and with an empty context. */
const mlDsa: SignatureScheme = {
  keyType: 'ml-dsa-65',
  maxSignatureBytes: 3309,
  sign: (privateKey, message) => signAsync(null, message, privateKey),
  verify: (publicKey, message, signature) => verifyAsync(null, message, publicKey, signature),
}

/** X.509 identities whose certificates hold ML-DSA keys. */
export default definePlugin({
  name: 'ml-dsa',
  provides: 'identity',
  capabilities: { verifies: true, keyType: mlDsa.keyType },
  create: ({ signatures }) => new X509IdentityProvider(signatures, {}, mlDsa),
})
