// The relay's protocol is Fabric's service gateway.Gateway over plain HTTP: a request is posted to the name of its method, and both bodies are
// protobuf. An error is a problem (RFC 9457) with Heddle's code and data, and chaincode events are server-sent events. With `?poll`, the relay
// keeps those events for the method `poll`, and answers with the status 201 and a ticket.

import type { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import { concatBytes, fromBase64, fromHex } from '@heddle/api/internal/model/bytes'
import { errorCatalog, type HeddleError, messageOf } from '@heddle/api/internal/model/errors'
import {
  ChaincodeEventsRequest,
  CommitStatusRequest,
  CommitStatusResponse,
  EndorseRequest,
  EndorseResponse,
  EvaluateRequest,
  EvaluateResponse,
  SignedChaincodeEventsRequest,
  SignedCommitStatusRequest,
  SubmitRequest,
} from '@heddle/api/internal/model/messages/gateway'
import { decoded } from '@heddle/api/internal/model/protobuf/errors'
import { utf8Text } from '@heddle/api/internal/model/utf8'
import type {
  ChaincodeEvent,
  CommitOutcome,
  EventsCall,
  GatewayConnection,
  PreparedTransaction,
  ProposalCall,
  StatusCall,
  SubmitCall,
} from '../gateway/connection.ts'
import { CommitStatusError, EndorseError, EvaluateError, EventsError, GatewayError, SubmitError } from '../gateway/errors.ts'
import { wrongLedger } from '../gateway/position.ts'
import { preparedTransaction } from '../gateway/prepared-transaction.ts'
import { readExactError } from '../protocol/exact-error.ts'
import { PollRequest, PollResponse } from '../protocol/poll.ts'
import { withSeen } from '../protocol/seen.ts'
import { withTraceparent } from '../protocol/traceparent.ts'
import { Poller } from './poller.ts'
import { takeStreamSlot } from './stream-slots.ts'

/** The largest response or event: Fabric's largest message. */
const MAX_RESPONSE_BYTES = 100 * 1024 * 1024
const HASH = /^[0-9a-f]{64}$/

/** The family of each method's errors, with the codes for a refusal, for a call that has had no effect, and for one that may have had one. */
const METHODS = {
  evaluate: [EvaluateError, 'EVALUATE_REFUSED', 'EVALUATE_UNAVAILABLE', 'EVALUATE_UNAVAILABLE'],
  endorse: [EndorseError, 'ENDORSE_REFUSED', 'ENDORSE_UNAVAILABLE', 'ENDORSE_UNAVAILABLE'],
  submit: [SubmitError, 'SUBMIT_REFUSED', 'SUBMIT_UNAVAILABLE', 'OUTCOME_UNKNOWN'],
  status: [CommitStatusError, 'COMMIT_STATUS_REFUSED', 'COMMIT_STATUS_UNAVAILABLE', 'COMMIT_STATUS_UNAVAILABLE'],
  events: [EventsError, 'EVENTS_REFUSED', 'EVENTS_UNAVAILABLE', 'EVENTS_UNAVAILABLE'],
  poll: [EventsError, 'EVENTS_REFUSED', 'EVENTS_UNAVAILABLE', 'EVENTS_UNAVAILABLE'],
} as const
type Method = keyof typeof METHODS

interface RelayCall {
  readonly method: Method
  readonly body: Uint8Array
  readonly signal: AbortSignal | undefined
  readonly transactionId?: string
  readonly query?: string
  readonly traceparent?: string | undefined
  /** Whether the request may outlive its page. */
  readonly keepalive?: boolean
}

/** The connection of one gateway to a relay. Everything that it receives is hostile. */
export class RelayConnection implements GatewayConnection {
  readonly channels = []
  readonly hasUnlistedChannels = true
  readonly isRelayed = true
  /** The streams that have not been opened yet. */
  private readonly opening = new Set<Promise<unknown>>()
  private readonly poller = new Poller((request) =>
    this.call(
      { method: 'poll', body: PollRequest.encode(request), signal: undefined, keepalive: request.read.length === 0 },
      (bytes) => PollResponse.decode(bytes),
    ),
  )

  constructor(
    private readonly url: URL,
    private readonly send: (url: URL, request: RequestInit) => Promise<Response>,
  ) {}

  evaluate(call: ProposalCall, signal: AbortSignal | undefined): Promise<PreparedTransaction['response']> {
    const body = EvaluateRequest.encode({ ...proposed(call), targetOrganizations: call.organizations ?? [] })
    const read = (bytes: Uint8Array) => EvaluateResponse.decode(bytes).result
    return this.call({ ...call, method: 'evaluate', body, signal: call.cancellation?.signal ?? signal }, read)
  }

  async endorse(call: ProposalCall, signal: AbortSignal | undefined): Promise<PreparedTransaction> {
    const body = EndorseRequest.encode({ ...proposed(call), endorsingOrganizations: call.organizations ?? [] })
    const query = call.avoidConflicts === false ? '?avoidConflicts=false' : ''
    const read = (bytes: Uint8Array) => EndorseResponse.decode(bytes).preparedTransaction?.payload
    const payload = await this.call(
      { ...call, method: 'endorse', body, query, signal: call.cancellation?.signal ?? signal },
      read,
    )
    return preparedTransaction(call, payload)
  }

  async submit(
    { channel, transactionId, payload, signature, traceparent }: SubmitCall,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    // A listener that the application has opened before must not start after this transaction.
    await Promise.allSettled(this.opening)
    const body = SubmitRequest.encode({ channelId: channel, transactionId, preparedTransaction: { payload, signature } })
    await this.call({ method: 'submit', body, signal, transactionId, traceparent }, (bytes) => bytes.length === 0 || undefined)
  }

  async commitStatus(call: StatusCall, cancellation: Cancellation | undefined): Promise<CommitOutcome> {
    const { channel: channelId, transactionId, identity } = call
    const request = CommitStatusRequest.encode({ channelId, transactionId, identity })
    const signature =
      call.signature ?? (await call.sign!(request).catch((cause) => Promise.reject(lost('status', cause, transactionId))))
    const body = SignedCommitStatusRequest.encode({ request, signature })
    return this.call({ method: 'status', body, signal: cancellation?.signal, transactionId }, (bytes) => {
      const { result: code, blockNumber } = CommitStatusResponse.decode(bytes)
      // An empty body would read as VALID in block 0, which has no transactions.
      return blockNumber > 0 ? { code, blockNumber: Number(blockNumber) } : undefined
    })
  }

  async *chaincodeEvents(call: EventsCall & { readonly chaincode: string }, signal: AbortSignal): AsyncIterable<ChaincodeEvent> {
    const { channel: channelId, chaincode: chaincodeId, identity, startBlock } = call
    // A peer that ignores `seen` would wait forever for a lost transaction, so the listener looks for it in its block itself.
    let awaited = call.afterTransactionId
    const reach = (blockNumber: number): void => {
      if (awaited === undefined || blockNumber <= startBlock!) return
      throw wrongLedger(channelId, call, `that block no longer has transaction ${awaited}`)
    }
    const startPosition = startBlock === undefined ? { nextCommit: {} } : { specified: { number: startBlock } }
    const request = ChaincodeEventsRequest.encode({ channelId, chaincodeId, identity, startPosition })
    const ended = new AbortController()
    const opened = call.sign!(request).then((signature) =>
      this.openStream(
        withSeen(SignedChaincodeEventsRequest.encode({ request, signature }), call.seen),
        AbortSignal.any([signal, ended.signal]),
      ),
    )
    this.opening.add(opened)
    try {
      for await (const message of messagesOf(await opened.finally(() => this.opening.delete(opened)))) {
        const [id, hash, data] = ['id', 'hash', 'data'].map((field) => new RegExp(`^${field}: ([^\n]*)`, 'm').exec(message)?.[1])
        if (message.startsWith('event: problem')) throw refusal('events', data!)
        if (data !== undefined) {
          const event = eventOf(JSON.parse(data), chaincodeId)
          reach(event.blockNumber)
          if (awaited === undefined) yield event
          else if (awaited === event.transactionId) awaited = undefined
        } else if (/^\d{1,15}$/.test(id ?? '')) {
          reach(Number(id))
          call.onProgress?.(Number(id), HASH.test(hash ?? '') ? fromHex(hash!) : undefined)
        }
      }
      throw new Error('it has ended the stream')
    } catch (cause) {
      if (signal.aborted) return
      throw lost('events', cause)
    } finally {
      ended.abort()
    }
  }

  blocks({ channel }: EventsCall): never {
    throw new EventsError('EVENTS_REFUSED', 'a relay serves no blocks; listen for chaincode events instead', { channel })
  }

  blocksWithWriteSets(call: EventsCall): never {
    return this.blocks(call)
  }

  /** With this method, listeners resume after a failure. */
  async readBlock(): Promise<undefined> {}

  /** Returns the bytes of an event stream. It is polled if the browser has no connection to spare. */
  private async openStream(body: Uint8Array, signal: AbortSignal): Promise<Response['body']> {
    const call = { method: 'events', body, signal, query: (await takeStreamSlot(this.url, signal)) ? '' : '?poll' } as const
    const response = await this.post(call)
    return response.status === 201 ? this.poller.open(utf8Text(await this.bodyOf(call, response)), signal) : response.body
  }

  /** @param read returns undefined if the response is not what the method returns, such as a page of the application's server */
  private async call<T>(call: RelayCall, read: (response: Uint8Array) => T | undefined): Promise<T> {
    const bytes = await this.bodyOf(call, await this.post(call))
    const result = decoded(() => read(bytes))
    if (result === undefined) throw lost(call.method, new Error('its response is malformed; check the URL'), call.transactionId)
    return result
  }

  /** Returns a successful response, whose body has not been read. */
  private async post(call: RelayCall): Promise<Response> {
    const { method, signal = null, transactionId, query = '', keepalive = false } = call
    // A header would need the consent of the relay's CORS policy.
    const body = withTraceparent(call.body, call.traceparent)
    const request = { method: 'POST', headers: { 'content-type': 'application/x-protobuf' }, body: new Uint8Array(body), signal }
    // A redirect could take the transient data to another site.
    const response = await this.send(new URL(method + query, this.url), { ...request, keepalive, redirect: 'error' }).catch(
      (cause) => Promise.reject(lost(method, cause, transactionId)),
    )
    if (response.ok) return response
    throw refusal(method, utf8Text(await this.bodyOf(call, response)), transactionId, response.status)
  }

  private async bodyOf({ method, transactionId }: RelayCall, response: Response): Promise<Uint8Array> {
    let [chunks, length] = [[] as Uint8Array[], 0]
    try {
      for await (const chunk of chunksOf(response.body)) {
        length += chunk.length
        if (length > MAX_RESPONSE_BYTES) throw new Error('its response is too large')
        // A call can have only so many arguments.
        if (chunks.push(chunk) > 10_000) chunks = [concatBytes(...chunks)]
      }
    } catch (cause) {
      throw lost(method, cause, transactionId)
    }
    return concatBytes(...chunks)
  }
}

function proposed({ channel, transactionId, proposalBytes, signature }: ProposalCall) {
  return { channelId: channel, transactionId, proposedTransaction: { proposalBytes, signature } }
}

/** Returns the error of a call that got no usable response. */
function lost(method: Method, cause: unknown, transactionId?: string): HeddleError {
  const [Family, , , code] = METHODS[method]
  // A signer's failure has the duty `retry`, which is wrong once the transaction has been submitted.
  if (cause instanceof EventsError || (cause instanceof GatewayError && !(method === 'status' && cause.duty === 'retry')))
    return cause
  const data = { details: [], ...(transactionId && { transactionId }) }
  return new Family(code as never, `the call to the relay failed: ${messageOf(cause)}`, data, { cause })
}

/** Returns the error for a problem. The relay can choose only among the codes of the method. */
function refusal(method: Method, text: string, transactionId?: string, status = 200): HeddleError {
  const [Family, refused, unsent, unknown] = METHODS[method]
  const { code = '', message = `the relay answered with the HTTP status ${status}`, data } = readExactError(text) ?? {}
  if (code === 'GATEWAY_UNKNOWN_CHANNEL') return new GatewayError(code, message, { channels: [] })
  const isExact = errorCatalog.get(code)?.family === Family.family.at(-1)
  const byStatus = status === 429 || status === 408 ? unsent : status >= 400 && status < 500 ? refused : unknown
  return new Family((isExact ? code : byStatus) as never, message, {
    details: [],
    ...data,
    ...(transactionId && { transactionId }),
  })
}

/** The block number goes into the signed request with which the listener resumes. */
function eventOf(
  { blockNumber, transactionId, eventName, payload }: Record<string, never>,
  chaincodeName: string,
): ChaincodeEvent {
  const isValid =
    Number.isSafeInteger(blockNumber) && blockNumber! >= 0 && typeof transactionId === 'string' && HASH.test(transactionId)
  if (!isValid) throw new Error('an event is malformed')
  return { blockNumber: blockNumber!, transactionId, chaincodeName, eventName: String(eventName), payload: fromBase64(payload!) }
}

/** Yields the server-sent events of a response, which are separated by empty lines. */
async function* messagesOf(body: Response['body']): AsyncGenerator<string> {
  const decoder = new TextDecoder()
  let rest = ''
  for await (const chunk of chunksOf(body)) {
    const text = decoder.decode(chunk, { stream: true })
    rest += text
    if (rest.length > 2 * MAX_RESPONSE_BYTES) throw new Error('an event is too large')
    if (!text.includes('\n')) continue
    const messages = rest.split('\n\n')
    rest = messages.pop()!
    yield* messages
  }
}

/** Safari cannot iterate over a stream. */
async function* chunksOf(body: Response['body']): AsyncGenerator<Uint8Array> {
  if (body === null) return
  const reader = body.getReader()
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value
  } finally {
    reader.cancel().catch(() => {})
  }
}
