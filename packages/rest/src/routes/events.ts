import type { Block } from '@heddle/api/ledger'
import { formatPosition } from '@heddle/client/protocol'
import { blockSummary, type LedgerInspector } from '@heddle/sdk/inspect'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { CallerOf } from '../caller.ts'
import { EventStreams, sendStream } from '../event-streams.ts'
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
    'last-event-id': text('Resume after this event. It overrides `startBlock`.', {
      pattern: '^[0-9]{1,15}((:|::::)[0-9a-f]{64})?$',
    }),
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
      const inspector = caller.inspect(channel, 'event/Block')
      const client = caller.gateway().channel(channel)
      const stream = streams.open(caller, async function* (signal, reached) {
        const start = await startOf(request, inspector)
        reached(start)
        for await (const block of client.blockEvents({ after: start, signal }))
          yield [positionAfter(block), () => blockSummary(block)]
      })
      return sendStream(reply, stream)
    },
  )

  app.get<EventRoute<{ chaincode: string }>>(
    '/channels/:channel/chaincodes/:chaincode/events',
    options('streamChaincodeEvents', "Stream the events of a chaincode's valid transactions", CHAINCODE),
    (request, reply) => {
      const caller = callerOf(request)
      const { channel, chaincode } = request.params
      const inspector = caller.inspect(channel, 'gateway/ChaincodeEvents')
      const client = caller.gateway().channel(channel)
      const stream = streams.open(caller, async function* (signal, reached) {
        const start = await startOf(request, inspector)
        reached(start)
        const events = client.chaincodeEvents(chaincode, { after: start, signal })
        for await (const { blockNumber, transactionId, chaincodeName, eventName, payload } of events)
          yield [
            `${blockNumber}:${transactionId}`,
            () => ({ blockNumber, transactionId, chaincodeName, eventName, payload: resultView(payload) }),
          ]
      })
      return sendStream(reply, stream)
    },
  )
}

/** Returns the ID at which a stream starts. */
async function startOf({ headers, query }: FastifyRequest<EventRoute<unknown>>, { ledger }: LedgerInspector): Promise<string> {
  if (headers['last-event-id'] !== undefined) return headers['last-event-id']
  const { startBlock = ledger.height } = query
  const previous = startBlock === 0 ? undefined : await ledger.block(startBlock - 1)
  return previous === undefined ? `${startBlock}` : positionAfter(previous)
}

/** The hash lets a consumer that resumes notice a restored ledger. */
function positionAfter(block: Block): string {
  return formatPosition({ startBlock: block.number + 1, previousHash: block.hash() })
}
