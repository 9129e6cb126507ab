import { Writer } from '@heddle/api/internal/model/protobuf/writer'
import { sortUtf8 } from '@heddle/api/internal/model/utf8'
import type { PrivateWriteSet } from '@heddle/api/internal/ports/private-data'
import { compareUtf8, utf8Bytes } from '@heddle/api/ledger'
import {
  CollectionHashedReadWriteSet,
  HashedRWSet,
  type KVMetadataEntry,
  KVMetadataWrite,
  type KVRead,
  type KVWriteHash,
  RangeQueryInfo,
  sha256,
} from '@heddle/api/model'
import type { Height } from '@heddle/api/state-db'
import { encodeWriteSet } from '../private-data/write-set.ts'
import { VALIDATION_PARAMETER } from '../validate/endorsement.ts'
import type { KeyPolicyWrite } from './key-policy-check.ts'

const NONE = new Uint8Array(0)
const NO_PRIVATE_SETS: readonly PrivateWriteSet[] = Object.freeze([])

/** What a simulation accessed in one namespace. */
export interface NamespaceUse {
  readonly namespace: string
  /** The public keys whose value or metadata it writes. */
  readonly written: readonly string[]
  readonly collections: readonly {
    readonly name: string
    /** Whether it reads values, which only members can. */
    readonly isRead: boolean
    readonly written: readonly string[]
  }[]
}

interface CollectionEntries {
  readonly reads: Map<string, Height | undefined>
  /** An empty value deletes. */
  readonly writes: Map<string, { readonly value: Uint8Array; readonly isPurge: boolean }>
  readonly metadataWrites: Map<string, KVMetadataEntry[]>
  readsValues: boolean
  /** The encoded private write set, until the next write. */
  plaintext: Uint8Array | undefined
}

interface NamespaceEntries {
  reads: Map<string, Height | undefined> | undefined
  writes: Map<string, Uint8Array | undefined> | undefined
  metadataWrites: Map<string, KVMetadataEntry[]> | undefined
  /** By bounds and exhaustion flag, in the order in which they were opened. */
  ranges: Map<string, RangeQueryInfo> | undefined
  collections: Map<string, CollectionEntries> | undefined
}

/**
 * Collects the reads and writes of a simulation and encodes them as Fabric does (rwsetutil/rwset_builder.go):
 * namespaces, collections and keys in byte order, only the last write of each key, and ranges in the order in which
 * they were opened.
 */
export class ReadWriteSetBuilder {
  hasRanges = false
  private readonly namespaces = new Map<string, NamespaceEntries>()
  private hasCollections = false

  read(namespace: string, key: string, version: Height | undefined): void {
    const entries = this.entries(namespace)
    entries.reads ??= new Map()
    entries.reads.set(key, version)
  }

  /** An undefined or empty value deletes. */
  write(namespace: string, key: string, value: Uint8Array | undefined): void {
    const entries = this.entries(namespace)
    entries.writes ??= new Map()
    entries.writes.set(key, value)
  }

  /** Replaces all metadata of the key. */
  writeMetadata(namespace: string, key: string, byName: ReadonlyMap<string, Uint8Array>, collection?: string): void {
    const entries = sorted(byName).map(([name, value]) => ({ name, value }))
    if (collection !== undefined) {
      this.writable(namespace, collection).metadataWrites.set(key, entries)
      return
    }
    const known = this.entries(namespace)
    known.metadataWrites ??= new Map()
    known.metadataWrites.set(key, entries)
  }

  /** Records a range query, unless one with the same bounds and exhaustion flag is already recorded. */
  range(namespace: string, query: RangeQueryInfo): void {
    const entries = this.entries(namespace)
    this.hasRanges = true
    entries.ranges ??= new Map()
    const id = JSON.stringify([query.startKey, query.endKey, query.itrExhausted])
    if (!entries.ranges.has(id)) entries.ranges.set(id, query)
  }

  readHashed(namespace: string, collection: string, key: string, version: Height | undefined): void {
    this.collection(namespace, collection).reads.set(key, version)
  }

  /** Notes that the transaction needs the values of a collection, and not only their hashes. */
  noteValueRead(namespace: string, collection: string): void {
    this.collection(namespace, collection).readsValues = true
  }

  /** An undefined or empty value deletes. */
  writePrivate(namespace: string, collection: string, key: string, value: Uint8Array | undefined, isPurge = false): void {
    this.writable(namespace, collection).writes.set(key, { value: value ?? NONE, isPurge })
  }

