import type { ClientHttp2Session, ClientHttp2Stream } from 'node:http2'
import type { Input } from '@heddle/api/model'
import {
  MAX_BATCH_RECORDS,
  RequestBatch,
  type RequestRecord,
  ResponseBatch,
  type ResponseRecord,
  SESSION,
  type SessionCall,
} from '@heddle/client/protocol'
import { FrameReader, frame } from '../../../packages/fabric/src/grpc/frame-reader.ts'

export type RawCall = Input<SessionCall>
export type RawRecord = Input<RequestRecord>

/** Returns the bytes that carry some records, in as few batches as the number of records allows. */
export function batchesOf(records: readonly RawRecord[], perBatch = MAX_BATCH_RECORDS): Buffer {
  const frames: Buffer[] = []
  for (let i = 0; i < records.length; i += perBatch)
    frames.push(frame(RequestBatch.encode({ records: records.slice(i, i + perBatch) })))
  return Buffer.concat(frames)
}

/** A session whose client follows no rules. */
export class RawSession {
  /** Resolves with the peer's first batch, or with undefined if the session ends without one. */
  readonly greeting: Promise<ReturnType<typeof ResponseBatch.decode> | undefined>
  /** The number of records that the peer has sent. */
  answers = 0
  isEnded = false
  private readonly stream: ClientHttp2Stream
  private readonly ended: Promise<undefined>
  private readonly waiting = new Map<number, (record: ResponseRecord) => void>()
  /** Above the IDs that an attack chooses itself. */
  private lastId = 2 ** 31

  constructor(connection: ClientHttp2Session) {
    const stream = connection.request({ ':method': 'POST', ':path': SESSION, 'content-type': 'application/grpc', te: 'trailers' })
    this.stream = stream.on('error', () => {})
    this.ended = new Promise((resolve) => {
      const end = (): void => {
        this.isEnded = true
        resolve(undefined)
      }
      stream.on('end', end).on('close', end)
    })
    const greeted = Promise.withResolvers<Awaited<RawSession['greeting']>>()
    this.greeting = Promise.race([greeted.promise, this.ended])
    const reader = new FrameReader(Number.POSITIVE_INFINITY)
    const received = (message: Buffer): void => {
      const batch = ResponseBatch.decode(message)
      greeted.resolve(batch)
      this.answers += batch.records.length
      for (const record of batch.records) this.waiting.get(record.id)?.(record)
    }
    stream.on('data', (chunk: Buffer) => reader.push(chunk, received))
    stream.write(frame(new Uint8Array(0)))
  }

  /** Resolves with true when the peer has made room for all the bytes, or with false if the session ends first. */
  write(bytes: Uint8Array): Promise<boolean> {
    const written = new Promise<boolean>((resolve) => this.stream.write(bytes, (error) => resolve(!error && !this.stream.closed)))
    return Promise.race([written, this.ended.then(() => false)])
  }

  /** Resolves with the first record of the response, or with undefined if the session ends first. */
  call(call: RawCall): Promise<ResponseRecord | undefined> {
    const id = ++this.lastId
    this.stream.write(batchesOf([{ id, call }]))
    return Promise.race([new Promise<ResponseRecord>((resolve) => this.waiting.set(id, resolve)), this.ended])
  }

  close(): void {
    this.stream.destroy()
  }
}
