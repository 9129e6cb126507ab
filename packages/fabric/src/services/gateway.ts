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
  SubmitResponse,
} from '@heddle/api/model'
import {
  EventsProgress,
  HEARTBEAT_INTERVAL_MS,
  IdentityProof,
  PROVE_IDENTITY,
  proofMessage,
  SESSION,
  Status,
  seenIn,
  traceparentIn,
} from '@heddle/client/protocol'
import { systemClock } from '@heddle/sdk'
import { Deadlines, type PeerApi, within } from '@heddle/sdk/host'
import type { Call, Methods, StreamCall, UnaryMethod } from '../grpc/method.ts'
import { GrpcStatus } from '../grpc/status.ts'
import { decoding, invalid } from './decoding.ts'
import { EventBatch } from './event-batch.ts'
import { withExactError } from './exact-error.ts'
import { type AddressOf, endorseStatus, evaluateStatus, readStatus, submitStatus } from './gateway-status.ts'
import { ENDORSE_TIMEOUT_MS, MAX_NAMED_ORGANIZATIONS, SUBMIT_TIMEOUT_MS } from './limits.ts'
import { identifySigner, ProposalFacts } from './proposal-facts.ts'
import { SharedSignals } from './shared-signals.ts'

/** The organizations are the only repeated field of an EndorseRequest or an EvaluateRequest. */
const ORGANIZATION_LIMITS = { ...requestDecodeLimits, maxElements: MAX_NAMED_ORGANIZATIONS }

/**
 * Returns the gateway.Gateway service of one peer, which the Fabric Gateway client libraries use.
 *
 * @param concurrency the maximum number of concurrent calls of each method
 */
export function gatewayService(peer: PeerApi, addressOf: AddressOf, concurrency: number): Methods {
  const service = new GatewayHandler(peer, addressOf)
  const setting = 'limits.concurrentGatewayCalls'
  const unary = (handle: UnaryMethod['handle']): UnaryMethod => ({ kind: 'unary', concurrency, setting, handle })
  const reading = (handle: UnaryMethod['handle']): UnaryMethod =>
    unary((request, call) => handle(request, call).catch((error) => Promise.reject(withExactError(readStatus(error), error))))
  const methods = {
    '/gateway.Gateway/Evaluate': unary((request, call) => service.evaluate(request, call)),
    '/gateway.Gateway/Endorse': unary((request, call) => service.endorse(request, call)),
    '/gateway.Gateway/Submit': unary((request, call) => service.submit(request, call)),
    '/gateway.Gateway/CommitStatus': reading((request, call) => service.commitStatus(request, call)),
  }
  const prove = reading((request, call) => service.proveIdentity(request, call))
  return {
    ...methods,
    [SESSION]: { kind: 'session', concurrency, setting, methods: { ...methods, [PROVE_IDENTITY]: prove } },
    '/gateway.Gateway/ChaincodeEvents': {
      kind: 'stream',
      concurrency,
      setting,
      open(call) {
        let isRequested = false
        return {
          message(request) {
            if (isRequested) throw invalid('a stream of chaincode events takes only one request')
            isRequested = true
            call.inTurn(request.length, () =>
              service.events(request, call).then(
                () => call.end(),
                (error) => call.end(withExactError(readStatus(error), error)),
              ),
            )
          },
          halfClosed: () => {},
        }
      },
    },
  }
}

class GatewayHandler {
  private readonly peer: PeerApi
  private readonly addressOf: AddressOf
  private readonly signals = new SharedSignals()
  private readonly endorseDeadlines = new Deadlines(systemClock, ENDORSE_TIMEOUT_MS)
  private readonly submitDeadlines = new Deadlines(systemClock, SUBMIT_TIMEOUT_MS)

  constructor(peer: PeerApi, addressOf: AddressOf) {
    this.peer = peer
    this.addressOf = addressOf
  }

