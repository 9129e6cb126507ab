import { CryptoError } from '@heddle/api/identity'
import { Oid, type SubjectPublicKey } from './certificate-fields.ts'

/** The identifiers of keys that Heddle may verify with: ECDSA, RSA, Ed25519, Ed448, and NIST's arc for ML-DSA and SLH-DSA. */
const KEY_ALGORITHM = /^(?:1\.2\.840\.(?:10045\.2\.1|113549\.1\.1\.1)|1\.3\.101\.11[23]|2\.16\.840\.1\.101\.3\.4\.3\.\d+)$/

/** The first byte of an uncompressed point (SEC 1, 2.3.3). */
const UNCOMPRESSED = 4

/**
 * Checks that a stranger's key is safe to hand to OpenSSL.
 *
 * @throws CryptoError CRYPTO_BAD_KEY
 */
export function checkImportable({ algorithm, curve, bits }: SubjectPublicKey): void {
  // OpenSSL also reads curves under other identifiers, such as that of SM2, and crafted parameters keep it busy for a quarter of a second.
  if (!KEY_ALGORITHM.test(algorithm)) throw new CryptoError('CRYPTO_BAD_KEY', 'not a known type of key', { algorithm })
  // Node 22.22 and 24.6 accept the point at infinity and crash when it is used. A compressed P-224 point takes
  // milliseconds to load.
  if (algorithm === Oid.EC_PUBLIC_KEY && bits[0] !== UNCOMPRESSED)
    throw new CryptoError('CRYPTO_BAD_KEY', 'not an uncompressed point', { algorithm })
  // OpenSSL would compute with a stranger's curve parameters, and gives a copy of a known curve that curve's name.
  if (algorithm === Oid.EC_PUBLIC_KEY && curve === undefined)
    throw new CryptoError('CRYPTO_BAD_KEY', 'not a named curve', { algorithm })
}
