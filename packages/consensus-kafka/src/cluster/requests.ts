import { writeVarint } from '@heddle/api/model'
import { ResponseError } from './failures.ts'
import { type Compression, encodeBatch } from './record-batch.ts'
import { Cursor } from './varint.ts'

export const PRODUCE = { key: 0, version: 9 } as const
export const FETCH = { key: 1, version: 13 } as const
/** The leader responds once all in-sync replicas have the batch. */
const ACKS_ALL = -1

/** The bytes of a produce request that follow its batch. */
const PRODUCE_TAIL_BYTES = 3

/**
 * Encodes a Produce request, version 9, with one batch for partition 0 of one topic. The request and the batch share a
 * buffer.
 */
export function encodeProduce(
  topic: string,
  records: readonly Uint8Array[],
  { timeout, compression }: { readonly timeout: number; readonly compression: Compression },
): Buffer {
  const name = Buffer.from(topic)
  const headroom = 32 + name.length
  const bytes = encodeBatch(records, compression, headroom, PRODUCE_TAIL_BYTES)
  const head = Buffer.allocUnsafe(headroom)
  let at = 0
  head[at++] = 0 // no transaction
  at = head.writeInt16BE(ACKS_ALL, at)
  at = head.writeInt32BE(timeout, at)
  head[at++] = 2 // one topic
  at = writeVarint(head, at, name.length + 1)
  at += name.copy(head, at)
  head[at++] = 2 // one partition
  at = head.writeInt32BE(0, at)
  at = writeVarint(head, at, bytes.length - headroom - PRODUCE_TAIL_BYTES + 1)
  const start = headroom - at
  head.copy(bytes, start, 0, at)
  bytes.fill(0, bytes.length - PRODUCE_TAIL_BYTES)
  return bytes.subarray(start)
}

export interface FetchRequest {
  /** 16 bytes. */
  readonly topicId: Buffer
  readonly leaderEpoch: number
  readonly offset: number
  readonly maxBytes: number
  /** Milliseconds. */
  readonly wait: number
}

/** Encodes a Fetch request, version 13, for partition 0 of one topic. */
export function encodeFetch({ topicId, leaderEpoch, offset, maxBytes, wait }: FetchRequest): Buffer {
  const bytes = Buffer.alloc(80)
  let at = bytes.writeInt32BE(-1, 0) // not a replica
  at = bytes.writeInt32BE(wait, at)
  at = bytes.writeInt32BE(1, at) // min bytes
  at = bytes.writeInt32BE(maxBytes, at)
  at = bytes.writeInt8(0, at) // isolation level: read uncommitted
  at = bytes.writeInt32BE(0, at) // no session
  at = bytes.writeInt32BE(-1, at)
  bytes[at++] = 2 // one topic
  at += topicId.copy(bytes, at)
  bytes[at++] = 2 // one partition
  at = bytes.writeInt32BE(0, at)
  at = bytes.writeInt32BE(leaderEpoch, at)
  at = bytes.writeBigInt64BE(BigInt(offset), at)
  at = bytes.writeInt32BE(-1, at) // last fetched epoch: replicas only
  at = bytes.writeBigInt64BE(-1n, at)
  at = bytes.writeInt32BE(maxBytes, at)
  bytes[at++] = 0 // partition tags
  bytes[at++] = 0 // topic tags
  bytes[at++] = 1 // no forgotten topics
  bytes[at++] = 1 // no rack
  bytes[at++] = 0 // tags
  return bytes.subarray(0, at)
}

export interface FetchResponse {
  /** Kafka's error code; 0 when there is none. */
  readonly error: number
  readonly records: Buffer
  /** How long the client must wait because it exceeds a quota. Kafka then returns no records, although it has some. */
  readonly throttleMs: number
}

const EMPTY = Buffer.alloc(0)

export function decodeFetch(bytes: Buffer): FetchResponse {
  const cursor = new Cursor(bytes)
  const throttleMs = cursor.int32()
  const error = cursor.int16()
  cursor.int32() // session
  if (error !== 0) return { error, records: EMPTY, throttleMs }
  let response: FetchResponse = { error: 0, records: EMPTY, throttleMs }
  for (let topics = cursor.unsigned() - 1; topics > 0; topics--) {
    cursor.take(16)
    for (let partitions = cursor.unsigned() - 1; partitions > 0; partitions--) {
      response = decodePartition(cursor, throttleMs)
    }
    cursor.skipTags()
  }
  return response
}

function decodePartition(cursor: Cursor, throttleMs: number): FetchResponse {
  cursor.int32() // index
  const error = cursor.int16()
  cursor.int64() // high watermark
  cursor.int64() // last stable offset
  cursor.int64() // log start offset
  for (let aborted = cursor.unsigned() - 1; aborted > 0; aborted--) {
    cursor.take(16)
    cursor.skipTags()
  }
  cursor.int32() // preferred replica
  const length = cursor.unsigned() - 1
  const records = length > 0 ? cursor.take(length) : EMPTY
  cursor.skipTags()
  return { error, records, throttleMs }
}

/**
 * Returns the offset of the first appended record, and how long the client must wait because it exceeds a quota.
 * @throws ResponseError
 */
export function decodeProduce(bytes: Buffer): { readonly base: number; readonly throttleMs: number } {
  const cursor = new Cursor(bytes)
  let base = -1
  for (let topics = cursor.unsigned() - 1; topics > 0; topics--) {
    cursor.take(Math.max(0, cursor.unsigned() - 1))
    for (let partitions = cursor.unsigned() - 1; partitions > 0; partitions--) {
      cursor.int32() // index
      const error = cursor.int16()
      base = cursor.int64()
      cursor.take(16) // log append time, log start offset
      let details = ''
      for (let errors = cursor.unsigned() - 1; errors > 0; errors--) {
        cursor.int32()
        details += readString(cursor)
        cursor.skipTags()
      }
      details += readString(cursor)
      cursor.skipTags()
      if (error !== 0) throw new ResponseError(error, details === '' ? undefined : details)
    }
    cursor.skipTags()
  }
  return { base, throttleMs: cursor.int32() }
}

function readString(cursor: Cursor): string {
  return cursor.take(Math.max(0, cursor.unsigned() - 1)).toString()
}
