import { hashedNamespace } from '@heddle/api/internal/model/namespace'
import type { Steps } from '@heddle/api/internal/model/steps'
import type { NsRwSet, TxRwSet } from '@heddle/api/ledger'
import { type KVMetadataEntry, KVMetadataWrite } from '@heddle/api/model'
import type { Height, Namespace } from '@heddle/api/state-db'
import { type BlockState, isSimple, keyOfHash } from './block-state.ts'
import { repeatedWrites } from './repeated-keys.ts'
import type { UpdateBatch } from './update-batch.ts'

/**
 * The operations of one transaction on one key. Fabric adds these flags in one byte, so an operation that occurs twice
 * on a key (which no simulation produces, but endorsers can sign) reads as a different one. Peers must agree, so this
 * code adds them too.
 */
const UPSERT = 1
const SET_METADATA = 2
const DELETE_METADATA = 4
const DELETE = 8

interface Operation {
  flags: number
  value: Uint8Array | undefined
  metadata: Uint8Array | undefined
}

type Operations = Map<Namespace, Map<string, Operation>>

const HASH_OF_NOTHING = Buffer.from('e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855', 'hex')

/**
 * Adds the writes of a valid transaction to the block's updates.
 *
 * - An empty value is a delete, and a delete drops the metadata.
 * - A value without metadata retains the key's metadata, and metadata without a value retains its value. Both take the
 *   block's earlier transactions into account.
 * - Metadata for a key that is absent, or was deleted earlier in the block, has no effect.
 *
 * Fabric: core/ledger/kvledger/txmgmt/validation/tx_ops.go.
 */
export function applyWrites(rwset: TxRwSet, version: Height, state: BlockState, updates: UpdateBatch): Steps {
  return rwset.namespaces.every(isSimple)
    ? applyValues(rwset.namespaces, version, state, updates)
    : applyAnyWrites(rwset, version, state, updates)
}

function* applyAnyWrites(rwset: TxRwSet, version: Height, state: BlockState, updates: UpdateBatch): Steps {
  if (yield* writesOnlyValues(rwset)) return yield* applyValues(rwset.namespaces, version, state, updates)
  for (const [namespace, keys] of yield* collect(rwset)) {
    for (const [key, operation] of keys) {
      applyOperation(namespace, key, operation, version, state, updates)
      yield 1
    }
  }
}

/** Whether a transaction writes only public values, and no key twice. Most do, and need no table of operations. */
function* writesOnlyValues({ namespaces }: TxRwSet): Steps<boolean> {
  for (const { kv, collections } of namespaces)
    if (kv.metadataWrites.length + collections.length > 0 || (kv.writes.length > 1 && (yield* repeatedWrites(kv)).size > 0))
      return false
  return true
}

function* applyValues(namespaces: readonly NsRwSet[], version: Height, state: BlockState, updates: UpdateBatch): Steps {
  for (const { namespace, kv } of namespaces) {
    for (const { key, isDelete, value } of kv.writes) {
      if (isDelete || value.length === 0) updates.set(namespace, key, undefined, undefined, version)
      else updates.set(namespace, key, value, metadataOf(namespace, key, state, updates), version)
      yield 1
    }
  }
}

function* collect(rwset: TxRwSet): Steps<Operations> {
  const operations: Operations = new Map()
  for (const { namespace, kv, collections } of rwset.namespaces) {
    for (const { key, isDelete, value } of kv.writes) {
      write(operations, namespace, key, isDelete ? undefined : value)
      yield 1
    }
    for (const { key, entries } of kv.metadataWrites) {
      writeMetadata(operations, namespace, key, entries)
      yield 2 + entries.length
    }
    for (const { name, hashed } of collections) {
      const inCollection = hashedNamespace(namespace, name)
      for (const { keyHash, isDelete, valueHash } of hashed.hashedWrites) {
        const deletes = isDelete || HASH_OF_NOTHING.equals(valueHash)
        write(operations, inCollection, keyOfHash(keyHash), deletes ? undefined : valueHash)
        yield 2
      }
      for (const { keyHash, entries } of hashed.metadataWrites) {
        writeMetadata(operations, inCollection, keyOfHash(keyHash), entries)
        yield 2 + entries.length
      }
    }
  }
  return operations
}

function write(operations: Operations, namespace: Namespace, key: string, value: Uint8Array | undefined): void {
  const operation = operationOn(operations, namespace, key)
  if (value === undefined || value.length === 0) operation.flags += DELETE
  else {
    operation.flags += UPSERT
    operation.value = value
  }
}

function writeMetadata(operations: Operations, namespace: Namespace, key: string, entries: readonly KVMetadataEntry[]): void {
  const operation = operationOn(operations, namespace, key)
  if (entries.length === 0) operation.flags += DELETE_METADATA
  else {
    operation.flags += SET_METADATA
    operation.metadata = KVMetadataWrite.encode({ entries })
  }
}

function operationOn(operations: Operations, namespace: Namespace, key: string): Operation {
  let keys = operations.get(namespace)
  if (keys === undefined) {
    keys = new Map()
    operations.set(namespace, keys)
  }
  let operation = keys.get(key)
  if (operation === undefined) {
    operation = { flags: 0, value: undefined, metadata: undefined }
    keys.set(key, operation)
  }
  return operation
}

function applyOperation(
  namespace: Namespace,
  key: string,
  { flags, value, metadata }: Operation,
  version: Height,
  state: BlockState,
  updates: UpdateBatch,
): void {
  // Go's byte type wraps around.
  const sum = flags & 0xff
  if ((sum & DELETE) !== 0) {
    updates.set(namespace, key, undefined, undefined, version)
    return
  }
  if ((sum & UPSERT) !== 0 && (sum & (SET_METADATA | DELETE_METADATA)) !== 0) {
    updates.set(namespace, key, value, metadata, version)
    return
  }
  if (sum === UPSERT || sum === 0) {
    updates.set(namespace, key, value, metadataOf(namespace, key, state, updates), version)
    return
  }
  const pending = updates.get(namespace, key)
  const before = pending === undefined ? state.retainedValue(namespace, key) : pending.value
  if (before !== undefined) updates.set(namespace, key, before, metadata, version)
}

function metadataOf(namespace: Namespace, key: string, state: BlockState, updates: UpdateBatch): Uint8Array | undefined {
  return (updates.get(namespace, key) ?? state.get(namespace, key))?.metadata
}
