import { SerializedIdentity } from './messages/identities.ts'
import { Reader } from './protobuf/reader.ts'
import { MAX_IDENTITY_BYTES } from './protocol-limits.ts'

const VARINT = 0
const BYTES = 2

/** The fields of a message in the order of their numbers: a wire type, or the layout of an embedded message. */
type Layout = readonly (typeof VARINT | typeof BYTES | Layout)[]

const TIMESTAMP: Layout = [VARINT, VARINT]
const CHANNEL_HEADER: Layout = [VARINT, VARINT, TIMESTAMP, BYTES, BYTES, VARINT, BYTES, BYTES]
const SIGNATURE_HEADER: Layout = [BYTES, BYTES]
const SERIALIZED_IDENTITY: Layout = [BYTES, BYTES]
const PROPOSAL: Layout = [[CHANNEL_HEADER, SIGNATURE_HEADER], BYTES, BYTES]

const PLAIN_CERTIFICATE = /^-----BEGIN CERTIFICATE-----\r?\n([A-Za-z0-9+/= \t\r\n]+)\n-----END CERTIFICATE-----[ \t]*(?:\r?\n|$)/

/**
 * Whether a proposal's headers can be read in only one way: fields have their wire type, occur once, and are in the order of their numbers, as
 * every protobuf library writes them.
 *
 * Fabric's shims decode the proposal again, and google-protobuf keeps the last of two embedded messages, where Go and Heddle merge them. Also,
 * endorsers sign the hash of both headers and the payload without their lengths. A client could therefore put a second channel ID at the start
 * of the signature header, and move it to the end of the channel header afterwards. That transaction would be valid on the other channel.
 *
 * @throws DecodeError
 */
export function isUnambiguousProposal(proposalBytes: Uint8Array): boolean {
  return hasLayout(new Reader(proposalBytes), PROPOSAL)
}

/**
 * Whether every library reads the same certificate from a creator. Heddle and Go skip a malformed PEM block, where the shims for
 * Node.js and Java would give it to the contract as the client's identity. An identity that is not PEM is up to its plugin.
 *
 * @throws DecodeError
 */
export function isUnambiguousCreator(creator: Uint8Array): boolean {
  if (!hasLayout(new Reader(creator), SERIALIZED_IDENTITY)) return false
  const { buffer, byteOffset, length } = SerializedIdentity.decode(creator).idBytes
  return isUnambiguousPem(Buffer.from(buffer, byteOffset, length).toString('latin1'))
}

/**
 * Returns the first certificate of a PEM text in a form that peers accept from a client, or undefined if there is none. A text that they
 * accept stays as it is, because a contract may have stored the bytes of its caller's identity.
 */
export function creatorCertificate(text: string): string | undefined {
  if (!text.includes('-----')) return undefined
  // A character takes up to three bytes, and the MSP ID counts too.
  if (text.length <= MAX_IDENTITY_BYTES / 4 && isUnambiguousPem(text)) return text
  const body = /-----BEGIN (?:X509 )?CERTIFICATE-----([A-Za-z0-9+/=\s]+)-----END /.exec(text)?.[1]
  const lines = body?.replace(/\s/g, '').match(/.{1,64}/g)
  return lines ? `-----BEGIN CERTIFICATE-----\n${lines.join('\n')}\n-----END CERTIFICATE-----\n` : undefined
}

function isUnambiguousPem(text: string): boolean {
  const start = text.indexOf('-----')
  if (start < 0) return true
  // Java reads DER instead of PEM if the first byte is that of a sequence.
  if (start > 0 && (text[start - 1] !== '\n' || text[0] === '0')) return false
  const body = PLAIN_CERTIFICATE.exec(text.slice(start))?.[1]
  if (body === undefined || /^\s|\n\s/.test(body)) return false
  const base64 = body.replace(/\s/g, '')
  return base64.length % 4 === 0 && !/=[^=]|===/.test(base64)
}

function hasLayout(reader: Reader, layout: Layout): boolean {
  let previous = 0
  while (reader.pos < reader.end) {
    const tag = reader.tag()
    const number = Math.floor(tag / 8)
    if (number <= previous) return false
    previous = number
    const field = layout[number - 1]
    if (field !== undefined && tag % 8 !== (field === VARINT ? VARINT : BYTES)) return false
    if (typeof field === 'object') {
      const outer = reader.enter()
      if (!hasLayout(reader, field)) return false
      reader.leave(outer)
    } else reader.skip(tag)
  }
  return true
}
