import { randomBytes } from 'node:crypto'
import {
  bytes,
  ChaincodeEventsRequest,
  ChaincodeEventsResponse,
  CommitStatusRequest,
  CommitStatusResponse,
  decoded,
  EndorseRequest,
  EndorseResponse,
  EvaluateRequest,
  EvaluateResponse,
  embed,
  enumeration,
  HeaderType,
  message,
  repeated,
  SeekInfo,
  SignedChaincodeEventsRequest,
  SignedCommitStatusRequest,
  SubmitRequest,
  TxPvtReadWriteSet,
  uint64,
} from '@heddle/api/model'
import { Block, type ChaincodeEvent, EventsError, type GatewayConnection } from '@heddle/sdk'
import {
  type Cancellation,
  type CommitOutcome,
  type EventsCall,
  type PreparedTransaction,
  type ProposalCall,
  preparedTransaction,
  type StatusCall,
  type SubmitCall,
  signedEnvelope,
} from '@heddle/sdk/host'
import type { BlockWithWriteSets, StepTimeouts } from '@heddle/sdk/types'
import { ALLOW_CONFLICTS } from '../grpc/method.ts'
import type { GrpcChannel } from './grpc-channel.ts'
import { DEADLINE_FACTOR } from './limits.ts'
import { stepError } from './step-errors.ts'

const METHODS = { evaluate: 'Evaluate', endorse: 'Endorse', submit: 'Submit', commitStatus: 'CommitStatus' }

const PrivateDataEntry = message('protos.BlockAndPrivateData.Entry', { txNumber: uint64(1), sets: embed(2, TxPvtReadWriteSet) })
const PrivateBlock = message('protos.BlockAndPrivateData', { block: bytes(1), entries: repeated(embed(2, PrivateDataEntry)) })
/** It leaves the block as bytes, which `Block` decodes lazily. */
const Delivered = message('protos.DeliverResponse', { status: enumeration(1), block: bytes(2), private: embed(4, PrivateBlock) })

/** The connection of one gateway to the services gateway.Gateway and protos.Deliver of a Heddle or Fabric peer. */
export class GrpcGateway implements GatewayConnection {
  readonly channels: readonly string[]
  readonly hasUnlistedChannels: boolean
  private readonly peer: GrpcChannel
  private readonly timeouts: StepTimeouts

  constructor(peer: GrpcChannel, channels: readonly string[], hasUnlistedChannels: boolean, timeouts: StepTimeouts) {
    this.peer = peer
    this.channels = channels
    this.hasUnlistedChannels = hasUnlistedChannels
    this.timeouts = timeouts
  }

  evaluate(call: ProposalCall, signal: AbortSignal | undefined): Promise<PreparedTransaction['response']> {
    const request = EvaluateRequest.encode({ ...proposed(call), targetOrganizations: call.organizations ?? [] })
    return this.unary('evaluate', call.transactionId, request, signal, (response) => {
      const { result } = EvaluateResponse.decode(response)
      if (result === undefined) throw new Error('the response has no result')
      return result
    })
  }

  endorse(call: ProposalCall, signal: AbortSignal | undefined): Promise<PreparedTransaction> {
    const request = EndorseRequest.encode({ ...proposed(call), endorsingOrganizations: call.organizations ?? [] })
    return this.unary(
      'endorse',
      call.transactionId,
      request,
      signal,
      (response) =>
        preparedTransaction(
          call,
          decoded(() => EndorseResponse.decode(response))?.preparedTransaction?.payload ?? new Uint8Array(0),
        ),
      call.avoidConflicts === false ? ALLOW_CONFLICTS : undefined,
    )
  }

  submit({ channel, transactionId, payload, signature }: SubmitCall, signal: AbortSignal | undefined): Promise<void> {
    const request = SubmitRequest.encode({ channelId: channel, transactionId, preparedTransaction: { payload, signature } })
    return this.unary('submit', transactionId, request, signal, () => {})
  }

  commitStatus(
    { channel, transactionId, identity, sign }: StatusCall,
    cancellation: Cancellation | undefined,
  ): Promise<CommitOutcome> {
    const request = CommitStatusRequest.encode({ channelId: channel, transactionId, identity })
    const signed = sign!(request).then((signature) => SignedCommitStatusRequest.encode({ request, signature }))
    return this.unary('commitStatus', transactionId, signed, cancellation?.signal, (response) => {
      const { result, blockNumber } = CommitStatusResponse.decode(response)
      return { code: result, blockNumber: Number(blockNumber) }
    })
  }

