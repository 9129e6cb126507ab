// The certificates that a member can make: with any kind of key, and issued by its CA or only naming it.
import { createPrivateKey, generateKeyPairSync, type KeyObject, randomBytes, sign, X509Certificate } from 'node:crypto'

export const KEY_KINDS = ['P-256', 'P-384', 'P-521', 'RSA-4096', 'RSA-16384', 'RSA with a long exponent'] as const

/** How a certificate differs from the one in the ordinary message. It keeps the names and extensions. */
export interface CertificatePlan {
  readonly key: 'original' | (typeof KEY_KINDS)[number]
  /** Whether a key that is not the issuer's signs it. */
  readonly isForged: boolean
}

export interface Minted {
  readonly pem: Uint8Array
  /** Absent for an RSA key, which is only a random number. */
  readonly privateKey: KeyObject | undefined
}

function der(tag: number, ...parts: readonly (Uint8Array | string)[]): Buffer {
  const body = Buffer.concat(parts.map((part) => (typeof part === 'string' ? Buffer.from(part, 'hex') : part)))
  const { length } = body
  const prefix = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255]
  return Buffer.concat([Buffer.of(tag, ...prefix), body])
}

/** Splits a DER sequence into its encoded elements. */
function elementsOf(sequence: Buffer): Buffer[] {
  const bounds = (at: number): [start: number, end: number] => {
    const first = sequence[at + 1]!
    const digits = first < 128 ? 0 : first & 127
    return [at + 2 + digits, at + 2 + digits + (digits === 0 ? first : sequence.readUIntBE(at + 2, digits))]
  }
  const elements: Buffer[] = []
  for (let at = bounds(0)[0]; at < sequence.length; at = bounds(at)[1]) elements.push(sequence.subarray(at, bounds(at)[1]))
  return elements
}

function keyOf(kind: Exclude<CertificatePlan['key'], 'original'>): { spki: Buffer; privateKey: KeyObject | undefined } {
  if (kind.startsWith('P-')) {
    const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: kind })
    return { spki: publicKey.export({ type: 'spki', format: 'der' }), privateKey }
  }
  const odd = (first: string, bytes: number): Buffer => der(2, first, randomBytes(bytes - 2), '01')
  const numbers =
    kind === 'RSA with a long exponent'
      ? [odd('00ff', 384), odd('7f', 384)]
      : [odd('00ff', Number(kind.slice(4)) / 8), der(2, '010001')]
  return {
    spki: der(0x30, der(0x30, der(6, '2a864886f70d010101'), '0500'), der(3, '00', der(0x30, ...numbers))),
    privateKey: undefined,
  }
}

/** Makes certificates on the pattern of existing ones. */
export class Mint {
  private readonly authority: KeyObject
  private readonly impostor = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey

  /** @param authority the private key of the member's CA, in PEM */
  constructor(authority: string) {
    this.authority = createPrivateKey(authority)
  }

  mint(pattern: Uint8Array, { key, isForged }: CertificatePlan): Minted {
    const [tbs, algorithm] = elementsOf(new X509Certificate(pattern).raw)
    const [version, , , issuer, validity, subject, , ...extensions] = elementsOf(tbs!)
    const { spki, privateKey } = keyOf(key === 'original' ? 'P-256' : key)
    const signed = der(
      0x30,
      version!,
      der(2, '01', randomBytes(12)),
      algorithm!,
      issuer!,
      validity!,
      subject!,
      spki,
      ...extensions,
    )
    // A root signs itself.
    const signer = isForged ? this.impostor : issuer!.equals(subject!) ? (privateKey ?? this.impostor) : this.authority
    const base64 = der(0x30, signed, algorithm!, der(3, '00', sign('sha256', signed, signer))).toString('base64')
    const pem = `-----BEGIN CERTIFICATE-----\n${base64.match(/.{1,64}/g)!.join('\n')}\n-----END CERTIFICATE-----\n`
    return { pem: Buffer.from(pem), privateKey }
  }
}

/** Signs as Fabric requires, with the lower of the two values of s. Without a private key, it returns bytes of the right length. */
export function signAs(privateKey: KeyObject | undefined, message: Uint8Array): Uint8Array {
  if (privateKey === undefined) return Buffer.concat([Buffer.of(1), randomBytes(511)])
  const bytes = Math.ceil(Number(privateKey.asymmetricKeyDetails!.namedCurve!.match(/\d{3}/)![0]) / 8)
  for (;;) {
    const signature = sign('sha256', message, privateKey)
    const s = elementsOf(signature)[1]!.subarray(2)
    // The order of P-521 has a single bit in its first byte.
    if (bytes === 66 ? s.length < bytes || s[0] === 0 : s.length < bytes || (s.length === bytes && s[0]! < 0x7f)) return signature
  }
}
