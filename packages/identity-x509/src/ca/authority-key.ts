import { createHash } from 'node:crypto'
import type { KeyReference } from '@heddle/api/identity'
import { decodePkcs8, encodePkcs8 } from '@heddle/api/internal/model/p256'
import { encodePem, pemBlock } from '@heddle/api/internal/model/pem'
import { messageOf } from '@heddle/api/utilities'
import { signDeterministically } from '../crypto/deterministic-signature.ts'
import { cryptoProvider } from '../crypto/providers.ts'
import { parseCertificate } from '../msp/certificate.ts'
import type { TbsSigner } from './certificate-encoding.ts'
import type { AuthorityEnvironment, AuthorityOptions, AuthorityRecord } from './certification.ts'
import { CaError } from './errors.ts'
import { newSigningKey, publicKeyFrom, type SigningKey, signingKey } from './signing-key.ts'

/** The signing key of a CA. */
export interface AuthorityKey extends TbsSigner {
  /** PKCS#8 PEM, or empty for an external key. */
  readonly privateKey: string
}

/** Returns the key of a stored CA, the external key in the options, or a new key. */
export function authorityKey(
  { commonName, publicKey }: AuthorityOptions,
  environment: AuthorityEnvironment,
  record: AuthorityRecord | undefined,
): AuthorityKey {
  const external = record?.privateKey === '' ? parseCertificate(pemBlock(record.certificate).bytes).publicKey.bits : publicKey
  if (external !== undefined) return externalKey(keyReference(commonName, external), environment)
  const key = record === undefined ? newKey(environment) : signingKey(pemBlock(record.privateKey).bytes, environment.crypto)
  const scalar = record === undefined && environment.deterministic === true ? decodePkcs8(key.pkcs8).scalar : undefined
  return {
    publicKey: key.publicKey,
    privateKey: encodePem('PRIVATE KEY', key.pkcs8),
    sign: (tbs) => (scalar === undefined ? key.sign(tbs) : signDeterministically(scalar, tbs)),
  }
}

function externalKey(key: KeyReference, { externalKeys, crypto }: AuthorityEnvironment): AuthorityKey {
  const provider = cryptoProvider(crypto)
  const publicKey = provider.importPublicKey(key.publicKey)
  const sign = (tbs: Uint8Array): Uint8Array => {
    try {
      if (externalKeys?.signWithSync === undefined) throw new Error('configure the identity plugin that holds it')
      const signature = externalKeys.signWithSync(key, tbs)
      if (provider.verify(publicKey, tbs, signature)) return signature
      throw new Error('it does not match the CA certificate')
    } catch (cause) {
      const message = `the external key of ${key.owner} cannot be used: ${messageOf(cause)}`
      throw new CaError('CA_KEY_UNAVAILABLE', message, { name: key.owner }, { cause })
    }
  }
  return { publicKey: publicKeyFrom(key.publicKey), privateKey: '', sign }
}

const ORDER_MINUS_ONE = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632550n

/** PKCS#8 up to the 32 bytes of an Ed25519 key (RFC 8410, 7). */
const ED25519_PKCS8 = Buffer.from('302e020100300506032b657004220420', 'hex')

/**
 * Generates a key. P-256 keys (FIPS 186-5, A.2.1) and Ed25519 keys come from the random stream, so that a seed determines them.
 *
 * @throws CryptoError CRYPTO_BAD_KEY for an unknown type
 */
export function newKey({ random, crypto }: AuthorityEnvironment, type = 'p256'): SigningKey {
  if (type === 'ed25519') return signingKey(Buffer.concat([ED25519_PKCS8, random.bytes(32)]))
  if (type !== 'p256') return newSigningKey(type)
  const seed = BigInt(`0x${Buffer.from(random.bytes(48)).toString('hex')}`)
  const scalar = Buffer.from(((seed % ORDER_MINUS_ONE) + 1n).toString(16).padStart(64, '0'), 'hex')
  const provider = cryptoProvider(crypto)
  const key = provider.importPrivateKey(encodePkcs8(scalar))
  const point = key.publicKey.raw
  return { pkcs8: encodePkcs8(scalar, point), publicKey: publicKeyFrom(point), sign: (message) => provider.sign(key, message) }
}

/** Returns the reference to the external key with this point. */
export function keyReference(owner: string, publicKey: Uint8Array): KeyReference {
  return { owner, id: Buffer.from(keyId(publicKey)).toString('hex'), publicKey }
}

/** Returns Fabric's subject key identifier, the SHA-256 of the point. Key files in a keystore are named after it. */
export function keyId(point: Uint8Array): Uint8Array {
  return createHash('sha256').update(point).digest()
}
