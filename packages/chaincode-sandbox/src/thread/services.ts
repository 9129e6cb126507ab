// The functions without side effects that the host computes for chaincode. Their arguments are untrusted.

import { isUtf8 } from 'node:buffer'
import { createHash, createHmac, X509Certificate } from 'node:crypto'
import { Certificate, type DistinguishedName } from '@fidm/x509'
import { SerializedIdentity } from '@heddle/api/model'
import { GuestError } from '../engine/values.ts'
import { PRICE } from '../limits.ts'

/** A fixed list, because those of OpenSSL differ between peers. */
const DIGESTS = /^(md5|sha-?(1|224|256|384|512)|sha3-(224|256|384|512)|ripemd160)$/i
/** The extension in which Fabric CA stores attributes. */
const ATTRIBUTES_OID = '1.2.3.4.5.6.7.8.1'
const MAX_CERTIFICATE_BYTES = 16 * 1024
const MAX_CACHED_IDENTITIES = 256

export function text(value: unknown): string {
  if (typeof value !== 'string') throw new GuestError('the argument must be a string')
  return value
}

export function bytes(value: unknown): Buffer {
  if (!(value instanceof Uint8Array)) throw new GuestError('the argument must be a Buffer or a Uint8Array')
  return Buffer.from(value.buffer, value.byteOffset, value.length)
}

function encodingOf(value: unknown): BufferEncoding {
  if (typeof value !== 'string' || value === '') return 'utf8'
  if (!Buffer.isEncoding(value)) throw new GuestError(`Unknown encoding: ${value.slice(0, 100)}`)
  return value
}

function digest(algorithm: unknown, parts: unknown, key: unknown): Uint8Array {
  if (!DIGESTS.test(text(algorithm)) || !Array.isArray(parts)) throw new GuestError('Digest method not supported')
  const name = text(algorithm).replace(/^sha-/i, 'sha')
  const hash = key === undefined ? createHash(name) : createHmac(name, bytes(key))
  for (const part of parts) hash.update(bytes(part))
  return hash.digest()
}

function certificate(data: unknown): object {
  if (bytes(data).length > MAX_CERTIFICATE_BYTES) throw new GuestError('the certificate is too large')
  try {
    const { subject, issuer, subjectAltName, serialNumber, validFrom, validTo, fingerprint, fingerprint256 } =
      new X509Certificate(bytes(data))
    return { subject, issuer, subjectAltName, serialNumber, validFrom, validTo, fingerprint, fingerprint256 }
  } catch {
    // OpenSSL's own message depends on its version.
    throw new GuestError('the data is not an X.509 certificate')
  }
}

type Service = readonly [price: number, compute: (...args: readonly unknown[]) => unknown]

/** The services by name, each with its price apart from that of copying its arguments and result. */
export const SERVICES: ReadonlyMap<unknown, Service> = new Map<unknown, Service>([
  ['encode', [0, (value, encoding) => Buffer.from(text(value), encodingOf(encoding))]],
  ['decode', [0, (value, encoding) => bytes(value).toString(encodingOf(encoding))]],
  ['isUtf8', [0, (value) => isUtf8(bytes(value))]],
  ['digest', [PRICE.service, digest]],
  ['certificate', [PRICE.certificate, certificate]],
])

const identities = new Map<string, object>()

/** Returns the ID and the attributes of a client as fabric-shim's ClientIdentity does, and with the same parser. */
export function clientIdentity(creator: Uint8Array): object {
  const key = bytes(creator).toString('latin1')
  const cached = identities.get(key)
  if (cached !== undefined) return cached
  try {
    const { subject, issuer, extensions } = Certificate.fromPEM(bytes(SerializedIdentity.decode(creator).idBytes))
    const nameOf = ({ attributes }: DistinguishedName) =>
      attributes.map(({ shortName, value }) => `/${shortName}=${value.replace('/', '\\/')}`).join('')
    const extension = extensions.find(({ oid }) => oid === ATTRIBUTES_OID)
    const attrs: unknown = extension === undefined ? {} : JSON.parse(extension.value.toString()).attrs
    const identity = { id: `x509::${nameOf(subject)}::${nameOf(issuer)}`, attrs }
    if (identities.size >= MAX_CACHED_IDENTITIES) identities.clear()
    identities.set(key, identity)
    return identity
  } catch {
    throw new GuestError("the client's identity is not an X.509 certificate with valid attributes")
  }
}