  chaincodeEvents(call: EventsCall & { readonly chaincode: string }, signal: AbortSignal): AsyncIterable<ChaincodeEvent> {
    const { channel: channelId, chaincode: chaincodeId, identity, afterTransactionId = '', sign } = call
    const request = ChaincodeEventsRequest.encode({
      channelId,
      chaincodeId,
      identity,
      startPosition: startOf(call),
      afterTransactionId,
    })
    const signed = async () => SignedChaincodeEventsRequest.encode({ request, signature: await sign!(request) })
    return this.stream('/gateway.Gateway/ChaincodeEvents', signed, signal, function* (response) {
      const { blockNumber, events } = ChaincodeEventsResponse.decode(response)
      for (const { txId: transactionId, chaincodeId: chaincodeName, eventName, payload } of events)
        yield { blockNumber: Number(blockNumber), transactionId, chaincodeName, eventName, payload }
    })
  }

  async *blocks(call: EventsCall, signal: AbortSignal): AsyncIterable<Block> {
    for await (const { block } of this.deliver('Deliver', call, signal)) yield block
  }

  blocksWithWriteSets(call: EventsCall, signal: AbortSignal): AsyncIterable<BlockWithWriteSets> {
    return this.deliver('DeliverWithPrivateData', call, signal)
  }

  gatewayClosed(): void {
    this.peer.close()
  }

  private deliver(method: string, call: EventsCall, signal: AbortSignal): AsyncIterable<BlockWithWriteSets> {
    const { channel, identity, sign } = call
    const seek = SeekInfo.encode({ start: startOf(call), stop: { specified: { number: Number.MAX_SAFE_INTEGER } } })
    const signed = () => {
      const seed = { timestamp: Date.now(), nonce: randomBytes(24), tlsCertHash: this.peer.tlsCertHash }
      return signedEnvelope(HeaderType.DELIVER_SEEK_INFO, channel, seek, { identity, sign: sign! }, seed)
    }
    return this.stream(`/protos.Deliver/${method}`, signed, signal, (response) => [deliveredBlock(response, channel)])
  }

  private async unary<T>(
    step: keyof StepTimeouts,
    transactionId: string,
    request: Uint8Array | Promise<Uint8Array>,
    signal: AbortSignal | undefined,
    decode: (response: Uint8Array) => T,
    flag?: string,
  ): Promise<T> {
    try {
      const timeoutMs = this.timeouts[step] * DEADLINE_FACTOR
      return decode(await this.peer.unary(`/gateway.Gateway/${METHODS[step]}`, await request, timeoutMs, signal, flag))
    } catch (error) {
      throw stepError(step, error, this.peer.name, transactionId)
    }
  }

  private async *stream<T>(
    path: string,
    request: () => Promise<Uint8Array>,
    signal: AbortSignal,
    decode: (response: Uint8Array) => Iterable<T>,
  ): AsyncGenerator<T, void, undefined> {
    try {
      for await (const response of this.peer.stream(path, await request(), signal))
        for (const item of decode(response)) {
          if (signal.aborted) return
          yield item
        }
      // Only the client ends a stream. An application must not mistake a stopping peer for that.
      throw new Error('the peer ended the stream')
    } catch (error) {
      if (!signal.aborted) throw stepError('events', error, this.peer.name)
    }
  }
}

function proposed({ channel, transactionId, proposalBytes, signature }: ProposalCall) {
  return { channelId: channel, transactionId, proposedTransaction: { proposalBytes, signature } }
}

function startOf({ startBlock }: EventsCall) {
  return startBlock === undefined ? { nextCommit: {} } : { specified: { number: startBlock } }
}

function deliveredBlock(response: Uint8Array, channel: string): BlockWithWriteSets {
  const delivered = Delivered.decode(response)
  const { status, private: { block, entries } = { block: delivered.block, entries: [] } } = delivered
  if (block.length === 0) {
    const code = status >= 400 && status < 500 ? 'EVENTS_REFUSED' : 'EVENTS_UNAVAILABLE'
    throw new EventsError(code, `the peer ended the blocks of channel ${channel} with status ${status}`, { channel, status })
  }
  const writeSets = entries.flatMap(({ txNumber, sets }) =>
    (sets?.nsPvtRwset ?? []).flatMap(({ namespace, collectionPvtRwset }) =>
      collectionPvtRwset.map(({ collectionName: collection, rwset }) => ({
        txNumber: Number(txNumber),
        namespace,
        collection,
        rwset,
      })),
    ),
  )
  // Fabric sends the entries of its map in any order.
  return { block: Block.decode(block), writeSets: writeSets.sort((a, b) => a.txNumber - b.txNumber) }
}
