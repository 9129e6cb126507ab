// The documents of a state database. docs/reference/formats.md describes them for the reader of a database.

import { isUtf8 } from 'node:buffer'
import { plainBytes } from '@heddle/api/model'
import type { Height, StateWrite } from '@heddle/api/state-db'
import { asBuffer, ByteReader, ByteWriter } from '@heddle/api/utilities'
import { documentOf, type Json, type StateEntry, splitStatePath, statePath, valueChecksum } from '@heddle/storage'

/** Precedes the `statePath` in the ID of a value, because CouchDB reserves IDs that start with an underscore. */
export const VALUE_PREFIX = '/'
/** The first character after `VALUE_PREFIX`. */
export const VALUES_END = '0'
/** In format 1, this precedes the path in the ID of an empty document that marks a large JSON value. */
export const OVERSIZED_PREFIX = '?'
export const OVERSIZED_END = '@'
export const LEDGER_ID = 'ledger'
/** Has the same `origin` as the ledger document, but only in the database that the peer has written itself. */
export const ORIGIN_ID = '_local/origin'

/** Larger values and metadata are attachments, which CouchDB neither parses nor counts toward `max_document_size`. */
const MAX_INLINE_BYTES = 64 << 10
/** Well below the default `max_document_size` of 8 MB. */
const MAX_JSON_BYTES = 1 << 20
/** CouchDB computes the size of a number with an exponent as if all its digits were written. */
const MAX_NUMBER_BYTES = 310
/** The least positive double with full precision. */
const MIN_NORMAL = 2 ** -1022

/** `bytes` is a value or a batch. An attachment has `data` only if that was requested. */
type Attachments = { [name in 'bytes' | 'metadata']?: { readonly content_type?: string; readonly data?: string } }

/** The record of a database's owner and save point. During a commit, its attachment is the batch, which may be partly applied. */
export interface LedgerDocument {
  readonly _rev?: string
  readonly _conflicts?: readonly string[]
  readonly format: number
  readonly owner: string
  /** Of the two databases that a channel has during a rebuild, the one with the higher generation is the newer. */
  readonly generation: number
  readonly isStaging: boolean
  /** A random ID of the database. Format 1 has none. */
  readonly origin?: string
  readonly savePoint?: Height | undefined
  /** During a commit, the save point before it. */
  readonly previous?: Height | undefined
  /** The indexes that are built, by ID, with their definitions as JSON text. */
  readonly indexes?: Readonly<Record<string, { readonly namespace: string; readonly definition: string }>>
  /** Lists this document in each of those indexes. */
  readonly entries?: Readonly<Record<string, number>>
  readonly _attachments?: Attachments | undefined
}

/** A stored value. Its exact bytes are in `text`, `base64` or an attachment, and its metadata in `metadata` or an attachment. */
export interface ValueDocument {
  readonly _id: string
  readonly _rev: string
  readonly version?: Height
  readonly checksum?: number
  readonly metadata?: string
  readonly text?: string
  readonly base64?: string
  /** The value's entry in each index, in hex. */
  readonly entries?: Readonly<Record<string, string>>
  readonly _attachments?: Attachments
}

/** Returns the `namespace` field of a namespace's documents. It has no control characters, which CouchDB's collation ignores. */
function namespaceField(namespace: string): string {
  return statePath(namespace, '').slice(0, -1)
}

/** Returns the fields of a value's document as JSON text without braces. With up to 200 indexes, they stay below 2 MB without the attachments. */
export function encodeDocument(
  { namespace, key, value, metadata, version }: StateEntry,
  entries: Record<string, string>,
): string {
  const attachments: Attachments = {}
  const inlineOrAttach = (name: keyof Attachments, bytes: Uint8Array): string | undefined => {
    const data = asBuffer(bytes).toString('base64')
    if (bytes.length <= MAX_INLINE_BYTES) return data
    attachments[name] = { content_type: 'application/octet-stream', data }
    return undefined
  }
  const isText = value.length <= MAX_INLINE_BYTES && isUtf8(value)
  const fields = JSON.stringify({
    namespace: namespaceField(namespace),
    version: { blockNumber: version.blockNumber, txNumber: version.txNumber },
    checksum: valueChecksum(namespace, key, value, metadata, version),
    metadata: metadata && inlineOrAttach('metadata', metadata),
    ...(isText ? { text: asBuffer(value).toString() } : { base64: inlineOrAttach('bytes', value) }),
    ...(Object.keys(attachments).length > 0 && { _attachments: attachments }),
    ...(Object.keys(entries).length > 0 && { entries }),
  }).slice(1, -1)
  const document = documentOf(key, value)
  if (document === undefined) return fields
  const json = couchJson(document)
  const isOversized = Buffer.byteLength(json) + (json.match(/\de\+/g)?.length ?? 0) * MAX_NUMBER_BYTES > MAX_JSON_BYTES
  return isOversized ? fields : `"value":${json},${fields}`
}

/** Returns the result of `encodeDocument` without the entries, which depend on the indexes at the time. */
export function withoutEntries(fields: string): string {
  return fields.replace(/,"entries":\{[\w":,]*\}$/, '')
}

/** Decodes a document whose attachments are included. The caller compares the checksum, which covers missing fields. */
export function decodeDocument(document: ValueDocument): StateEntry {
  const { _id, version, text, base64, _attachments, metadata = _attachments?.metadata?.data } = document
  return {
    ...splitStatePath(_id.slice(VALUE_PREFIX.length)),
    value: plainBytes(text === undefined ? Buffer.from(base64 ?? _attachments?.bytes?.data ?? '', 'base64') : Buffer.from(text)),
    metadata: metadata === undefined ? undefined : plainBytes(Buffer.from(metadata, 'base64')),
    version: version ?? { blockNumber: 0, txNumber: 0 },
  }
}

/** Serializes JSON, with the nearest thing for what CouchDB refuses: U+FFFD for a lone surrogate, and a finite number or zero for an extreme one. */
function couchJson(value: Json): string {
  if (typeof value === 'string') return JSON.stringify(value.toWellFormed())
  if (typeof value === 'number')
    return Math.abs(value) < MIN_NORMAL ? '0' : String(Math.max(-Number.MAX_VALUE, Math.min(value, Number.MAX_VALUE)))
  if (typeof value !== 'object' || value === null) return String(value)
  if (Array.isArray(value)) return `[${value.map(couchJson)}]`
  return `{${Object.entries(value).map(([name, each]) => `${couchJson(name)}:${couchJson(each)}`)}}`
}

/** Encodes a batch for the attachment of the ledger document. */
export function encodeBatch(writes: ReadonlyMap<string, StateWrite>): Uint8Array {
  const writer = new ByteWriter().varint(writes.size)
  for (const [path, { value, metadata, version }] of writes) {
    writer.text(path).varint(version.blockNumber).varint(version.txNumber)
    for (const bytes of [value, metadata]) {
      writer.u8(Number(bytes !== undefined))
      if (bytes !== undefined) writer.bytes(bytes)
    }
  }
  return writer.done()
}

export function decodeBatch(bytes: Uint8Array): Map<string, StateWrite> {
  const reader = new ByteReader(bytes)
  const optional = () => (reader.u8() === 0 ? undefined : reader.bytes())
  const writes = new Map<string, StateWrite>()
  for (let count = reader.count(); count > 0; count--) {
    const path = reader.text(bytes.length)
    const version = { blockNumber: reader.varint(), txNumber: reader.varint() }
    writes.set(path, { ...splitStatePath(path), version, value: optional(), metadata: optional() })
  }
  return writes
}