  async evaluate(bytes: Uint8Array, call: Call): Promise<Uint8Array> {
    const request = decoding('EvaluateRequest', () => EvaluateRequest.decode(bytes, ORGANIZATION_LIMITS))
    const { proposedTransaction: signed, targetOrganizations: named } = request
    const unpacking = 'failed to unpack transaction proposal'
    if (signed === undefined || signed.proposalBytes.length === 0) throw invalid(`${unpacking}: a signed proposal is required`)
    const facts = decoding(unpacking, () => new ProposalFacts(signed.proposalBytes))
    if (facts.channel === '') throw invalid(`${unpacking}: no channel id provided`)
    if (facts.chaincode === '') throw invalid(`${unpacking}: no chaincode name is provided, channel id [${facts.channel}]`)
    if (call.isAnonymous) await identifySigner(call, this.peer, signed)
    const evaluating = this.peer.gateway.evaluate(proposalCall(signed, facts, named, call, bytes), undefined)
    const result = await inTime(this.endorseDeadlines, evaluating, 'evaluate timeout expired').catch((error) =>
      Promise.reject(withExactError(evaluateStatus(error, facts, named.length > 0, this.addressOf), error)),
    )
    call.checkResponse(result.payload.length)
    return EvaluateResponse.encode({ result })
  }

  async endorse(bytes: Uint8Array, call: Call): Promise<Uint8Array> {
    const request = decoding('EndorseRequest', () => EndorseRequest.decode(bytes, ORGANIZATION_LIMITS))
    const { proposedTransaction: signed, endorsingOrganizations: named } = request
    if (signed === undefined || signed.proposalBytes.length === 0)
      throw invalid('the proposed transaction must contain a signed proposal')
    const facts = decoding('error unmarshalling Proposal', () => new ProposalFacts(signed.proposalBytes))
    if (call.isAnonymous) await identifySigner(call, this.peer, signed)
    const endorsing = this.peer.gateway.endorse(proposalCall(signed, facts, named, call, bytes), undefined)
    const prepared = await inTime(
      this.endorseDeadlines,
      endorsing,
      'endorsement timeout expired while collecting endorsements',
    ).catch((error) => Promise.reject(withExactError(endorseStatus(error, facts, named, this.addressOf), error)))
    call.checkResponse(prepared.payload.length)
    return EndorseResponse.encode({ preparedTransaction: { payload: prepared.payload } })
  }

  async submit(bytes: Uint8Array, call: Call): Promise<Uint8Array> {
    const {
      preparedTransaction: envelope,
      channelId,
      transactionId,
    } = decoding('SubmitRequest', () => SubmitRequest.decode(bytes))
    if (envelope === undefined) throw invalid('a prepared transaction is required')
    if (envelope.signature.length === 0) throw invalid('prepared transaction must be signed')
    const { payload, signature } = envelope
    const { problems } = call
    const traceparent = traceparentIn(bytes) ?? call.traceparent
    // An envelope does not identify the connection, because every member can copy one from a block.
    const submitting = this.signals.run(call.cancellation, (signal) =>
      this.peer.gateway.submit(
        { channel: channelId, transactionId, payload, signature, acceptsQueued: !call.wantsExactError, problems, traceparent },
        signal,
      ),
    )
    await inTime(this.submitDeadlines, submitting, 'submit timeout expired while broadcasting to ordering service').catch(
      (error) => Promise.reject(withExactError(submitStatus(error, channelId, this.addressOf), error)),
    )
    return SubmitResponse.encode({})
  }

  async commitStatus(bytes: Uint8Array, call: Call): Promise<Uint8Array> {
    const { request, signature } = decoding('SignedCommitStatusRequest', () => SignedCommitStatusRequest.decode(bytes))
    if (request.length === 0) throw invalid('a commit status request is required')
    const decoded = decoding('invalid status request', () => CommitStatusRequest.decode(request))
    const { channelId: channel, transactionId } = decoded
    // In a session, a proof stands in for the identity and signature of each request. All other checks are made again.
    const proven = signature.length === 0 ? call.session?.identities.get(channel) : undefined
    const identity = proven ?? decoded.identity
    if (identity.length === 0) throw invalid('no identity provided')
    if (channel === '') throw invalid('no channel ID provided')
    if (transactionId === '') throw invalid('transaction ID should not be empty')
    const reader = proven
      ? await this.peer.authorizeProven('gateway/CommitStatus', channel, proven)
      : await this.peer.authorize('gateway/CommitStatus', channel, { identity, data: request, signature })
    // The transaction may never be committed, so the call counts as waiting.
    call.markWaiting(reader)
    const { code, blockNumber } = await this.peer.gateway.commitStatus({ channel, transactionId, identity }, call.cancellation)
    return CommitStatusResponse.encode({ result: code, blockNumber })
  }

