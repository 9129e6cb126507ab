import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import { FairPool } from '@heddle/api/utilities'
import { HeddleError } from '@heddle/sdk'
import { blockSummary } from '@heddle/sdk/inspect'
import type { FastifyInstance, FastifyReply } from 'fastify'
import { overloaded } from '../budgets.ts'
import type { Caller, CallerOf } from '../caller.ts'
import { HEARTBEAT_INTERVAL_MS, MAX_STREAMS, MAX_STREAMS_PER_CALLER, STALL_TIMEOUT_MS } from '../limits.ts'
import { problemOf } from '../problem.ts'
import { CHAINCODE, CHANNEL, count, object, route, strict, text } from '../schemas.ts'
import { resultView } from './calls.ts'

interface EventRoute<Params> {
  Params: Params & { readonly channel: string }
  Querystring: { readonly startBlock?: number }
  Headers: { readonly 'last-event-id'?: string }
}

/**
 * An event's ID is the position after it: `BLOCK` before that block, or `BLOCK:TRANSACTION_ID` within it. Its data is computed when it is
 * sent, because a waiting stream keeps its last message in memory.
 */
type Message = readonly [id: string, data: () => object]

const STREAM = { content: { 'text/event-stream': { schema: { type: 'string' } } } }
const POSITION = {
  querystring: strict({ startBlock: count('Default: the next block to be committed.') }),
  headers: object({
    'last-event-id': text('Resume after this event. It overrides `startBlock`.', { pattern: '^[0-9]{1,15}(:[0-9a-f]{64})?$' }),
  }),
}

/** Server-sent events. A stream reads the ledger at its consumer's pace, so a slow consumer holds up nothing and buffers little. */
export function eventRoutes(app: FastifyInstance, callerOf: CallerOf, report: (error: unknown) => void): void {
  const streams = new EventStreams(report)
  app.addHook('preClose', async () => streams.close())
  const options = (operationId: string, summary: string, params: typeof CHANNEL) => ({
    ...route(operationId, summary, params, STREAM, POSITION),
    exposeHeadRoute: false,
  })

  app.get<EventRoute<unknown>>(
    '/channels/:channel/events',
    options('streamBlocks', 'Stream a summary of each block', CHANNEL),
    (request, reply) => {
      const caller = callerOf(request)
      const { channel } = request.params
      const { height } = caller.inspect(channel, 'event/Block').ledger
      const start = request.headers['last-event-id'] ?? `${request.query.startBlock ?? height}`
      const client = caller.gateway().channel(channel)
      return streams.open(caller, reply, start, async function* (signal) {
        for await (const block of client.blockEvents({ startBlock: Number.parseInt(start, 10), signal }))
          yield [`${block.number + 1}`, () => blockSummary(block)]
      })
    },
  )

  app.get<EventRoute<{ chaincode: string }>>(
    '/channels/:channel/chaincodes/:chaincode/events',
    options('streamChaincodeEvents', "Stream the events of a chaincode's valid transactions", CHAINCODE),
    (request, reply) => {
      const caller = callerOf(request)
      const { channel, chaincode } = request.params
      const { height } = caller.inspect(channel, 'gateway/ChaincodeEvents').ledger
      const start = request.headers['last-event-id'] ?? `${request.query.startBlock ?? height}`
      const client = caller.gateway().channel(channel)
      return streams.open(caller, reply, start, async function* (signal) {
        for await (const { payload, position: _, ...event } of client.chaincodeEvents(chaincode, { after: start, signal }))
          yield [`${event.blockNumber}:${event.transactionId}`, () => ({ ...event, payload: resultView(payload) })]
      })
    },
  )
}

/** The open event streams of a server. */
class EventStreams {
  private readonly callers = new Map<AbortController, Caller>()
  private readonly slots = new FairPool(MAX_STREAMS)
  private readonly report: (error: unknown) => void

  constructor(report: (error: unknown) => void) {
    this.report = report
  }

  /** @param start the ID of the starting position, from which a consumer resumes if it gets no event */
  open(caller: Caller, reply: FastifyReply, start: string, read: (signal: AbortSignal) => AsyncIterable<Message>): FastifyReply {
    const own = [...this.callers.values()].filter((each) => each === caller).length
    const slot = own < MAX_STREAMS_PER_CALLER ? this.slots.take(caller.tenant) : undefined
    if (slot === undefined)
      throw overloaded(
        caller,
        'streams',
        `too many event streams are open: the limit is ${MAX_STREAMS_PER_CALLER} per identity and ${MAX_STREAMS} in all`,
      )
    const ended = new AbortController()
    const body = new PassThrough()
    this.callers.set(ended, caller)
    body.once('close', () => ended.abort())
    body.write(`id: ${start}\n\n`)
    const heartbeat = setInterval(() => body.writableNeedDrain || body.write(':\n\n'), HEARTBEAT_INTERVAL_MS).unref()
    void this.pump(read(ended.signal), body, ended.signal).finally(() => {
      clearInterval(heartbeat)
      this.callers.delete(ended)
      slot.release()
    })
    return reply.type('text/event-stream').header('x-accel-buffering', 'no').send(body)
  }

  close(): void {
    for (const ended of this.callers.keys()) ended.abort()
  }

  private async pump(messages: AsyncIterable<Message>, body: PassThrough, signal: AbortSignal): Promise<void> {
    try {
      for await (const [id, data] of messages) {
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
