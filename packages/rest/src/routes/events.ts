import { blockSummary } from '@heddle/sdk/inspect'
import type { FastifyInstance } from 'fastify'
import type { CallerOf } from '../caller.ts'
import { EventStreams } from '../event-streams.ts'
import { CHAINCODE, CHANNEL, count, object, route, strict, text } from '../schemas.ts'
import { resultView } from './calls.ts'

interface EventRoute<Params> {
  Params: Params & { readonly channel: string }
  Querystring: { readonly startBlock?: number }
  Headers: { readonly 'last-event-id'?: string }
}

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