  async proveIdentity(bytes: Uint8Array, call: Call): Promise<Uint8Array> {
    const { nonce, identities } = call.session!
    const { channel, identity, signature } = decoding('IdentityProof', () => IdentityProof.decode(bytes))
    const data = proofMessage(nonce, channel, identity)
    const reader = await this.peer.authorize('gateway/CommitStatus', channel, { identity, data, signature })
    call.identify(reader)
    identities.set(channel, reader.bytes)
    return new Uint8Array(0)
  }

  async events(bytes: Uint8Array, call: StreamCall): Promise<void> {
    const { request, signature } = decoding('SignedChaincodeEventsRequest', () => SignedChaincodeEventsRequest.decode(bytes))
    if (request.length === 0) throw invalid('a chaincode events request is required')
    const decoded = decoding('invalid chaincode events request', () => ChaincodeEventsRequest.decode(request))
    const { identity, channelId: channel, chaincodeId: chaincode, startPosition, afterTransactionId } = decoded
    if (identity.length === 0) throw invalid('no identity provided')
    if (channel === '') throw invalid('no channel ID provided')
    if (chaincode === '') throw invalid('no chaincode name provided')
    if (startPosition?.oldest !== undefined || startPosition?.newest !== undefined) throw invalid('invalid start position type')
    call.markWaiting(await this.peer.authorize('gateway/ChaincodeEvents', channel, { identity, data: request, signature }))
    const startBlock = startPosition?.specified === undefined ? undefined : Number(startPosition.specified.number)
    // This also keeps a proxy from ending a quiet stream.
    let progress = {}
    const sendProgress = () => call.send(EventsProgress.encode(progress))
    using _ = call.wantsExactError ? setInterval(sendProgress, HEARTBEAT_INTERVAL_MS).unref() : undefined
    const batch = new EventBatch(call)
    const position = {
      onProgress: (nextBlock: number, previousHash: Uint8Array = new Uint8Array(0)) => {
        batch.send()
        const isFirst = !('nextBlock' in progress)
        progress = { nextBlock, previousHash }
        // A listener that has named no start cannot resume until it knows where the stream began.
        if (isFirst && startBlock === undefined && call.wantsExactError) sendProgress()
      },
      channel,
      chaincode,
      identity,
      startBlock,
      seen: decoding('SignedChaincodeEventsRequest', () => seenIn(bytes)),
      afterTransactionId: afterTransactionId === '' ? undefined : afterTransactionId,
    }
    for await (const event of this.peer.gateway.chaincodeEvents(position, call.signal)) {
      batch.add(event)
      if (batch.mustWait) await batch.drained()
      if (call.signal.aborted) return
    }
  }
}

function proposalCall(
  { proposalBytes, signature }: SignedProposal,
  facts: ProposalFacts,
  named: readonly string[],
  call: Call,
  request: Uint8Array,
) {
  const { channel, chaincode, transactionId } = facts
  const { cancellation, problems, timeLeft: timeout } = call
  const traceparent = traceparentIn(request) ?? call.traceparent
  const organizations = named.length === 0 ? undefined : named
  const avoidConflicts = !call.allowsConflicts
  return {
    channel,
    chaincode,
    transactionId,
    proposalBytes,
    signature,
    organizations,
    avoidConflicts,
    timeout,
    cancellation,
    problems,
    traceparent,
  }
}

/** Fails a call that exceeds the service's timeout. The gRPC server enforces the client's own deadline. */
function inTime<T>(deadlines: Deadlines, work: Promise<T>, message: string): Promise<T> {
  return within(
    deadlines,
    undefined,
    () => work,
    () => new GrpcStatus(Status.DEADLINE_EXCEEDED, message),
  )
}
