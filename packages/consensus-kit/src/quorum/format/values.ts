// What consenters vote on, and how they name it.

import { sha256Hex } from '@heddle/api/internal/model/sha256'
import { replayKey } from '@heddle/api/internal/ordering/replay-key'
import { EnvelopeView } from '@heddle/api/ledger'
import type { Batch } from '@heddle/api/ordering-service'
import type { Value } from '../protocol/ports.ts'

/** The parts of a `Value`. Together with the parent block, they determine every byte that a block signature covers. */
export interface BlockValue {
  /** The data hash of the block, in hex. */
  readonly digest: string
  /** The consenter that first proposed the batch. */
  readonly proposer: number
  readonly isConfig: boolean
}

/** A batch, with the id of each of its `partsOf`. Messages carry only the ids. */
export interface NamedBatch extends Batch {
  readonly envelopes: readonly EnvelopeView[]
  readonly ids: readonly string[]
}

const VALUE = /^([0-9a-f]{64})\/(0|[1-9]\d{0,15})(\/config)?$/
/** The size of an envelope's id in a message. */
export const ID_BYTES = 36
/** The number of `partsOf` a config transaction. */
export const CONFIG_PARTS = 3

export function toValue({ digest, proposer, isConfig }: BlockValue): Value {
  return `${digest}/${proposer}${isConfig ? '/config' : ''}` as Value
}

export function fromValue(value: Value): BlockValue {
  const [, digest, proposer, config] = VALUE.exec(value)!
  return { digest: digest!, proposer: Number(proposer), isConfig: config !== undefined }
}

export function isValue(value: unknown): value is Value {
  return typeof value === 'string' && VALUE.test(value)
}

/**
 * Returns the id of an envelope: the SHA-256 of all its bytes and then their number, in hex. A transaction ID would not do, because its
 * owner can sign any number of envelopes with it.
 */
export function idOf(envelope: Uint8Array): string {
  return sha256Hex(envelope) + envelope.length.toString(16).padStart(8, '0')
}

/** Returns the size in bytes of the envelope with an id. */
export function sizeOf(id: string): number {
  return Number.parseInt(id.slice(64), 16)
}

/**
 * Returns the units in which a valid batch travels: its envelopes, or the bytes of its config transaction before, in and after the data. The
 * data has the whole new configuration, but a consenter that has the update computes the same bytes, so only the rest must cross a link.
 * Those parts are views so that they can travel like envelopes. Only their `bytes` may be read.
 */
export function partsOf({ envelopes, isConfig }: Omit<NamedBatch, 'ids'>): readonly EnvelopeView[] {
  if (!isConfig) return envelopes
  const { bytes, data } = envelopes[0]!
  const start = data.byteOffset - bytes.byteOffset
  return [bytes.subarray(0, start), data, bytes.subarray(start + data.length)].map((part) => new EnvelopeView(part))
}

/** Returns a batch with the ids of its parts. */
export function withIds(batch: Omit<NamedBatch, 'ids'>): NamedBatch {
  return { ...batch, ids: partsOf(batch).map(({ bytes }) => idOf(bytes)) }
}

/** Returns the batch of a value from its serialized envelopes. */
export function namedBatch(value: Value, envelopes: readonly Uint8Array[]): NamedBatch {
  return withIds({ envelopes: envelopes.map((bytes) => new EnvelopeView(bytes)), isConfig: fromValue(value).isConfig })
}

const keySets = new WeakMap<NamedBatch, ReadonlySet<string>>()

/** Returns the replay keys of a batch. Each later batch of a chain is compared with them, so they are computed once. */
export function keysOf(batch: NamedBatch): ReadonlySet<string> {
  if (!keySets.has(batch)) keySets.set(batch, new Set(batch.envelopes.map(replayKey)))
  return keySets.get(batch)!
}
