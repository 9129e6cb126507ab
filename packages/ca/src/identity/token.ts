import { type PresentedCertificate, presentedCertificate } from '@heddle/identity-x509'
import { Code, type Failure, unauthenticated } from '../failure.ts'
import { MAX_TOKEN_CERTIFICATE_LENGTH } from '../limits.ts'

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/

/** The parts of a request that a token signs. */
export interface SignedRequest {
  readonly method: string
  /** The path and query exactly as in the request line. */
  readonly uri: string
  readonly body: Uint8Array
}

/**
 * Verifies a token and returns its certificate. A token is `base64(certificate).base64(signature)`. The signature
 * covers the method and the base64 of URI, body and certificate, joined by dots. Fabric 1.3 clients signed only body
 * and certificate. Such a token could be replayed for another request with the same body, so it is accepted only if
 * `legacy` is set.
 *
 * @throws Failure 401
 */
export function verifyToken(token: string, request: SignedRequest, legacy: boolean): PresentedCertificate {
  const [certificate = '', signature = '', ...rest] = token.split('.')
  if (certificate.length > MAX_TOKEN_CERTIFICATE_LENGTH || rest.length > 0 || certificate === '' || signature === '')
    throw bad('it is not CERTIFICATE.SIGNATURE')
  const presented = read(certificate)
  const bytes = decode(signature)
  const body = base64(request.body)
  const signed = `${request.method}.${base64(Buffer.from(request.uri))}.${body}.${certificate}`
  if (presented.signed(Buffer.from(signed), bytes)) return presented
  if (legacy && presented.signed(Buffer.from(`${body}.${certificate}`), bytes)) return presented
  throw bad('its signature does not match the certificate and this request')
}

/** Creates the token for a request, as Fabric CA's clients do. */
export function createToken(certificate: string, request: SignedRequest, sign: (message: Uint8Array) => Uint8Array): string {
  return `${base64(Buffer.from(certificate))}.${base64(sign(tokenPayload(certificate, request)))}`
}

/** Returns the bytes that the token of a request signs. */
export function tokenPayload(certificate: string, { method, uri, body }: SignedRequest): Uint8Array {
  return Buffer.from(`${method}.${base64(Buffer.from(uri))}.${base64(body)}.${base64(Buffer.from(certificate))}`)
}

function read(certificate: string): PresentedCertificate {
  try {
    return presentedCertificate(Buffer.from(decode(certificate)).toString('latin1'))
  } catch (error) {
    throw bad((error as Error).message)
  }
}

function decode(text: string): Uint8Array {
  if (text.length % 4 !== 0 || !BASE64.test(text)) throw bad('it is not base64')
  return Buffer.from(text, 'base64')
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64')
}

function bad(why: string): Failure {
  return unauthenticated(Code.INVALID_TOKEN, `invalid token in the authorization header: ${why}`)
}
