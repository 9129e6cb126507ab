import { createHash } from 'node:crypto'
import type { KeyReference } from '@heddle/api/identity'
import { encodePkcs8 } from '@heddle/api/internal/model/p256'
import { encodePem, pemBlock } from '@heddle/api/internal/model/pem'
import { messageOf } from '@heddle/api/utilities'
import { signDeterministically } from '../crypto/deterministic-signature.ts'
import { cryptoProvider } from '../crypto/providers.ts'
import { parseCertificate } from '../msp/certificate.ts'
import type { SignTbs } from './certificate-encoding.ts'
import type { AuthorityEnvironment, AuthorityOptions, AuthorityRecord } from './certification.ts'
import { CaError } from './errors.ts'

/** The signing key of a CA. */
export interface AuthorityKey {
  readonly point: Uint8Array
  /** PKCS#8 PEM, or empty for an external key. */
  readonly privateKey: string
  readonly sign: SignTbs
}

/** Returns the key of a stored CA, the external key in the options, or a new key. */
export function authorityKey(
  { commonName, publicKey }: AuthorityOptions,
  environment: AuthorityEnvironment,
  record: AuthorityRecord | undefined,
): AuthorityKey {
  const external = record?.privateKey === '' ? parseCertificate(pemBlock(record.certificate).bytes).publicKey.bits : publicKey
  if (external !== undefined) return externalKey(keyReference(commonName, external), environment)
  const generated = record === undefined ? newKey(environment) : undefined
  const pkcs8 = generated?.pkcs8 ?? pemBlock(record!.privateKey).bytes
  const crypto = cryptoProvider(environment.crypto)
  const key = crypto.importPrivateKey(pkcs8)
  const scalar = environment.deterministic === true ? generated?.scalar : undefined
  return {
    point: key.publicKey.raw,
    privateKey: encodePem('PRIVATE KEY', pkcs8),
    sign: (tbs) => (scalar === undefined ? crypto.sign(key, tbs) : signDeterministically(scalar, tbs)),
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
  return { point: key.publicKey, privateKey: '', sign }
}

const ORDER_MINUS_ONE = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632550n

/** Generates a key from the random stream, as in FIPS 186-5, A.2.1 (extra random bits). */
export function newKey({ random, crypto }: AuthorityEnvironment): {
  readonly point: Uint8Array
  readonly scalar: Uint8Array
  readonly pkcs8: Uint8Array
} {
  const seed = BigInt(`0x${Buffer.from(random.bytes(48)).toString('hex')}`)
  const scalar = Buffer.from(((seed % ORDER_MINUS_ONE) + 1n).toString(16).padStart(64, '0'), 'hex')
  const provider = cryptoProvider(crypto)
  const point = provider.importPrivateKey(encodePkcs8(scalar)).publicKey.raw
  return { point, scalar, pkcs8: encodePkcs8(scalar, point) }
}

/** Returns the reference to the external key with this point. */
export function keyReference(owner: string, publicKey: Uint8Array): KeyReference {
  return { owner, id: Buffer.from(keyId(publicKey)).toString('hex'), publicKey }
}

/** Returns Fabric's subject key identifier, the SHA-256 of the point. Key files in a keystore are named after it. */
export function keyId(point: Uint8Array): Uint8Array {
  return createHash('sha256').update(point).digest()
}