  /** Returns the writes to a namespace or one of its collections so far, by key. */
  writesTo(namespace: string, collection: string | undefined): ReadonlyMap<string, unknown> | undefined {
    const entries = this.namespaces.get(namespace)
    return collection === undefined ? entries?.writes : entries?.collections?.get(collection)?.writes
  }

  /** Returns the private writes in plaintext, in byte order. */
  privateSets(): readonly PrivateWriteSet[] {
    if (!this.hasCollections) return NO_PRIVATE_SETS
    const sets: PrivateWriteSet[] = []
    for (const [namespace, { collections }] of sorted(this.namespaces)) {
      for (const [collection, entries] of collections === undefined ? [] : sorted(collections)) {
        const rwset = plaintextOf(entries)
        if (rwset.length > 0) sets.push({ namespace, collection, rwset })
      }
    }
    return sets
  }

  /** Returns the key-level policies that are set. An empty one removes a policy, and is left out. */
  keyPolicies(): readonly KeyPolicyWrite[] {
    const found: KeyPolicyWrite[] = []
    const add = (writes: NamespaceEntries['metadataWrites'], chaincode: string, collection?: string): void => {
      for (const [key, entries] of writes ?? [])
        for (const { name, value: policy } of entries)
          if (name === VALIDATION_PARAMETER && policy.length > 0) found.push({ chaincode, collection, key, policy })
    }
    for (const [namespace, { metadataWrites, collections }] of this.namespaces) {
      add(metadataWrites, namespace)
      for (const [name, collection] of collections ?? []) add(collection.metadataWrites, namespace, name)
    }
    return found
  }

  /** Returns what was accessed, with namespaces and collections in byte order. */
  uses(): readonly NamespaceUse[] {
    return sortedKeys(this.namespaces).map((namespace) => {
      const { writes, metadataWrites, collections } = this.namespaces.get(namespace)!
      const values = writes ? [...writes.keys()] : []
      return {
        namespace,
        written: metadataWrites ? [...new Set([...values, ...metadataWrites.keys()])] : values,
        collections: collections
          ? sorted(collections).map(([name, entries]) => ({ name, isRead: entries.readsValues, written: writtenKeys(entries) }))
          : [],
      }
    })
  }

  /** Encodes the public read-write set as rwset.TxReadWriteSet. */
  encode(): Uint8Array {
    const names = sortedKeys(this.namespaces)
    const collections = this.hasCollections
      ? names.map((name) => encodeCollections(this.namespaces.get(name)!.collections))
      : undefined
    // Written backwards in one pass. A test compares the bytes with those of the declared message types.
    const writer = new Writer()
    try {
      for (let i = names.length - 1; i >= 0; i--) {
        const namespace = writer.written
        const hashed = collections?.[i] ?? []
        for (let j = hashed.length - 1; j >= 0; j--) {
          const collection = writer.written
          CollectionHashedReadWriteSet.write(hashed[j]!, writer)
          writer.close(collection, 0x1a)
        }
        const rwset = writer.written
        writeNamespace(writer, this.namespaces.get(names[i]!)!)
        // An empty byte string is omitted.
        if (writer.written > rwset) writer.close(rwset, 0x12)
        writer.textField(names[i]!, 0x0a)
        writer.close(namespace, 0x12)
      }
    } catch (error) {
      writer.release()
      throw error
    }
    return writer.finish()
  }

  private entries(namespace: string): NamespaceEntries {
    let entries = this.namespaces.get(namespace)
    if (entries === undefined) {
      entries = { reads: undefined, writes: undefined, metadataWrites: undefined, ranges: undefined, collections: undefined }
      this.namespaces.set(namespace, entries)
    }
    return entries
  }

  private writable(namespace: string, collection: string): CollectionEntries {
    const entries = this.collection(namespace, collection)
    entries.plaintext = undefined
    return entries
  }

  private collection(namespace: string, collection: string): CollectionEntries {
    const entries = this.entries(namespace)
    this.hasCollections = true
    entries.collections ??= new Map()
    let found = entries.collections.get(collection)
    if (found === undefined) {
      found = { reads: new Map(), writes: new Map(), metadataWrites: new Map(), readsValues: false, plaintext: undefined }
      entries.collections.set(collection, found)
    }
    return found
  }
}

/** Converts a read to its form in the read set. */
export function kvRead(key: string, version: Height | undefined): KVRead {
  return { key, version: version && { blockNum: version.blockNumber, txNum: version.txNumber } }
}

