import { createPublicKey, generateKeyPairSync, type KeyObject, type KeyPairKeyObjectResult, randomBytes, sign } from 'node:crypto'
import { encodePem } from '@heddle/api/internal/model/pem'
import { bitString, element, sequence } from '../crypto/der.fixture.ts'

/** Certificates that no CA of core would issue: with any key, name and extension. */

const hex = (text: string): Uint8Array => Buffer.from(text, 'hex')
const text = (tag: number, value: string): Uint8Array => element(tag, Buffer.from(value))
const ECDSA = hex('300a06082a8648ce3d040302')
const RSA = hex('300d06092a864886f70d01010b0500')
const [FROM, UNTIL] = [text(0x17, '200101000000Z'), text(0x17, '490101000000Z')]

export const oid = (content: string): Uint8Array => element(0x06, hex(content))
export const extension = (id: string, value: Uint8Array): Uint8Array => sequence(oid(id), element(0x04, value))
export const times = <T>(count: number, make: (index: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i))
export const ecKey = (namedCurve = 'P-256'): KeyPairKeyObjectResult => generateKeyPairSync('ec', { namedCurve })

/** Returns an RSA key for which nobody has the private key. */
export function rsaKey(modulusBytes: number, exponent: Uint8Array = Uint8Array.of(1, 0, 1)): { readonly publicKey: KeyObject } {
  const n = Buffer.concat([Buffer.of(0xff), randomBytes(modulusBytes - 2), Buffer.of(1)]).toString('base64url')
  return { publicKey: createPublicKey({ format: 'jwk', key: { kty: 'RSA', n, e: Buffer.from(exponent).toString('base64url') } }) }
}

export interface HandMade {
  readonly name: string
  readonly key: { readonly publicKey: KeyObject; readonly privateKey?: KeyObject }
  readonly keyId: Uint8Array
  readonly serialNumber: Uint8Array
  readonly certificate: string
}

interface Options {
  readonly name?: string
  readonly key?: HandMade['key']
  /** An empty one is left out, here and in the certificates that this one issues. */
  readonly keyId?: Uint8Array
  readonly units?: readonly string[]
  /** The end of its validity, as a UTCTime. */
  readonly until?: string
  readonly extensions?: readonly Uint8Array[]
}

function nameOf(commonName: string, units: readonly string[] = []): Uint8Array {
  const part = (id: string, value: string): Uint8Array => element(0x31, sequence(oid(id), text(0x0c, value)))
  return sequence(part('550403', commonName), ...units.map((unit) => part('55040b', unit)))
}

/** Without a private key, the signature is a random one of RSA. */
function signed({ key }: Pick<HandMade, 'key'>, tbsOf: (algorithm: Uint8Array) => Uint8Array): Uint8Array {
  const algorithm = key.publicKey.asymmetricKeyType === 'ec' ? ECDSA : RSA
  const tbs = tbsOf(algorithm)
  const signature = key.privateKey ? sign('sha256', tbs, key.privateKey) : Buffer.concat([Buffer.of(1), randomBytes(383)])
  return sequence(tbs, algorithm, bitString(signature))
}

const authorityKeyId = (keyId: Uint8Array): Uint8Array => extension('551d23', sequence(element(0x80, keyId)))

function certify(
  isCA: boolean,
  { name = 'ca', key = ecKey(), keyId = randomBytes(20), units, until, extensions = [] }: Options,
  parent?: HandMade,
): HandMade {
  const own = { name, key, keyId, serialNumber: Buffer.concat([Buffer.of(1), randomBytes(8)]) }
  const issuer = parent ?? own
  const all = [
    extension('551d13', isCA ? sequence(hex('0101ff')) : sequence()),
    ...(keyId.length > 0 ? [extension('551d0e', element(0x04, keyId))] : []),
    ...(issuer.keyId.length > 0 ? [authorityKeyId(issuer.keyId)] : []),
    ...extensions,
  ]
  const der = signed(issuer, (algorithm) =>
    sequence(
      hex('a003020102'),
      element(0x02, own.serialNumber),
      algorithm,
      nameOf(issuer.name),
      sequence(FROM, until === undefined ? UNTIL : text(0x17, until)),
      nameOf(name, units),
      key.publicKey.export({ type: 'spki', format: 'der' }),
      element(0xa3, sequence(...all)),
    ),
  )
  return { ...own, certificate: encodePem('CERTIFICATE', der) }
}

/** Returns a root, or an intermediate CA below `parent`. */
export const authority = (options: Options = {}, parent?: HandMade): HandMade => certify(true, options, parent)

export const member = (issuer: HandMade, options: Options = {}): HandMade =>
  certify(false, { name: 'a user', units: ['client'], ...options }, issuer)

/** Returns a certificate that names an issuer, by its subject and its key identifier, but that another key has signed. */
export const forged = (issuer: HandMade): HandMade => member({ ...issuer, key: ecKey() })

/** Returns a revocation list in PEM. One of version 1 is in an unusual form. */
export function revocationList(issuer: HandMade, serialNumbers: readonly Uint8Array[], version = 2): string {
  const der = signed(issuer, (algorithm) =>
    sequence(
      ...(version === 2 ? [hex('020101')] : []),
      algorithm,
      nameOf(issuer.name),
      FROM,
      UNTIL,
      sequence(...serialNumbers.map((serialNumber) => sequence(element(0x02, serialNumber), FROM))),
      element(0xa0, sequence(authorityKeyId(issuer.keyId))),
    ),
  )
  return encodePem('X509 CRL', der)
}

export const pems = (all: readonly HandMade[]): string[] => all.map(({ certificate }) => certificate)

/** Returns a certificate whose key spells out its curve. This curve is harmless, but crafted ones keep OpenSSL busy. */
export const withCurveParameters = (): string =>
  authority({ key: generateKeyPairSync('ec', { namedCurve: 'prime256v1', paramEncoding: 'explicit' }) }).certificate
