// The files of a ledger snapshot. Fabric: core/ledger/kvledger/snapshot.go and privacyenabledstate/snapshot.go.
//
// A binary file starts with FORMAT_BYTE. Counts are varints, and every record is preceded by its length as a varint. Each kind of
// record has a file NAME.data and a file NAME.metadata with the counts; a kind without records has neither.
import { hashedNamespace } from '@heddle/api/internal/model/namespace'
import { readUtf8 } from '@heddle/api/internal/model/protobuf/reader'
import { Writer } from '@heddle/api/internal/model/protobuf/writer'
import { isLocalNamespace } from '@heddle/api/ledger'
import { bytes, DecodeError, defaultDecodeLimits, message } from '@heddle/api/model'
import type { Height, Namespace, StateWrite } from '@heddle/api/state-db'
import type { CollectionRecord } from '@heddle/core/internal/commit/collection-history'
import { writeVersion } from '@heddle/core/internal/commit/commit-hash'

export const FORMAT_BYTE = 1
export const SIGNABLE_METADATA = '_snapshot_signable_metadata.json'
export const ADDITIONAL_METADATA = '_snapshot_additional_metadata.json'
/**
 * Heddle's addition, for a config that lacks some of the current lists of nodes. The snapshot hash does not cover it, so that all peers
 * compute the same hash as Fabric's.
 */
export const NODE_LISTS = '_heddle_node_lists.data'

export const TRANSACTION_IDS = 'txids'
export const PUBLIC_STATE = 'public_state'
export const PRIVATE_HASHES = 'private_state_hashes'
export const COLLECTION_HISTORY = 'confighistory'
export type RecordKind = typeof TRANSACTION_IDS | typeof PUBLIC_STATE | typeof PRIVATE_HASHES | typeof COLLECTION_HISTORY
/** In the order of their file names. */
export const RECORD_KINDS: readonly RecordKind[] = [COLLECTION_HISTORY, PRIVATE_HASHES, PUBLIC_STATE, TRANSACTION_IDS]

/** Files are read and written in pieces of this size. */
export const CHUNK_BYTES = 1 << 20
/** A record holds one value, which came in a block. */
export const MAX_RECORD_BYTES = defaultDecodeLimits.maxBytes

const HASHED_INFIX = '$$h'
const COLLECTION_KEY = /^slscc\0(.+)~collection$/s

/** An entry of the world state. */
export type StateEntry = StateWrite & { readonly value: Uint8Array }

const SnapshotRecord = message('privacyenabledstate.SnapshotRecord', {
  key: bytes(1),
  value: bytes(2),
  metadata: bytes(3),
  version: bytes(4),
})

/** Returns the name of a hashed namespace in a snapshot. */
export function encodeHashedNamespace(namespace: Namespace): string {
  return namespace.replace('\u0000', () => HASHED_INFIX)
}

/** @throws DecodeError for a name that would reach another part of the state */
export function decodeNamespace(name: string, isHashed: boolean): Namespace {
  const at = name.indexOf(HASHED_INFIX)
  if (name.includes('\u0000') || (isHashed ? at <= 0 : isLocalNamespace(name)))
    throw malformed(`namespace ${JSON.stringify(name)}`)
  return isHashed ? hashedNamespace(name.slice(0, at), name.slice(at + HASHED_INFIX.length)) : name
}

export function encodeEntry({ key, value, metadata, version }: StateEntry, isHashed: boolean): Uint8Array {
  // The writer writes backwards.
  const writer = new Writer()
  writeVersion(writer, version, 0x22)
  if (metadata !== undefined) writer.bytesField(metadata, 0x1a)
  writer.bytesField(value, 0x12)
  if (isHashed) writer.bytesField(Buffer.from(key, 'hex'), 0x0a)
  else writer.textField(key, 0x0a)
  return writer.finish()
}

/** @throws DecodeError */
export function decodeEntry(record: Uint8Array, namespace: Namespace, isHashed: boolean): StateEntry {
  const { key, value, metadata, version } = SnapshotRecord.decode(record)
  return {
    namespace,
    key: isHashed ? Buffer.from(key).toString('hex') : textOf(key),
    value,
    metadata: metadata.length === 0 ? undefined : metadata,
    version: decodeVersion(version),
  }
}

/** @param key a key of the collection history in the state */
export function encodeCollectionKey(key: string): Uint8Array {
  return Buffer.concat([Buffer.from(`slscc\0${key.slice(0, -16)}`), Buffer.from(key.slice(-16), 'hex')])
}

/** @throws DecodeError */
export function decodeCollectionRecord(key: Uint8Array, collections: Uint8Array): CollectionRecord {
  const chaincode = COLLECTION_KEY.exec(textOf(key.subarray(0, -8)))?.[1]
  if (chaincode === undefined) throw malformed('key of a collection config')
  return { chaincode, block: Number(BigInt.asUintN(64, ~Buffer.from(key.subarray(-8)).readBigUInt64BE())), collections }
}

/** @throws DecodeError */
export function textOf(utf8: Uint8Array): string {
  return readUtf8(utf8, 0, utf8.length)
}

export function malformed(what: string): DecodeError {
  return new DecodeError('DECODE_BAD_VALUE', `invalid ${what}`)
}

/** Each number is the count of its bytes followed by those bytes, big-endian. */
function decodeVersion(encoded: Uint8Array): Height {
  let at = 0
  const next = (): number => {
    let value = 0
    for (let left = encoded[at++] ?? 0; left > 0; left--) value = value * 256 + encoded[at++]!
    return value
  }
  const version = { blockNumber: next(), txNumber: next() }
  if (at !== encoded.length || !Number.isSafeInteger(version.blockNumber + version.txNumber)) throw malformed('version')
  return version
}
