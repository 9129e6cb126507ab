import { generateKeyPairSync, type KeyObject } from 'node:crypto'
import { CryptoError } from '@heddle/api/identity'

/** The names that OpenSSL has for the curves of ECDSA keys, by key type. */
const CURVES: ReadonlyMap<string, string> = new Map([
  ['p256', 'prime256v1'],
  ['p384', 'secp384r1'],
  ['p521', 'secp521r1'],
  ['secp256k1', 'secp256k1'],
])

/** The other key types have Node's names. Each needs no parameters, and signs a whole message without a separate hash. */
const WHOLE_MESSAGE_TYPE = /^(?:ed25519|ed448|ml-dsa-\d+|slh-dsa-[a-z\d]+-\d+[fs])$/

/** Returns whether the built-in identity plugin signs with keys of a type. These are the types with which Fabric's nodes sign. */
export function isBuiltInKeyType(type: string | undefined): boolean {
  return type === 'p256' || type === 'ed25519'
}

/** Returns the type of a key, or undefined if Heddle cannot certify such keys. */
export function keyTypeOf(key: KeyObject): string | undefined {
  const type = key.asymmetricKeyType
  // The details of other keys must not be read: Node takes quadratic time to convert an RSA exponent, which a stranger may have chosen.
  if (type !== 'ec') return WHOLE_MESSAGE_TYPE.test(type ?? '') ? type : undefined
  return [...CURVES].find(([, curve]) => curve === key.asymmetricKeyDetails?.namedCurve)?.[0]
}

/** Returns the hash that node:crypto needs to sign or verify with a key. */
export function hashFor(key: KeyObject): string | null {
  return key.asymmetricKeyType === 'ec' ? 'sha256' : null
}

/**
 * Generates a private key, as PKCS#8 DER.
 *
 * @throws CryptoError CRYPTO_BAD_KEY if Heddle or this version of Node does not know the type
 */
export function generateKey(type: string): Uint8Array {
  const namedCurve = CURVES.get(type)
  try {
    if (namedCurve === undefined && !WHOLE_MESSAGE_TYPE.test(type))
      throw new Error(`use ${[...CURVES.keys()].join(', ')}, ed25519, ed448, or Node's name of an ML-DSA or SLH-DSA key`)
    const pair = namedCurve === undefined ? generateKeyPairSync(type as 'ed25519') : generateKeyPairSync('ec', { namedCurve })
    return pair.privateKey.export({ format: 'der', type: 'pkcs8' })
  } catch (cause) {
    const message = `Node ${process.version} cannot generate a key of the type '${type}' for Heddle: ${(cause as Error).message}`
    throw new CryptoError('CRYPTO_BAD_KEY', message, { type }, { cause })
  }
}
