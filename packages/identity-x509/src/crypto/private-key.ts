import { createPrivateKey } from 'node:crypto'
import { CryptoError } from '@heddle/api/identity'
import { badKey, decodePkcs8, encodePkcs8, isNormalPkcs8 } from '@heddle/api/internal/model/p256'
import { pemBlocks } from '@heddle/api/internal/model/pem'
import { ECParameters, ECPrivateKey, id_ecPublicKey, id_secp256r1 } from '@peculiar/asn1-ecc'
import { PrivateKeyInfo } from '@peculiar/asn1-pkcs8'
import { bytesOf, parseDer } from './asn1.ts'
import { keyTypeOf } from './key-types.ts'

/**
 * Returns the PKCS#8 DER of the key in a PEM text. The block type is PRIVATE KEY (PKCS#8) or, for P-256, EC PRIVATE KEY (SEC
 * 1, as `openssl ecparam -genkey` writes it; a preceding parameters block is ignored).
 *
 * @throws CryptoError CRYPTO_BAD_PEM, CRYPTO_BAD_KEY
 */
export function privateKeyFromPem(text: string | Uint8Array): Uint8Array {
  for (const { kind, bytes } of pemBlocks(text)) {
    if (kind === 'PRIVATE KEY') return normalizePrivateKey(bytes)
    if (kind === 'EC PRIVATE KEY') return parsing(() => fromSec1(bytes))
  }
  throw new CryptoError('CRYPTO_BAD_PEM', 'the text contains no private key')
}

/**
 * Converts any PKCS#8 encoding of a P-256 key to the form that crypto providers accept. A key of another type that Heddle can certify is
 * returned as it is.
 *
 * @throws CryptoError CRYPTO_BAD_KEY
 */
export function normalizePrivateKey(pkcs8: Uint8Array): Uint8Array {
  if (isNormalPkcs8(pkcs8) || (privateKeyType(pkcs8) ?? 'p256') !== 'p256') return pkcs8
  return parsing(() => {
    const info = parseDer(pkcs8, PrivateKeyInfo, 'PKCS#8 private key')
    if (info.privateKeyAlgorithm.algorithm !== id_ecPublicKey) throw badKey('not an elliptic curve key')
    const { parameters } = info.privateKeyAlgorithm
    if (!parameters || parseDer(bytesOf(parameters), ECParameters, 'curve').namedCurve !== id_secp256r1)
      throw badKey('another curve')
    return fromSec1(bytesOf(info.privateKey.buffer))
  })
}

/** Returns the type of a key in PKCS#8 DER, or undefined if it is malformed or Heddle cannot certify it. */
export function privateKeyType(pkcs8: Uint8Array): string | undefined {
  try {
    return isNormalPkcs8(pkcs8) ? 'p256' : keyTypeOf(createPrivateKey({ key: Buffer.from(pkcs8), format: 'der', type: 'pkcs8' }))
  } catch {
    return undefined
  }
}

function fromSec1(sec1: Uint8Array): Uint8Array {
  const key = parseDer(sec1, ECPrivateKey, 'EC private key')
  if (key.parameters !== undefined && key.parameters.namedCurve !== id_secp256r1) throw badKey('another curve')
  const scalar = bytesOf(key.privateKey.buffer)
  if (scalar.length !== 32) throw badKey('the private scalar is out of range')
  const point = key.publicKey === undefined ? undefined : bytesOf(key.publicKey)
  const normal = encodePkcs8(scalar, point)
  decodePkcs8(normal)
  return normal
}

function parsing(read: () => Uint8Array): Uint8Array {
  try {
    return read()
  } catch (error) {
    if (error instanceof CryptoError && error.code === 'CRYPTO_BAD_DER')
      throw new CryptoError('CRYPTO_BAD_KEY', `not a private key: ${error.message}`, {}, { cause: error })
    throw error
  }
}
