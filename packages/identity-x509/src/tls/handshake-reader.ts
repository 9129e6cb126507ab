import { type CipherGCMTypes, createDecipheriv, createHmac } from 'node:crypto'
import { MalformedError } from '@heddle/api/utilities'

// The formats are those of TLS 1.3 (RFC 8446) and TLS 1.2 (RFC 5246).

/** A record begins with its content type, two bytes of version, and two of length. */
export const RECORD_HEADER_BYTES = 5
export const ContentType = { CHANGE_CIPHER_SPEC: 20, ALERT: 21, HANDSHAKE: 22, APPLICATION_DATA: 23 } as const

const CERTIFICATE = 11
/** RFC 8879. */
const COMPRESSED_CERTIFICATE = 25
const MESSAGE_HEADER_BYTES = 4
const NONCE_BYTES = 12
const TAG_BYTES = 16
/** The encrypted Finished of TLS 1.2 with the longest IV, MAC and minimal padding. */
const MAX_FINISHED_BYTES = 96
/** An ordinary handshake has fewer than ten records. A flood of tiny ones would be slow to reassemble. */
const MAX_RECORDS = 100

/** The cipher suites of TLS 1.3 that Node enables. */
const SUITES: Readonly<Record<string, { readonly cipher: string; readonly keyBytes: number; readonly hash: string }>> = {
  TLS_AES_128_GCM_SHA256: { cipher: 'aes-128-gcm', keyBytes: 16, hash: 'sha256' },
  TLS_AES_256_GCM_SHA384: { cipher: 'aes-256-gcm', keyBytes: 32, hash: 'sha384' },
  TLS_CHACHA20_POLY1305_SHA256: { cipher: 'chacha20-poly1305', keyBytes: 32, hash: 'sha256' },
}

/** What OpenSSL has negotiated for the remote side's encrypted handshake messages in TLS 1.3. */
export interface HandshakeKeys {
  /** The standard name of the cipher suite. */
  readonly suite: string
  /** The remote side's handshake traffic secret. */
  readonly secret: Uint8Array
}

/**
 * Finds the certificates in the records that the remote side of a TLS handshake sends. It only reads along, and OpenSSL still runs the
 * protocol. It reads the messages in any order, but cannot read those that TLS 1.2 encrypts. Renegotiation must therefore be off.
 */
export class HandshakeReader {
  /** The beginning of a message whose last record has not arrived. */
  private partial: Buffer = Buffer.alloc(0)
  private records = 0
  /** Whether unencrypted messages may follow. ChangeCipherSpec alone does not end them, because OpenSSL sometimes ignores it. */
  private plaintext: 'open' | 'ending' | 'ended' = 'open'
  /** The sequence number of the next encrypted record. */
  private sequence = 0

  /**
   * Reads one complete record, and returns the DER certificates of the messages that it completes.
   *
   * @param keys undefined until OpenSSL has derived them, and always in TLS 1.2
   * @throws if the record cannot be read. OpenSSL must not get it then, because it might find certificates in it.
   */
  read(record: Buffer, keys: HandshakeKeys | undefined): Uint8Array[] {
    if (++this.records > MAX_RECORDS) throw new MalformedError('the TLS handshake has too many records')
    const [type, content] = [record[0], record.subarray(RECORD_HEADER_BYTES)]
    // Once encryption has begun, an alert must be encrypted too, or OpenSSL might skip it and restart its sequence numbers.
    if (type === ContentType.ALERT && this.sequence === 0) return []
    if (type === ContentType.APPLICATION_DATA && keys !== undefined) return this.readEncrypted(record, keys)
    if (type === ContentType.CHANGE_CIPHER_SPEC && this.partial.length === 0) {
      if (this.plaintext === 'open') this.plaintext = 'ending'
      return []
    }
    if (type !== ContentType.HANDSHAKE || keys !== undefined || this.plaintext === 'ended')
      throw new MalformedError('the TLS handshake has an unexpected record')
    // In TLS 1.2, the encrypted Finished follows ChangeCipherSpec. It cannot be read, but it is too short to hide a slow certificate.
    this.plaintext = this.plaintext === 'ending' && content.length <= MAX_FINISHED_BYTES ? 'ended' : 'open'
    return this.plaintext === 'ended' ? [] : this.append(content, false)
  }

