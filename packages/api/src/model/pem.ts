import { X509Certificate } from 'node:crypto'
import { CryptoError } from './crypto-error.ts'
import { MAX_PEM_CHARS } from './protocol-limits.ts'

/** One block of a PEM text. */
export interface PemBlock {
  /** The label after BEGIN, such as CERTIFICATE. */
  readonly kind: string
  readonly bytes: Uint8Array
}

const BEGIN = '-----BEGIN '
const END = '\n-----END '
const DASHES = '-----'
/** Padded base64. The unused bits of the last character may have any value. */
const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/

function bad(reason: string): CryptoError {
  return new CryptoError('CRYPTO_BAD_PEM', `not valid PEM: ${reason}`, { reason })
}

/**
 * Returns the blocks of a PEM text, in order. Text between blocks is ignored, and so is a malformed block that precedes
 * a valid one.
 *
 * The choice of certificate bytes determines the signer, so this accepts exactly what Go's encoding/pem does: a block
 * starts at the beginning of a line and stops at the end of one, and the last BEGIN line before an END line applies.
 *
 * @throws CryptoError CRYPTO_BAD_PEM if an incomplete block follows the last valid one
 */
export function pemBlocks(text: string | Uint8Array, limit = Number.POSITIVE_INFINITY): PemBlock[] {
  if (text.length > MAX_PEM_CHARS) throw bad('it is too long')
  const source = typeof text === 'string' ? text : Buffer.from(text.buffer, text.byteOffset, text.byteLength).toString('latin1')
  const blocks: PemBlock[] = []
  let at = 0
  while (blocks.length < limit) {
    const found = nextBlock(source, at)
    if (found === undefined) {
      if (source.includes(BEGIN, at)) throw bad('a block has no END, or is not base64')
      break
    }
    blocks.push(found.block)
    at = found.after
  }
  return blocks
}

function nextBlock(source: string, from: number): { readonly block: PemBlock; readonly after: number } | undefined {
  for (let at = from; ; ) {
    const end = source.indexOf(END, at)
    if (end < 0) return undefined
    const trailer = end + END.length
    const begin = source.slice(at, end).lastIndexOf(BEGIN) + at
    const block = begin >= at && (begin === at || source[begin - 1] === '\n') ? blockAt(source, begin, end) : undefined
    if (block !== undefined) return block
    at = trailer
  }
}

/** Parses the block between a BEGIN line and an END line. */
function blockAt(source: string, begin: number, end: number): { readonly block: PemBlock; readonly after: number } | undefined {
  const typeLine = lineAt(source, begin + BEGIN.length)
  if (!typeLine.text.endsWith(DASHES)) return undefined
  const kind = typeLine.text.slice(0, -DASHES.length)
  let body = typeLine.next
  for (let line = lineAt(source, body); line.text.includes(':'); line = lineAt(source, body)) {
    body = line.next
    // In an empty block BEGIN and END share a line feed, but a header needs its own. Reading further would scan the
    // entire text for each block.
    if (body > end) return undefined
  }
  const last = lineAt(source, end + END.length)
  const rest = source.slice(end + END.length)
  if (!rest.startsWith(`${kind}${DASHES}`) || last.text.length !== kind.length + DASHES.length) return undefined
  const bytes = decodeBody(source.slice(body, Math.max(end, body)))
  return bytes && { block: { kind, bytes }, after: last.next }
}

/** Returns the line at `start` without its line ending and trailing spaces or tabs. */
function lineAt(source: string, start: number): { readonly text: string; readonly next: number } {
  const feed = source.indexOf('\n', start)
  let end = feed < 0 ? source.length : feed
  if (feed > start && source[feed - 1] === '\r') end--
  while (end > start && (source[end - 1] === ' ' || source[end - 1] === '\t')) end--
  return { text: source.slice(start, end), next: feed < 0 ? source.length : feed + 1 }
}

/** Returns the first block. Throws CRYPTO_BAD_PEM if there is none or its type is not `kind`. */
export function pemBlock(text: string | Uint8Array, kind?: string): PemBlock {
  const [block] = pemBlocks(text, 1)
  if (block === undefined) throw bad('there is no BEGIN line')
  if (block.bytes.length === 0) throw bad('the block is empty')
  if (kind !== undefined && block.kind !== kind) throw bad(`expected ${kind}, found ${block.kind.slice(0, 40)}`)
  return block
}

/**
 * Returns the certificate that an MSP reads from a PEM text, or the one in plain DER. Given the same bytes, OpenSSL may choose another
 * block, or DER that precedes it, so that one entry could be two different certificates.
 *
 * @throws CryptoError CRYPTO_BAD_PEM, or OpenSSL's error if the content is not a certificate
 */
export function readCertificate(text: string | Uint8Array): X509Certificate {
  const der = pemBlocks(text, 1)[0]?.bytes ?? Buffer.from(text)
  // OpenSSL would also look for PEM inside the DER.
  return new X509Certificate(encodePem('CERTIFICATE', der))
}

function decodeBody(body: string): Uint8Array | undefined {
  const base64 = body.replace(/[\r\n\t ]+/g, '')
  if (base64.length % 4 !== 0 || !BASE64.test(base64)) return undefined
  const bytes = Buffer.from(base64, 'base64')
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

/** Returns whether a text has the start of a private key in PEM anywhere, even if that block is malformed. */
export function hasPrivateKey(text: string): boolean {
  return /-----BEGIN [A-Z0-9 ]{0,30}PRIVATE KEY/.test(text)
}

/** Encodes one PEM block with 64-character lines, as OpenSSL and Go do. */
export function encodePem(kind: string, bytes: Uint8Array): string {
  const base64 = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64')
  const lines = base64.match(/.{1,64}/g) ?? []
  return `-----BEGIN ${kind}-----\n${lines.join('\n')}\n-----END ${kind}-----\n`
}
