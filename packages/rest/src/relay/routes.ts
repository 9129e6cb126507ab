// The client's end of this protocol is `RelayConnection` in @heddle/client.

import type { SignedData } from '@heddle/api/identity'
import {
  ChaincodeEventsRequest,
  CommitStatusRequest,
  CommitStatusResponse,
  EndorseRequest,
  EndorseResponse,
  EvaluateRequest,
  EvaluateResponse,
  requestDecodeLimits,
  SignedChaincodeEventsRequest,
  SignedCommitStatusRequest,
  type SignedProposal,
  SubmitRequest,
} from '@heddle/api/model'
import { anonymous, FairPool } from '@heddle/api/utilities'
import {
  checkSubmittable,
  DEFAULT_TIMEOUTS,
  EXACT_ERROR_DATA,
  PollRequest,
  PollResponse,
  seenIn,
  traceparentIn,
} from '@heddle/client/protocol'
import { HeddleError, type PeerHost } from '@heddle/sdk'
import { Cancellation } from '@heddle/sdk/host'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { overloaded, shareCapacity } from '../budgets.ts'
import { RestError } from '../errors.ts'
import { EventStreams, sendStream } from '../event-streams.ts'
import { MAX_CALL_ITEMS, MAX_STREAMS_PER_CALLER } from '../limits.ts'
import { sendProblem } from '../problem.ts'
import { onResponseEnd } from '../response-end.ts'
import { keyOf, ownerOf, type RelayPolicy } from './policy.ts'
import { PolledStreams } from './polled-streams.ts'

/** Where a relay sends the requests. */
export interface Upstream {
  readonly connection: PeerHost['gateway']
  /** Set for a peer in this process, whose gateway leaves it to its caller to check the signature of a read. */
  readonly peer: PeerHost | undefined
}

const PROTOBUF = 'application/x-protobuf'
const LIMITS = { ...requestDecodeLimits, maxElements: MAX_CALL_ITEMS }
/** No call takes longer than the longest of a client's default timeouts, by which it has usually left. */
const MAX_CALL_MS = 1.1 * DEFAULT_TIMEOUTS.commitStatus

type Request = FastifyRequest<{ Body: Uint8Array; Querystring: { readonly avoidConflicts?: string; readonly poll?: string } }>

