import { createPrivateKey, createPublicKey, type KeyObject, sign, verify } from 'node:crypto'
import type { CryptoProvider, PrivateKey, PublicKey } from '@heddle/api/identity'
import { holdsWithSmallOrder } from './ed25519-small-order.ts'
import { generateKey } from './key-types.ts'

const NAME = 'ed25519'
/** The key is the end of its SubjectPublicKeyInfo. */
const KEY_BYTES = 32

export const ED25519_SIGNATURE_BYTES = 64

type WithHandle<K> = K & { readonly handle: KeyObject }

function publicKeyOf(handle: KeyObject): WithHandle<PublicKey> {
  return { provider: NAME, raw: handle.export({ format: 'der', type: 'spki' }), handle }
}

function importPrivateKey(pkcs8: Uint8Array): WithHandle<PrivateKey> {
  const handle = createPrivateKey({ key: Buffer.from(pkcs8), format: 'der', type: 'pkcs8' })
  return { provider: NAME, publicKey: publicKeyOf(createPublicKey(handle)), handle }
}

const handleOf = (key: PublicKey | PrivateKey): KeyObject => (key as WithHandle<typeof key>).handle

/**
 * Ed25519 through node:crypto, in the form of a crypto provider, so that the signature pool spreads it over all cores. As in Fabric, it signs
 * the whole message and not a hash of it. A public key is a SubjectPublicKeyInfo. The caller has checked that each key is an Ed25519 key.
 */
export const ed25519Crypto: CryptoProvider = {
  name: NAME,
  generateKeyPair: () => importPrivateKey(generateKey(NAME)),
  importPublicKey: (spki) => publicKeyOf(createPublicKey({ key: Buffer.from(spki), format: 'der', type: 'spki' })),
  importPrivateKey,
  exportPrivateKey: (key) => handleOf(key).export({ format: 'der', type: 'pkcs8' }),
  sign: (key, message) => sign(null, message, handleOf(key)),
  verify: (key, message, signature) =>
    verify(null, message, handleOf(key), signature) || holdsWithSmallOrder(key.raw.subarray(-KEY_BYTES), message, signature),
}
