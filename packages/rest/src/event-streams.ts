import { once } from 'node:events'
import process from 'node:process'
import { PassThrough, type Readable } from 'node:stream'
import { FairPool } from '@heddle/api/utilities'
import { HeddleError } from '@heddle/sdk'
import type { FastifyReply } from 'fastify'
import { overloaded, type Payer } from './budgets.ts'
import { HEARTBEAT_INTERVAL_MS, MAX_STREAMS, MAX_STREAMS_PER_CALLER, STALL_TIMEOUT_MS } from './limits.ts'
import { problemOf } from './problem.ts'

/** An event's ID is the position after it. Its data is computed when it is sent, because a waiting stream keeps its last message in memory. */
type Message = readonly [id: string, data: () => object]

/** Answers a request with an event stream. */
export function sendStream(reply: FastifyReply, body: Readable): FastifyReply {
  return reply.type('text/event-stream').header('x-accel-buffering', 'no').send(body)
}

/** The open event streams of a server. */
export class EventStreams {
  private readonly streams = new Set<AbortController>()
  private readonly slots = new FairPool(MAX_STREAMS)
  private readonly report: (error: unknown) => void

  constructor(report: (error: unknown) => void) {
    this.report = report
  }

  isAtLimit({ tenant }: Payer): boolean {
    return this.slots.usedByIdentity(tenant) >= MAX_STREAMS_PER_CALLER
  }

  /** @param read calls `reached` with the positions that no event has, from which a consumer can resume too */
  open(
    caller: Payer,
    read: (signal: AbortSignal, reached: (id: string, hash?: Uint8Array) => void) => AsyncIterable<Message>,
    { startsWithId = true } = {},
  ): Readable {
    const { tenant } = caller
    const slot = this.isAtLimit(caller) ? undefined : this.slots.take(tenant)
    if (slot === undefined)
      throw overloaded(
        caller,
        'streams',
        `too many event streams are open: the limit is ${MAX_STREAMS_PER_CALLER} per identity and ${MAX_STREAMS} in all`,
      )
    const ended = new AbortController()
    const body = new PassThrough({
      // The events of one tick become one chunk of the response, because each chunk costs as much as an event.
      writev(writes, done) {
        this._write(Buffer.concat(writes.map(({ chunk }) => chunk)), 'buffer' as BufferEncoding, done)
      },
    })
    this.streams.add(ended)
    body.once('close', () => {
      ended.abort()
      slot.release()
    })
    const reached = (id: string, hash?: Uint8Array) =>
      body.writableNeedDrain || body.write(`id: ${id}\n${hash ? `hash: ${Buffer.from(hash).toString('hex')}\n` : ''}\n`)
    // The first write sends the headers.
    if (!startsWithId) body.write(':\n\n')
    const heartbeat = setInterval(() => body.writableNeedDrain || body.write(':\n\n'), HEARTBEAT_INTERVAL_MS).unref()
    void this.pump(read(ended.signal, reached), body, ended.signal).finally(() => {
      clearInterval(heartbeat)
      this.streams.delete(ended)
      slot.release()
    })
    return body
  }

  close(): void {
    for (const ended of this.streams) ended.abort()
  }

  private async pump(messages: AsyncIterable<Message>, body: PassThrough, signal: AbortSignal): Promise<void> {
    try {
      for await (const [id, data] of messages) {
        if (body.writableCorked === 0) {
          body.cork()
          process.nextTick(() => body.uncork())
        }
        if (body.write(`id: ${id}\ndata: ${JSON.stringify(data())}\n\n`)) continue
        await once(body, 'drain', { signal: AbortSignal.any([signal, AbortSignal.timeout(STALL_TIMEOUT_MS)]) })
      }
      body.end()
    } catch (error) {
      if (error instanceof HeddleError) body.end(`event: problem\ndata: ${JSON.stringify(problemOf(error))}\n\n`)
      else {
        if ((error as Error).name !== 'AbortError') this.report(error)
        body.destroy()
      }
    }
  }
}
