import type { Socket } from 'node:net'
import { FairPool, type Lease } from '@heddle/api/utilities'
import { countRefusal, requestScheduler } from '@heddle/sdk/host'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Caller, CallerOf } from './caller.ts'
import { RestError } from './errors.ts'
import { MAX_CONCURRENT_READS, MAX_PENDING_BYTES, MIN_REQUEST_BYTES } from './limits.ts'

/** The GET routes that wait for a commit or for chaincode. All others read the ledger. */
const WAITING_ROUTE = /\/(?:transactions\/:id\/status|functions|metadata|openapi\.json)$/

/** Counts a request over a limit, and returns its error. */
export function overloaded({ peer }: Caller, limit: string, message: string): RestError {
  if (peer !== undefined) countRefusal(peer.environment.metrics, `rest.${limit}`)
  return new RestError('REST_OVERLOADED', message, { limit })
}

/** Shares the event loop, memory and ledger reads between the callers of the routes that are added to the scope afterwards. */
export function shareCapacity(app: FastifyInstance, callerOf: CallerOf): void {
  const memory = new FairPool(MAX_PENDING_BYTES)
  const reads = new FairPool(MAX_CONCURRENT_READS)
  const leases = new WeakMap<FastifyRequest, Lease>()
  const check = (caller: Caller, bytes: number): void => {
    if (memory.admits(caller.tenant, bytes)) return
    const message = `the caller has used its share of the server's ${MAX_PENDING_BYTES} bytes for requests and unread responses`
    throw overloaded(caller, 'pendingBytes', message)
  }

  app.addHook('onRequest', async (request, reply) => {
    const caller = callerOf(request)
    const { bodyLimit } = request.routeOptions
    const { 'content-length': length = 0, 'transfer-encoding': encoding } = request.headers
    const bytes = encoding === undefined ? Math.min(Number(length), bodyLimit) : bodyLimit
    const weight = Math.max(bytes, MIN_REQUEST_BYTES)
    check(caller, weight)
    const lease = memory.add(caller.tenant, weight)
    leases.set(request, lease)
    releaseWhenSent(lease, reply)
    await new Promise<void>((resolve) => requestScheduler.run(caller.tenant, bytes, resolve))
  })

  app.addHook('onSend', async (request, reply, payload) => {
    const lease = leases.get(request)
    const bytes = typeof payload === 'string' ? payload.length : 0
    // An event stream has limits of its own.
    if (reply.getHeader('content-type') === 'text/event-stream') lease?.release()
    if (lease === undefined || bytes <= MIN_REQUEST_BYTES) return
    const caller = callerOf(request)
    requestScheduler.charge(caller.tenant, bytes)
    lease.release()
    // A transaction has been ordered by now, and an error would invite the caller to submit it again.
    if (!request.routeOptions.url?.includes('/submit/')) check(caller, bytes)
    releaseWhenSent(memory.add(caller.tenant, bytes), reply)
  })

  app.addHook('onRoute', (route) => {
    if (route.method === 'POST' || WAITING_ROUTE.test(route.url)) return
    const { handler } = route
    route.handler = async function (request, reply) {
      const turn = await reads.acquire(callerOf(request).tenant)
      try {
        if (request.socket.destroyed) return reply.hijack()
        const result = handler.call(this, request, reply)
        // Awaiting a reply would wait for the end of its stream.
        return result === reply ? reply : await result
      } finally {
        turn.release()
      }
    }
  })
}

const pendingOfSocket = new WeakMap<Socket, Set<Lease>>()

/** A pipelined response that waits behind another gets no event when its connection closes, so the socket is watched too. */
function releaseWhenSent(lease: Lease, { raw, request: { socket } }: FastifyReply): void {
  if (socket.destroyed) {
    lease.release()
    return
  }
  const pending = pendingOfSocket.get(socket) ?? new Set()
  if (!pendingOfSocket.has(socket))
    socket.once('close', () => {
      for (const each of pending) each.release()
    })
  pendingOfSocket.set(socket, pending.add(lease))
  raw.once('close', () => {
    pending.delete(lease)
    lease.release()
  })
}
