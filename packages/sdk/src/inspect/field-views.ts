// The views of single fields of a ledger.

import { isUtf8 } from 'node:buffer'
import { StringDecoder } from 'node:string_decoder'
import { readCertificate } from '@heddle/api/internal/model/pem'
import type { Version } from '@heddle/api/model'
import { decoded, SerializedIdentity, sha256Hex } from '@heddle/api/model'
import type { Height } from '@heddle/api/state-db'
import { BoundedMap } from '@heddle/api/utilities'
import { DETAIL_VALUE_BYTES, MAX_TEXT_LENGTH } from './limits.ts'
import type { IdentityView, ValueView } from './views.ts'

const MAX_CACHED_IDENTITIES = 1_000
const identities = new BoundedMap<string, IdentityView>(MAX_CACHED_IDENTITIES)

/** Returns at most `limit` bytes of a value in readable form. Default: 32 KiB. */
export function valueView(bytes: Uint8Array, limit = DETAIL_VALUE_BYTES): ValueView {
  const size = bytes.length
  const start = Buffer.from(bytes.buffer, bytes.byteOffset, Math.min(size, limit))
  const truncated = size > limit ? ({ truncated: true } as const) : {}
  // The decoder holds back a character that the limit has cut in two.
  const text = isUtf8(bytes) ? new StringDecoder().write(start) : undefined
  const isText = text !== undefined && !/[^\P{Cc}\t\n\r]/u.test(text)
  return { size, ...(isText ? { text } : { base64: start.toString('base64') }), ...truncated }
}

/** Returns the MSP ID and common name of a serialized identity. It does not validate the identity. */
export function identityView(serialized: Uint8Array): IdentityView {
  const id = sha256Hex(serialized)
  let view = identities.get(id)
  if (view === undefined) {
    const identity = decoded(() => SerializedIdentity.decode(serialized))
    view = { mspId: clipped(identity?.mspid ?? ''), name: clipped(identity === undefined ? '' : commonName(identity.idBytes)) }
    identities.set(id, view)
  }
  return view
}

function commonName(certificate: Uint8Array): string {
  try {
    return /^CN=(.*)$/m.exec(readCertificate(certificate).subject)?.[1] ?? ''
  } catch {
    // Another identity plugin may use another format, and an invalid transaction may have any bytes here.
    return ''
  }
}

export function clipped(text: string): string {
  return text.length > MAX_TEXT_LENGTH ? `${text.slice(0, MAX_TEXT_LENGTH)}…` : text
}

export function hex(bytes: Uint8Array): string {
  return clipped(Buffer.from(bytes).toString('hex'))
}

export function heightOf(version: Version | undefined): Height | undefined {
  return version && { blockNumber: Number(version.blockNum), txNumber: Number(version.txNum) }
}

/** Returns a time in ISO 8601, or undefined if it is absent or beyond the range of Date. */
export function timeView(time: { readonly seconds: number | bigint; readonly nanos: number } | undefined): string | undefined {
  return (time && new Date(Number(time.seconds) * 1000 + time.nanos / 1e6).toJSON()) ?? undefined
}
