import { randomBytes } from 'node:crypto'
import { type Signer } from '@heddle/api/identity'
import { Block } from '@heddle/api/ledger'
import {
  BroadcastResponse,
  bytes,
  embed,
  enumeration,
  Status as FabricStatus,
  HeaderType,
  type Infer,
  type Input,
  message,
  ProposalResponse,
  repeated,
  requestDecodeLimits,
  SeekBehavior,
  SeekContentType,
  SeekInfo,
  TxPvtReadWriteSet,
  uint64,
} from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import { TransportError } from '@heddle/api/transport'
import { messageOf } from '@heddle/api/utilities'
import { Status } from '@heddle/client/protocol'
import type { PrivateWriteSet } from '@heddle/core'
import { ChaincodeError } from '@heddle/sdk'
import { type ForeignNode, type PeerState, signedEnvelope, type WriteSetDigest } from '@heddle/sdk/host'
import type { GrpcStatus } from '../grpc/status.ts'
import type { NodeConnection } from './connections.ts'
import { MAX_PULLED_SETS, MAX_STATUS_BYTES, REQUEST_TIMEOUT_MS } from './limits.ts'

export interface FabricNodeDeps {
  readonly channel: string
  readonly role: 'peer' | 'orderer'
  /** Its name in errors. */
  readonly name: string
  readonly signer: () => Signer
  readonly connect: () => Promise<NodeConnection>
  /** What only gossip offers. A follower does without it. */
  readonly gossip?: Pick<ForeignNode, 'state' | 'push' | 'pull'> | undefined
}

const PrivateEntry = message('protos.BlockAndPrivateData.Entry', { txNumber: uint64(1), sets: embed(2, TxPvtReadWriteSet) })
/** Both kinds of DeliverResponse, with the block left as bytes. */
const Delivered = message('heddle.Delivered', {
  status: enumeration(1),
  block: bytes(2),
  privateData: embed(4, message('protos.BlockAndPrivateData', { entries: repeated(embed(2, PrivateEntry)) })),
})

/** How Fabric's endorser says that it cannot run a chaincode (core/chaincode/lifecycle/endorsement_info.go). */
const NOT_RUNNING = /^make sure the chaincode \S+ has been successfully defined/

/** Calls the services of one of Fabric's peers or orderers on one channel. The port documents the members. */
export class FabricNode implements ForeignNode {
  height: number | undefined

  constructor(private readonly deps: FabricNodeDeps) {}

  async *blocks(seek: SeekInfo, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    const first = seek.start?.specified?.number
    // Fabric's refusal would not have the height, and would be logged there as a warning.
    if (first !== undefined && seek.behavior === SeekBehavior.FAIL_IF_NOT_READY) {
      const height = (await this.newest(signal)).number + 1
      if (first >= height) throw new OrderError('ORDER_BLOCK_NOT_FOUND', `${this.deps.name} has ${height} blocks`, { height })
    }
    for await (const { block } of this.deliver('Deliver', seek, signal)) yield block
  }

  async newest(signal?: AbortSignal): Promise<Block> {
    const block = await this.block('newest', SeekContentType.HEADER_WITH_SIG, signal)
    this.height = block.number + 1
    return block
  }

  /** Waits for one block. */
  async block(at: number | 'newest', contentType: number = SeekContentType.BLOCK, signal?: AbortSignal): Promise<Block> {
    return Block.decode((await this.deliverOne('Deliver', at, contentType, signal)).block)
  }

  async reach(height: number, signal?: AbortSignal): Promise<void> {
    if (height > 0 && height <= (this.height ?? 0)) return
    // Fabric waits only for its next block, and refuses a request for a later one.
    for (let next = (await this.newest(signal)).number + 1; next < height; this.height = ++next)
      await this.block(next, SeekContentType.HEADER_WITH_SIG, signal)
  }

  async broadcast(envelope: Uint8Array, signal?: AbortSignal): Promise<void> {
    const { name, connect } = this.deps
    const { grpc } = await connect()
    const { status, info } = await grpc
      .unary('/orderer.AtomicBroadcast/Broadcast', envelope, { signal: inTime(signal), maxBytes: MAX_STATUS_BYTES })
      .then((response) => BroadcastResponse.decode(response))
      .catch((cause: unknown) => {
        throw new OrderError('ORDER_OUTCOME_UNKNOWN', `${name} did not answer: ${messageOf(cause)}`, {}, { cause })
      })
    if (status !== FabricStatus.SUCCESS)
      throw new OrderError(refusalCode(status, info), `${name} responded with ${status}: ${info.slice(0, 500)}`, { status })
  }

  async endorse({ bytes: proposal }: { readonly bytes: Uint8Array }): Promise<ProposalResponse> {
    const { grpc } = await this.deps.connect()
    const answer = await grpc.unary('/protos.Endorser/ProcessProposal', proposal, { signal: inTime() }).then(
      (response) => ProposalResponse.decode(response, requestDecodeLimits),
      (error: GrpcStatus) => {
        // Go's servers report a rejected proposal, and also their limit on concurrent calls, as UNKNOWN.
        if (error.status !== Status.UNKNOWN || error.message.startsWith('too many requests')) throw this.lost(error)
        return ProposalResponse.create({ response: { status: 500, message: error.message } })
      },
    )
    const { message: text = '' } = answer.response ?? {}
    if (answer.payload.length === 0 && NOT_RUNNING.test(text))
      throw new ChaincodeError('CHAINCODE_NOT_INSTALLED', text.slice(0, 500))
    return answer
  }