/** Writes the fields of a kvrwset.KVRWSet in reverse order. */
function writeNamespace(writer: Writer, { reads, ranges, writes, metadataWrites }: NamespaceEntries): void {
  if (metadataWrites !== undefined) {
    const keys = sortedKeys(metadataWrites)
    for (let i = keys.length - 1; i >= 0; i--) {
      const end = writer.written
      KVMetadataWrite.write({ key: keys[i]!, entries: metadataWrites.get(keys[i]!)! }, writer)
      writer.close(end, 0x22)
    }
  }
  if (writes !== undefined) {
    const keys = sortedKeys(writes)
    for (let i = keys.length - 1; i >= 0; i--) writeWrite(writer, keys[i]!, writes.get(keys[i]!))
  }
  if (ranges !== undefined) {
    for (const range of [...ranges.values()].reverse()) {
      const end = writer.written
      RangeQueryInfo.write(range, writer)
      writer.close(end, 0x12)
    }
  }
  if (reads !== undefined) {
    const keys = sortedKeys(reads)
    for (let i = keys.length - 1; i >= 0; i--) writeRead(writer, keys[i]!, reads.get(keys[i]!))
  }
}

function writeWrite(writer: Writer, key: string, value: Uint8Array | undefined): void {
  const end = writer.written
  if (value === undefined || value.length === 0) {
    writer.varint32(1)
    writer.varint32(0x10)
  } else {
    writer.byteString(value)
    writer.varint32(0x1a)
  }
  writer.textField(key, 0x0a)
  writer.close(end, 0x1a)
}

function writeRead(writer: Writer, key: string, version: Height | undefined): void {
  const end = writer.written
  if (version !== undefined) {
    const inner = writer.written
    writeNumber(writer, version.txNumber, 0x10)
    writeNumber(writer, version.blockNumber, 0x08)
    writer.close(inner, 0x12)
  }
  writer.textField(key, 0x0a)
  writer.close(end, 0x0a)
}

function writeNumber(writer: Writer, value: number, tag: number): void {
  if (value === 0) return
  writer.varint64(value)
  writer.varint32(tag)
}

function writtenKeys({ writes, metadataWrites }: CollectionEntries): string[] {
  return [...new Set([...writes.keys(), ...metadataWrites.keys()])]
}

function plaintextOf(entries: CollectionEntries): Uint8Array {
  const { writes, metadataWrites } = entries
  entries.plaintext ??= encodeWriteSet(
    writtenKeys(entries).map((key) => ({ key, value: writes.get(key)?.value, writesMetadata: metadataWrites.has(key) })),
  )
  return entries.plaintext
}

function encodeCollections(collections: ReadonlyMap<string, CollectionEntries> | undefined): CollectionHashedReadWriteSet[] {
  if (collections === undefined) return []
  return sorted(collections).map(([collectionName, collection]) => {
    const { reads, writes } = collection
    const hashedReads = sorted(reads).map(([key, version]) => {
      return { keyHash: sha256(utf8Bytes(key)), version: kvRead(key, version).version }
    })
    const hashedWrites = sorted(writes).map(([key, { value, isPurge }]): KVWriteHash => {
      const isDelete = value.length === 0
      return { keyHash: sha256(utf8Bytes(key)), isDelete, valueHash: isDelete ? NONE : sha256(value), isPurge }
    })
    const metadataWrites = sorted(collection.metadataWrites).map(([key, entries]) => ({
      keyHash: sha256(utf8Bytes(key)),
      entries,
    }))
    const plaintext = plaintextOf(collection)
    return {
      collectionName,
      hashedRwset: HashedRWSet.encode({ hashedReads, hashedWrites, metadataWrites }),
      // The collection's members verify what they receive with this hash.
      pvtRwsetHash: plaintext.length === 0 ? NONE : sha256(plaintext),
    }
  })
}

function sorted<V>(map: ReadonlyMap<string, V>): [string, V][] {
  const list = [...map]
  if (list.length < 2) return list
  if (list.length > 2) return list.sort((a, b) => compareUtf8(a[0], b[0]))
  // Two entries (a definition and a chaincode) are the common case and need no sort.
  return compareUtf8(list[0]![0], list[1]![0]) > 0 ? [list[1]!, list[0]!] : list
}

function sortedKeys(map: ReadonlyMap<string, unknown>): string[] {
  return sortUtf8([...map.keys()])
}
