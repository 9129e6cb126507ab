import { createPrivateKey } from 'node:crypto'
import { sha256 } from '@heddle/api/internal/model/sha256'
import { signerSecrets } from '../gateway/transient-digest.ts'

/** Notes the private key of a client's signer, given as PEM or as PKCS#8 DER, for the digests of transient data. Returns the signer. */
export function withKey<Signer extends object>(signer: Signer, key: string | Uint8Array): Signer {
  let secret: Uint8Array | undefined
  signerSecrets.set(signer, () => (secret ??= secretOf(key)))
  return signer
}

function secretOf(key: string | Uint8Array): Uint8Array | undefined {
  try {
    const parsed = createPrivateKey(typeof key === 'string' ? key : { key: Buffer.from(key), format: 'der', type: 'pkcs8' })
    // This is the same however the key was stored.
    const { d } = parsed.export({ format: 'jwk' })
    return d === undefined ? undefined : sha256(Buffer.from(`transient data ${d}`))
  } catch {
    // The key is of a plugin's own scheme, or only refers to one in a device.
    return undefined
  }
}
