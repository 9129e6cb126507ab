// A person's key that stays in WebCrypto, in a browser or in Node.

import type { webcrypto } from 'node:crypto'
import { concatBytes, fromHex } from '@heddle/api/internal/model/bytes'
import { encodeSignature, toLowS } from '@heddle/api/internal/model/der-signature'
import { utf8Bytes } from '@heddle/api/internal/model/utf8'
import { GatewayError } from './gateway/errors.ts'

/** What is needed of WebCrypto's `CryptoKey`. The browser's type and Node's both fit it. */
export interface WebCryptoKey {
  readonly type: string
  readonly extractable: boolean
  readonly algorithm: { readonly name: string; readonly namedCurve?: string }
  readonly usages: readonly string[]
}

const GENERATE = "crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, false, ['sign'])"
const [INTEGER, BIT_STRING, UTF8_STRING, SEQUENCE, SET, ATTRIBUTES] = [0x02, 0x03, 0x0c, 0x30, 0x31, 0xa0]
/** The object identifiers 2.5.4.3 and 1.2.840.10045.4.3.2, in DER. */
const [COMMON_NAME, ECDSA_WITH_SHA256] = ['0603550403', '06082a8648ce3d040302']
/** ub-common-name of RFC 5280. */
const MAX_NAME_CHARS = 64

/**
 * Returns a signer for the option `identity` of `connect`. Its signatures are in DER with a low S, as peers need them.
 *
 * @param key a private P-256 key that cannot be exported, from `crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, false, ['sign'])`
 * @throws GatewayError GATEWAY_BAD_ARGUMENT for any other key
 */
export function webCryptoSigner(key: WebCryptoKey): { sign(message: Uint8Array): Promise<Uint8Array> } {
  if (key?.type !== 'private' || key.algorithm?.namedCurve !== 'P-256' || !key.usages.includes('sign'))
    throw new GatewayError('GATEWAY_BAD_ARGUMENT', `expected the privateKey of ${GENERATE}`)
  if (key.extractable)
    throw new GatewayError('GATEWAY_BAD_ARGUMENT', `any script could export this key; create one with ${GENERATE}`)
  return {
    async sign(message) {
      const algorithm = { name: 'ECDSA', hash: 'SHA-256' }
      const raw = await crypto.subtle.sign(algorithm, key as webcrypto.CryptoKey, new Uint8Array(message))
      return toLowS(encodeSignature(new Uint8Array(raw)))
    },
  }
}

/**
 * Returns a certificate signing request (PKCS#10, RFC 2986) in PEM, with which a CA certifies the public key without seeing the private one.
 *
 * @param commonName the person's name at the CA. Fabric CA requires the enrollment ID; Heddle's CA uses the name that the backend gives it.
 * @throws GatewayError GATEWAY_BAD_ARGUMENT
 */
export async function certificateRequest(
  keys: { readonly publicKey: WebCryptoKey; readonly privateKey: WebCryptoKey },
  commonName: string,
): Promise<string> {
  const signer = webCryptoSigner(keys?.privateKey)
  if (typeof commonName !== 'string' || commonName === '' || commonName.length > MAX_NAME_CHARS)
    throw new GatewayError('GATEWAY_BAD_ARGUMENT', `the common name must have 1 to ${MAX_NAME_CHARS} characters`)
  const subject = der(SEQUENCE, der(SET, der(SEQUENCE, fromHex(COMMON_NAME), der(UTF8_STRING, utf8Bytes(commonName)))))
  const publicKey = new Uint8Array(await crypto.subtle.exportKey('spki', keys.publicKey as webcrypto.CryptoKey))
  const info = der(SEQUENCE, der(INTEGER, [0]), subject, publicKey, der(ATTRIBUTES))
  const request = der(SEQUENCE, info, der(SEQUENCE, fromHex(ECDSA_WITH_SHA256)), der(BIT_STRING, [0], await signer.sign(info)))
  const lines = btoa(String.fromCharCode(...request)).match(/.{1,64}/g)!
  return ['-----BEGIN CERTIFICATE REQUEST-----', ...lines, '-----END CERTIFICATE REQUEST-----', ''].join('\n')
}

/** Encodes a value of less than 64 KiB. A library for ASN.1 would double the size of the client in a page. */
function der(tag: number, ...parts: readonly ArrayLike<number>[]): Uint8Array {
  const content = concatBytes(...parts)
  const { length } = content
  return concatBytes(
    [tag],
    length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff],
    content,
  )
}