  private readEncrypted(record: Buffer, keys: HandshakeKeys): Uint8Array[] {
    if (this.sequence === 0 && this.partial.length > 0) throw new MalformedError('a TLS message is only partly encrypted')
    const inner = decrypt(record, keys, this.sequence++)
    // The real content type is the last byte before the padding (RFC 8446, 5.2).
    const end = inner.findLastIndex((byte) => byte !== 0)
    if (inner[end] === ContentType.HANDSHAKE) return this.append(inner.subarray(0, end), true)
    if (inner[end] === ContentType.ALERT) return []
    // OpenSSL would skip an empty record as rejected early data, and then decrypt the next ones with other sequence numbers.
    throw new MalformedError('the TLS handshake has an unexpected record')
  }

  private append(fragment: Buffer, isTls13: boolean): Uint8Array[] {
    let rest = Buffer.concat([this.partial, fragment])
    const certificates: Uint8Array[] = []
    while (rest.length >= MESSAGE_HEADER_BYTES) {
      if (rest[0] === COMPRESSED_CERTIFICATE) throw new MalformedError('the TLS handshake has compressed certificates')
      const end = MESSAGE_HEADER_BYTES + rest.readUIntBE(1, 3)
      if (rest.length < end) break
      if (rest[0] === CERTIFICATE)
        for (const certificate of certificatesOf(rest.subarray(MESSAGE_HEADER_BYTES, end), isTls13))
          certificates.push(certificate)
      rest = rest.subarray(end)
    }
    this.partial = rest
    return certificates
  }
}

/** Yields the certificates of a Certificate message. TLS 1.3 adds a context before the list, and extensions after each entry. */
function* certificatesOf(message: Buffer, isTls13: boolean): Generator<Uint8Array> {
  let rest = message
  const vector = (lengthBytes: number): Buffer => {
    const end = rest.length < lengthBytes ? Number.POSITIVE_INFINITY : lengthBytes + rest.readUIntBE(0, lengthBytes)
    if (end > rest.length) throw new MalformedError('the list of TLS certificates is truncated')
    const content = rest.subarray(lengthBytes, end)
    rest = rest.subarray(end)
    return content
  }
  if (isTls13) vector(1)
  rest = vector(3)
  while (rest.length > 0) {
    yield vector(3)
    if (isTls13) vector(2)
  }
}

/** Decrypts and authenticates a record of TLS 1.3 (RFC 8446, 5.2, 5.3 and 7.3). */
function decrypt(record: Buffer, { suite, secret }: HandshakeKeys, sequence: number): Buffer {
  const parameters = SUITES[suite]
  if (parameters === undefined) throw new MalformedError(`the TLS handshake uses the unsupported cipher suite ${suite}`)
  const { cipher, keyBytes, hash } = parameters
  // This is HKDF-Expand-Label for at most one block of output. Node's `hkdf` cannot expand without also extracting.
  const derive = (label: string, bytes: number): Buffer =>
    createHmac(hash, secret)
      .update(Buffer.from([0, bytes, label.length, ...Buffer.from(label), 0, 1]))
      .digest()
      .subarray(0, bytes)
  const nonce = derive('tls13 iv', NONCE_BYTES)
  // The limit on records keeps the sequence number within one byte.
  nonce[NONCE_BYTES - 1]! ^= sequence
  const decipher = createDecipheriv(cipher as CipherGCMTypes, derive('tls13 key', keyBytes), nonce, { authTagLength: TAG_BYTES })
  decipher.setAAD(record.subarray(0, RECORD_HEADER_BYTES)).setAuthTag(record.subarray(-TAG_BYTES))
  return Buffer.concat([decipher.update(record.subarray(RECORD_HEADER_BYTES, -TAG_BYTES)), decipher.final()])
}
