import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { inSlices } from '@heddle/api/internal/concurrency/work-slices'
import { Writer } from '@heddle/api/internal/model/protobuf/writer'
import { sha256OfList } from '@heddle/api/internal/model/sha256'
import type { Steps } from '@heddle/api/internal/model/steps'
import type { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex, Metadata, varint } from '@heddle/api/model'
import type { Height, StateWrite } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import { CONFIG_NAMESPACE } from '../validate/config-state.ts'
import type { UpdateBatch } from '../validate/update-batch.ts'

const NONE = new Uint8Array(0)
/** A larger value is hashed where it is. Metadata writes of a few bytes can add 512 MiB of stored values to a block's updates. */
const MAX_COPIED_BYTES = 1024

/** A value that is left out of the writer, and the number of written bytes that follow it. */
type Gap = readonly [value: Uint8Array, following: number]

/**
 * Computes the commit hash of a block. Two peers have the same hash if they computed the same flags and updates for
 * this block and all before it.
 *
 * It is the SHA-256 of the number of flags (a varint), the flags, the updates and the previous commit hash. The genesis
 * block has none.
 *
 * Fabric: core/ledger/kvledger/kv_ledger.go, addBlockCommitHash.
 *
 * @param previous empty for block 1
 */
export function commitHash(flags: Uint8Array, updates: UpdateBatch, previous: Uint8Array): Awaitable<Uint8Array> {
  return andThen(inSlices(updateBytes(updates)), (parts) => sha256OfList([varint(flags.length), flags, ...parts, previous]))
}

/** Encodes a commit hash for a block's COMMIT_HASH metadata. */
export function commitHashMetadata(hash: Uint8Array): Uint8Array {
  return Metadata.encode({ value: hash })
}

/** Decodes the commit hash in COMMIT_HASH metadata; empty if there is none. */
export function commitHashOf(metadata: Uint8Array): Uint8Array {
  return metadata.length === 0 ? NONE : Metadata.decode(metadata).value
}

/** Returns the commit hash that a peer has stored with a block; empty if there is none. */
export function commitHashIn(block: Block): Uint8Array {
  return commitHashOf(block.metadataAt(BlockMetadataIndex.COMMIT_HASH))
}

/**
 * Encodes the updates of a block deterministically, in byte order of namespace, collection and key, as a list of {
 * namespace 1, collection 2, key 3, is_delete 4, value 5, version 6 }. Each namespace and collection appears only in
 * its first entry. Key metadata and the channel configuration are excluded. The result is the concatenation of the returned parts.
 *
 * Fabric: core/ledger/kvledger/txmgmt/txmgr/update_batch_bytes.go.
 */
export function* updateBytes(updates: UpdateBatch): Steps<Uint8Array[]> {
  const gaps: Gap[] = []
  const writer = new Writer()
  const namespaces = updates.namespaces().filter((namespace) => namespace !== CONFIG_NAMESPACE)
  // The writer writes backwards.
  for (let i = namespaces.length - 1; i >= 0; i--) {
    const namespace = namespaces[i]!
    const [chaincode, collection] = splitNamespace(namespace)
    const isFirst = i === 0 || splitNamespace(namespaces[i - 1]!)[0] !== chaincode
    const keys = yield* updates.sortedKeys(namespace)
    for (let k = keys.length - 1; k >= 0; k--) {
      const first = k === 0
      const name = first && isFirst ? chaincode : ''
      writeEntry(writer, gaps, updates.get(namespace, keys[k]!)!, name, first ? collection : '', collection !== undefined)
      yield 1
    }
  }
  const parts = [writer.finish()]
  for (const [value, following] of gaps.reverse()) {
    const rest = parts.pop()!
    parts.push(rest.subarray(0, -following), value, rest.subarray(-following))
  }
  return parts
}

/** Splits a state namespace into chaincode and collection. */
function splitNamespace(namespace: string): [chaincode: string, collection: string | undefined] {
  const end = namespace.indexOf('\u0000')
  return end < 0 ? [namespace, undefined] : [namespace.slice(0, end), namespace.slice(end + 1)]
}

function writeEntry(
  writer: Writer,
  gaps: Gap[],
  write: StateWrite,
  namespace: string,
  collection: string | undefined,
  isHashed: boolean,
): void {
  let before = writer.written
  writeVersion(writer, write.version, 0x32)
  if (write.value === undefined) {
    writer.varint32(1)
    writer.varint32(0x20)
  } else if (write.value.length > MAX_COPIED_BYTES) {
    gaps.push([write.value, writer.written])
    writer.close(writer.written - write.value.length, 0x2a)
    before -= write.value.length
  } else writer.bytesField(write.value, 0x2a)
  if (write.key !== '') {
    if (isHashed) writer.byteString(Buffer.from(write.key, 'hex'))
    else writer.string(write.key)
    writer.varint32(0x1a)
  }
  writer.textField(collection ?? '', 0x12)
  writer.textField(namespace, 0x0a)
  writer.close(before, 0x0a)
}

/**
 * Writes each number as the count of its significant bytes followed by those bytes, big-endian, which preserves the
 * order of heights.
 */
export function writeVersion(writer: Writer, { blockNumber, txNumber }: Height, tag: number): void {
  const before = writer.written
  writeOrdered(writer, txNumber)
  writeOrdered(writer, blockNumber)
  writer.close(before, tag)
}

function writeOrdered(writer: Writer, value: number): void {
  let count = 0
  for (let rest = value; rest > 0; rest = Math.floor(rest / 256), count++) writer.byte(rest % 256)
  writer.varint32(count)
}
