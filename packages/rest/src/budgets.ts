import { type ConnectionLimit, FairPool, RequestBudget, scaledToMemory } from '@heddle/api/utilities'
import { countRefusal, requestScheduler } from '@heddle/sdk/host'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Caller } from './caller.ts'
import { RestError } from './errors.ts'
import { MAX_CONCURRENT_READS, MAX_PENDING_BYTES, MIN_REQUEST_BYTES } from './limits.ts'
import { onResponseEnd } from './response-end.ts'

/** To whom a request is charged, and the peer that counts refusals. */
export type Payer = Pick<Caller, 'tenant' | 'peer'>

/** The GET routes that wait for a commit or for chaincode. All others read the ledger. */
const WAITING_ROUTE = /\/(?:transactions\/:id\/status|functions|metadata|openapi\.json)$/

/** A request counts until its response has been sent, and until its handler has ended, which goes on if the client leaves. */
interface StartedRequest {
  readonly sent: PromiseWithResolvers<void>
  handled?: Promise<void>
}

/** Counts a request over a limit, and returns its error. */
export function overloaded({ peer }: Payer, limit: string, message: string): RestError {
  if (peer !== undefined) countRefusal(peer.environment.metrics, `rest.${limit}`)
  return new RestError('REST_OVERLOADED', message, { limit })
}

function overShare(caller: Payer, { limit }: { readonly limit: number }, what: string): RestError {
  return overloaded(
    caller,
    'pendingBytes',
    `the caller has used its share of the server's ${limit} bytes for ${what}; retry later`,
  )
}

/** Returns a function that counts an endorsed transaction before it is submitted, or throws RestError REST_OVERLOADED. */
export function transactionBudget(): (caller: Caller, bytes: number) => Disposable {
  const pool = new FairPool(scaledToMemory(MAX_PENDING_BYTES))
  return (caller, bytes) => {
    const lease = pool.take(caller.tenant, bytes)
    if (lease === undefined) throw overShare(caller, pool, 'transactions')
    return { [Symbol.dispose]: () => lease.release() }
  }
}

/** Shares the event loop, memory and ledger reads between the callers of the routes that are added to the scope afterwards. */
export function shareCapacity(app: FastifyInstance, callerOf: (request: FastifyRequest) => Payer): void {
  const requests = new RequestBudget(scaledToMemory(MAX_PENDING_BYTES))
  const responses = new FairPool(requests.limit)
  const reads = new FairPool(MAX_CONCURRENT_READS)
  const started = new WeakMap<FastifyRequest, StartedRequest>()
  const connections = app.hasDecorator('connections') ? app.getDecorator<ConnectionLimit>('connections') : undefined

  app.addHook('onRequest', (request, reply, proceed) => {
    const caller = callerOf(request)
    const { bodyLimit } = request.routeOptions
    const { 'content-length': length = 0, 'transfer-encoding': encoding } = request.headers
    const bytes = encoding === undefined ? Math.min(Number(length), bodyLimit) : bodyLimit
    const connection = connections?.find(request.socket)
    connection?.identify(caller.tenant)
    connection?.received(bytes)
    const reservation = requests.reserve(caller, () => proceed(overShare(caller, requests, 'requests')))
    const state: StartedRequest = { sent: Promise.withResolvers() }
    onResponseEnd(reply.raw, () => {
      reservation.release()
      state.sent.resolve()
    })
    const start = async (): Promise<void> => {
      reservation.release()
      started.set(request, state)
      proceed()
      await state.sent.promise
      await state.handled
    }
    reservation.inTurn(Math.max(bytes, MIN_REQUEST_BYTES), start, bytes)
  })

  app.addHook('onSend', async (request, reply, payload) => {
    const bytes = typeof payload === 'string' || payload instanceof Uint8Array ? payload.length : 0
    // An event stream has limits of its own.
    if (reply.getHeader('content-type') === 'text/event-stream') started.get(request)?.sent.resolve()
    if (!started.has(request) || bytes <= MIN_REQUEST_BYTES) return
    const caller = callerOf(request)
    requestScheduler.charge(caller.tenant, bytes)
    // A transaction has been ordered by now, and an error would invite the caller to submit it again.
    if (!request.routeOptions.url?.includes('/submit/') && !responses.admits(caller.tenant, bytes))
      throw overShare(caller, responses, 'unread responses')
    const lease = responses.add(caller.tenant, bytes)
    onResponseEnd(reply.raw, () => lease.release())
  })

  app.addHook('onRoute', (route) => {
    const { handler } = route
    const isRead = route.method !== 'POST' && !WAITING_ROUTE.test(route.url)
    route.handler = async function (request, reply) {
      const { promise, resolve } = Promise.withResolvers<void>()
      started.get(request)!.handled = promise
      const turn = isRead ? await reads.acquire(callerOf(request).tenant) : undefined
      try {
        if (request.socket.destroyed) return reply.hijack()
        const result = handler.call(this, request, reply)
        // Awaiting a reply would wait for the end of its stream.
        return result === reply ? reply : await result
      } finally {
        turn?.release()
        resolve()
      }
    }
  })
}
