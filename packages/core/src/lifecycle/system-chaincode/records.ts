import type { Input } from '@heddle/api/model'
import { LifecycleStateData, LifecycleStateMetadata, sha256 } from '@heddle/api/model'
import type { Awaitable } from '@heddle/api/utilities'
import { fieldKey, metadataKey, RECORDS } from '../state-layout.ts'

/** A state whose reads the simulation records. */
export interface ReadableState {
  get(key: string): Awaitable<Uint8Array | undefined>
}

export interface WritableState extends ReadableState {
  /** Whether a key has this value; undefined if it is absent. It records a read like `get`, but also works with only a hash. */
  hasValue(key: string, value: Uint8Array): Awaitable<boolean | undefined>
  put(key: string, value: Uint8Array): void
  delete(key: string): void
}

/** A private state of which only hashes can be read. */
export interface HashedState {
  getHash(key: string): Awaitable<Uint8Array | undefined>
}

type RecordType = keyof typeof RECORDS

/** A record to be written, with the values of its fields by name. */
export interface LifecycleRecord {
  readonly type: RecordType
  readonly fields: Readonly<Record<string, Input<LifecycleStateData>>>
}

/** Reads the type and field names of a record; undefined if the record does not exist. */
export async function readMetadata(
  state: ReadableState,
  table: string,
  name: string,
): Promise<LifecycleStateMetadata | undefined> {
  const value = await state.get(metadataKey(table, name))
  return value && LifecycleStateMetadata.decode(value)
}

/** Reads one field. An absent field decodes as empty. */
export async function readField(state: ReadableState, table: string, name: string, field: string): Promise<LifecycleStateData> {
  const value = await state.get(fieldKey(table, name, field))
  return LifecycleStateData.decode(value ?? new Uint8Array(0))
}

/**
 * Writes a record as Fabric's lifecycle serializer does (core/chaincode/lifecycle/serializer.go), with one key for each
 * field. It writes only the fields that change, and deletes those that the record no longer has.
 */
export async function writeRecord(state: WritableState, table: string, name: string, record: LifecycleRecord): Promise<void> {
  const fields: readonly string[] = RECORDS[record.type]
  const metadata = recordMetadata(record.type)
  const isOfType = await state.hasValue(metadataKey(table, name), metadata)
  const known = isOfType === false ? await readMetadata(state, table, name) : undefined
  const existing = new Map<string, boolean | undefined>()
  for (const field of known?.fields ?? (isOfType === true ? fields : [])) {
    const key = fieldKey(table, name, field)
    existing.set(key, await state.hasValue(key, LifecycleStateData.encode(record.fields[field] ?? {})))
  }
  for (const field of fields) {
    const key = fieldKey(table, name, field)
    if (existing.get(key) !== true) state.put(key, LifecycleStateData.encode(record.fields[field] ?? {}))
    existing.delete(key)
  }
  const isMetadataCurrent = isOfType === true || (known?.datatype === record.type && known.fields.length === fields.length)
  if (existing.size > 0 || !isMetadataCurrent) state.put(metadataKey(table, name), metadata)
  for (const key of existing.keys()) state.delete(key)
}

/**
 * Compares a record with the hashes of an organization's private record. It always reads every field.
 *
 * @returns the names of the fields that differ, or the type if there is no such record; empty if they are equal
 */
export async function differences(state: HashedState, table: string, name: string, record: LifecycleRecord): Promise<string[]> {
  const fields: readonly string[] = RECORDS[record.type]
  const metadata = await state.getHash(metadataKey(table, name))
  const hashes = new Map<string, Uint8Array | undefined>()
  for (const field of fields) hashes.set(field, await state.getHash(fieldKey(table, name, field)))
  if (!isHashOf(metadata, recordMetadata(record.type))) return [record.type]
  return fields.filter((field) => !isHashOf(hashes.get(field), LifecycleStateData.encode(record.fields[field] ?? {})))
}

function recordMetadata(type: RecordType): Uint8Array {
  return LifecycleStateMetadata.encode({ datatype: type, fields: [...RECORDS[type]] })
}

export function isHashOf(hash: Uint8Array | undefined, value: Uint8Array): boolean {
  return hash !== undefined && Buffer.compare(hash, sha256(value)) === 0
}