  async state(): Promise<PeerState | undefined> {
    return this.deps.gossip?.state()
  }

  async push(...call: Parameters<ForeignNode['push']>): Promise<void> {
    if (this.deps.gossip === undefined) throw new TransportError('TRANSPORT_NO_SERVICE', 'a follower sends no private data')
    return this.deps.gossip.push(...call)
  }

  /** A follower reads the values of one block as a client does. */
  async pull(digests: readonly WriteSetDigest[], signal?: AbortSignal): Promise<readonly (readonly Uint8Array[])[]> {
    if (this.deps.gossip !== undefined) return this.deps.gossip.pull(digests.slice(0, MAX_PULLED_SETS), signal)
    const { blockNumber } = digests[0]!
    const end = digests.findIndex((each) => each.blockNumber !== blockNumber)
    const { privateData } = await this.deliverOne('DeliverWithPrivateData', Number(blockNumber), SeekContentType.BLOCK, signal)
    const byNumber = new Map(privateData?.entries.map(({ txNumber, sets }) => [txNumber, sets]))
    return digests
      .slice(0, end < 0 ? undefined : end)
      .map(({ txNumber, namespace, collection }) =>
        writeSetsIn(byNumber.get(txNumber)).flatMap((set) =>
          set.namespace === namespace && set.collection === collection ? [set.rwset] : [],
        ),
      )
  }

  private async deliverOne(method: string, at: number | 'newest', contentType: number, signal: AbortSignal | undefined) {
    const position = at === 'newest' ? { newest: {} } : { specified: { number: at } }
    const responses: Infer<typeof Delivered>[] = []
    for await (const response of this.deliver(method, { start: position, stop: position, contentType }, inTime(signal)))
      if (responses.push(response) > 1) break
    return responses[0] ?? Promise.reject(this.lost(new Error('it sent no block')))
  }

  private async *deliver(method: string, seek: Input<SeekInfo>, signal: AbortSignal | undefined) {
    const { name, role, channel, connect, signer } = this.deps
    const { grpc, certificateHash } = await connect()
    const seed = { timestamp: Date.now(), nonce: randomBytes(24), tlsCertHash: certificateHash }
    const request = await signedEnvelope(HeaderType.DELIVER_SEEK_INFO, channel, SeekInfo.encode(seek), signer(), seed)
    let status = 0
    try {
      for await (const bytes of grpc.stream(
        `/${role === 'peer' ? 'protos.Deliver' : 'orderer.AtomicBroadcast'}/${method}`,
        request,
        { signal },
      )) {
        if (status !== 0) break
        const response = Delivered.decode(bytes)
        status = response.status
        if (status === 0) yield response
      }
    } catch (error) {
      throw this.lost(error)
    }
    if (status === FabricStatus.SUCCESS) return
    const code = status === FabricStatus.FORBIDDEN ? 'ORDER_FORBIDDEN' : 'ORDER_UNAVAILABLE'
    throw new OrderError(code, `${name} refused to deliver the blocks of ${channel} with status ${status}`, { status })
  }

  private lost(cause: unknown): TransportError {
    const data = { status: (cause as Partial<GrpcStatus>).status }
    return new TransportError('TRANSPORT_UNREACHABLE', `${this.deps.name} did not answer: ${messageOf(cause)}`, data, { cause })
  }
}

/** Returns the write sets of one transaction. */
export function writeSetsIn(transaction: TxPvtReadWriteSet | undefined): PrivateWriteSet[] {
  return (transaction?.nsPvtRwset ?? []).flatMap(({ namespace, collectionPvtRwset }) =>
    collectionPvtRwset.map(({ collectionName: collection, rwset }) => ({ namespace, collection, rwset })),
  )
}

function inTime(signal?: AbortSignal): AbortSignal {
  return AbortSignal.any([AbortSignal.timeout(REQUEST_TIMEOUT_MS), ...(signal ? [signal] : [])])
}

/** The statuses and phrases are those of Fabric's orderer/common/broadcast and msgprocessor. */
function refusalCode(status: number, info: string): OrderError['code'] {
  if (/maintenance mode/.test(info)) return 'ORDER_MAINTENANCE'
  if (info.startsWith('ORDER_DEADLINE_PASSED')) return 'ORDER_DEADLINE_PASSED'
  if (status === FabricStatus.FORBIDDEN) return 'ORDER_FORBIDDEN'
  if (status === FabricStatus.NOT_FOUND || /channel does not exist|no Raft leader|^ORDER_UNAVAILABLE/.test(info))
    return 'ORDER_UNAVAILABLE'
  // A follower may have forwarded the envelope before it failed, and a BFT orderer refuses one that it already has.
  if (status >= FabricStatus.INTERNAL_SERVER_ERROR) return 'ORDER_OUTCOME_UNKNOWN'
  if (status === FabricStatus.REQUEST_ENTITY_TOO_LARGE || /exceeds maximum allowed/.test(info)) return 'ORDER_TOO_LARGE'
  return /config update/.test(info) ? 'ORDER_CONFIG_REFUSED' : 'ORDER_MALFORMED_ENVELOPE'
}