/** Adds the relay's routes to a Fastify scope of their own. */
export function relayRoutes(
  app: FastifyInstance,
  { connection, peer }: Upstream,
  policy: RelayPolicy,
  report: (error: unknown) => void,
): void {
  const streams = new EventStreams(report)
  app.addHook('preClose', async () => streams.close())
  app.removeAllContentTypeParsers()
  app.addContentTypeParser(PROTOBUF, { parseAs: 'buffer' }, (_request, body, done) => done(null, body))
  app.setErrorHandler((error, _request, reply) => sendProblem(error, reply, report, dataOf(error)))
  app.addHook('preValidation', async ({ body }) => {
    if (!(body instanceof Uint8Array)) throw new RestError('REST_BAD_REQUEST', `expected a body of the type ${PROTOBUF}`)
  })
  // Only the peer finds out whether a request is from the identity that it names.
  shareCapacity(app, ({ ip }) => ({ tenant: anonymous(ip), peer }))

  const unary = (method: string, handle: (request: Request, cancellation: Cancellation) => Promise<Uint8Array>): void =>
    void app.post(`/${method}`, async (request: Request, reply) => {
      const response = await handle(request, cancellationOf(reply))
      return reply.type(PROTOBUF).header('cache-control', 'no-store').send(Buffer.from(response))
    })

  const proposalCall = (step: 'evaluate' | 'endorse', signed: SignedProposal | undefined, named: readonly string[]) => {
    if (signed === undefined) throw new RestError('REST_BAD_REQUEST', 'the request has no proposal')
    const organizations = named.length === 0 ? undefined : named
    return { ...signed, ...policy.proposal(signed.proposalBytes, step), organizations, timeout: DEFAULT_TIMEOUTS[step] }
  }

  unary('evaluate', async ({ body }, cancellation) => {
    const { proposedTransaction, targetOrganizations } = EvaluateRequest.decode(body, LIMITS)
    const call = {
      ...proposalCall('evaluate', proposedTransaction, targetOrganizations),
      cancellation,
      traceparent: traceparentIn(body),
    }
    return EvaluateResponse.encode({ result: await connection.evaluate(call, cancellation.signal) })
  })

  unary('endorse', async ({ body, query }, cancellation) => {
    const { proposedTransaction, endorsingOrganizations } = EndorseRequest.decode(body, LIMITS)
    const avoidConflicts = query.avoidConflicts !== 'false'
    const call = {
      ...proposalCall('endorse', proposedTransaction, endorsingOrganizations),
      avoidConflicts,
      cancellation,
      traceparent: traceparentIn(body),
    }
    const prepared = await connection.endorse(call, cancellation.signal)
    checkSubmittable(call, prepared)
    if (call.receiptFor !== undefined) policy.receipt(call.receiptFor, prepared.response.payload)
    return EndorseResponse.encode({ preparedTransaction: { payload: prepared.payload } })
  })

  unary('submit', async ({ body }, cancellation) => {
    const { preparedTransaction: envelope } = SubmitRequest.decode(body, LIMITS)
    if (envelope === undefined) throw new RestError('REST_BAD_REQUEST', 'the request has no transaction')
    const call = { ...envelope, ...policy.transaction(envelope.payload), traceparent: traceparentIn(body) }
    await connection.submit(call, cancellation.signal)
    return new Uint8Array(0)
  })

  /** Behind a proxy, all callers have one address, so what lasts long is also counted by person, or for a remote peer by key. */
  const personOf = async (ip: string, channel: string, signed: SignedData) => {
    await peer?.authenticate(channel, signed)
    const person = peer === undefined ? keyOf(signed) : ownerOf(signed.identity)
    return { tenant: anonymous(`${ip} ${person ?? 'others'}`), peer }
  }
  const waits = new FairPool(Number.POSITIVE_INFINITY)

  unary('status', async ({ body, ip }, cancellation) => {
    const { request, signature } = SignedCommitStatusRequest.decode(body, LIMITS)
    const { channelId: channel, transactionId, identity } = CommitStatusRequest.decode(request)
    policy.channel(channel)
    const person = await personOf(ip, channel, { identity, data: request, signature })
    const count = waits.usedByIdentity(person.tenant)
    if (count >= MAX_STREAMS_PER_CALLER) throw overloaded(person, 'streams', `the caller already waits for ${count} transactions`)
    const wait = waits.add(person.tenant, 1)
    try {
      const { code, blockNumber } = await connection.commitStatus({ channel, transactionId, identity, signature }, cancellation)
      return CommitStatusResponse.encode({ result: code, blockNumber })
    } finally {
      wait.release()
    }
  })

  const polled = new PolledStreams()
  unary('poll', async ({ body }) => PollResponse.encode(polled.poll(PollRequest.decode(body, LIMITS))))

  app.post('/events', async ({ body, ip, query }: Request, reply) => {
    const { request, signature } = SignedChaincodeEventsRequest.decode(body, LIMITS)
    const {
      channelId: channel,
      chaincodeId: chaincode,
      identity,
      startPosition,
      afterTransactionId,
    } = ChaincodeEventsRequest.decode(request)
    policy.events(channel, chaincode)
    const person = await personOf(ip, channel, { identity, data: request, signature })
    const startBlock = startPosition?.specified && Number(startPosition.specified.number)
    const call = {
      channel,
      chaincode,
      identity,
      startBlock,
      afterTransactionId: afterTransactionId || undefined,
      seen: seenIn(body),
      sign: async () => signature,
    }
    const read: Parameters<EventStreams['open']>[1] = async function* (signal, reached) {
      const events = connection.chaincodeEvents({ ...call, onProgress: (next, hash) => reached(`${next}`, hash) }, signal)
      for await (const { payload, ...event } of events)
        yield [
          `${event.blockNumber}:${event.transactionId}`,
          () => ({ ...event, payload: Buffer.from(payload).toString('base64') }),
        ]
    }
    if (streams.isAtLimit(person)) await polled.dropAbandoned(person.tenant.id)
    const stream = streams.open(person, read, { startsWithId: false })
    return query.poll === undefined
      ? sendStream(reply, stream)
      : reply.code(201).type('text/plain').send(polled.add(stream, person.tenant.id))
  })
}

/** Returns a cancellation that fires if the client leaves before its response, or if the call takes too long. */
function cancellationOf(reply: FastifyReply): Cancellation {
  const cancellation = new Cancellation()
  const timer = setTimeout(() => cancellation.cancel(new Error('the call has timed out')), MAX_CALL_MS).unref()
  onResponseEnd(reply.raw, () => {
    clearTimeout(timer)
    // Canceling a finished endorsement would release the keys that the peer holds for its transaction.
    if (!reply.raw.writableFinished) cancellation.cancel(new Error('the client has left'))
  })
  return cancellation
}

/** Returns what the client needs to throw the same error as over gRPC. */
function dataOf(error: unknown): object | undefined {
  if (!(error instanceof HeddleError)) return undefined
  return Object.fromEntries([...Object.keys(EXACT_ERROR_DATA), 'trace'].map((name) => [name, error.data[name]]))
}
