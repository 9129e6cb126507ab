import type { Identity } from '@heddle/api/identity'
import { type Block, EnvelopeView, TxValidationCode } from '@heddle/api/ledger'
import {
  BlockMetadataIndex,
  DecodeError,
  DeliverResponse,
  Status as FabricStatus,
  FilteredBlock,
  HeaderType,
  PeerDeliverResponse,
  requestDecodeLimits,
  sha256,
  Transaction,
  TxPvtReadWriteSet,
  varint,
} from '@heddle/api/model'
import type { BlockWriteSet } from '@heddle/core'
import { HeddleError } from '@heddle/sdk'
import type { OrdererApi, PeerApi } from '@heddle/sdk/host'
import type { Method, Methods, StreamCall } from '../grpc/method.ts'
import { withExactError } from './exact-error.ts'
import { readStatus } from './gateway-status.ts'
import { lengthDelimited } from './length-delimited.ts'
import { MAX_CLOCK_SKEW_MS, MAX_QUEUED_SEEKS, MAX_SEEK_BYTES } from './limits.ts'

export interface DeliverOptions {
  /** The node's wall clock, in milliseconds since the epoch. */
  readonly now: () => number
  /** Whether a seek must carry the hash of the client's TLS certificate, which prevents replay on another connection. */
  readonly bindTls: boolean
  /** The maximum number of concurrent streams of each method. */
  readonly concurrency: number
}

/** Yields the response for a block. The iteration goes on once the client has taken it. */
type Encode = (
  block: Block,
  channel: string,
  reader: Identity,
  signal: AbortSignal,
) => Iterable<Uint8Array> | AsyncIterable<Uint8Array>

type Open = (
  channel: string,
  envelope: Uint8Array,
  signal: AbortSignal,
  read: (reader: Identity) => void,
) => AsyncGenerator<Block, void, undefined>

/** Returns the protos.Deliver service of a peer, which serves full blocks, filtered blocks, and blocks with private data. */
export function peerDeliverService(peer: PeerApi, options: DeliverOptions): Methods {
  const status = (code: number): Uint8Array => PeerDeliverResponse.encode({ status: code })
  const deliver = (resource: 'event/Block' | 'event/FilteredBlock', encode: Encode): Method =>
    method((channel, envelope, signal, read) => peer.deliver(resource, channel, envelope, signal, read), encode, status, options)
  return {
    '/protos.Deliver/Deliver': deliver('event/Block', blockResponse),
    '/protos.Deliver/DeliverFiltered': deliver('event/FilteredBlock', filteredResponse),
    '/protos.Deliver/DeliverWithPrivateData': deliver('event/Block', async function* (block, channel, reader, signal) {
      for await (const writeSets of peer.privateData(channel, block.number, reader, signal))
        yield privateResponse(block, writeSets)
    }),
  }
}

/** Returns the Deliver method of orderer.AtomicBroadcast. */
export function ordererDeliverService(orderer: OrdererApi, options: DeliverOptions): Methods {
  const status = (code: number): Uint8Array => DeliverResponse.encode({ status: code })
  const open: Open = (channel, envelope, signal, read) => orderer.deliver(channel, envelope, signal, read)
  return { '/orderer.AtomicBroadcast/Deliver': method(open, blockResponse, status, options) }
}

function method(open: Open, encode: Encode, status: (code: number) => Uint8Array, options: DeliverOptions): Method {
  return {
    kind: 'stream',
    concurrency: options.concurrency,
    setting: 'limits.concurrentDeliverStreams',
    open: (call) => new DeliverStream(call, { open, encode, status, options }),
  }
}

/**
 * A deliver stream. Seeks are served sequentially and each ends with a status. As in Fabric, the first failure ends the
 * stream.
 */
class DeliverStream {
  private readonly call: StreamCall
  private readonly kind: {
    readonly open: Open
    readonly encode: Encode
    readonly status: (code: number) => Uint8Array
    readonly options: DeliverOptions
  }
  private readonly seeks: { readonly envelope: Uint8Array; readonly release: () => void }[] = []
  private serving = false
  private closed = false

  constructor(call: StreamCall, kind: DeliverStream['kind']) {
    this.call = call
    this.kind = kind
  }

  message(envelope: Uint8Array): void {
    // No seek is this large. An empty one is answered with BAD_REQUEST.
    const seek = envelope.length > MAX_SEEK_BYTES ? EMPTY : envelope
    this.seeks.push({ envelope: seek, release: this.call.retain(seek.length) })
    if (this.seeks.length >= MAX_QUEUED_SEEKS) this.call.pause()
    if (this.serving) return
    this.serving = true
    this.call.inTurn(0, () => void this.serve())
  }

  halfClosed(): void {
    this.closed = true
    if (!this.serving) this.call.end()
  }

  private async serve(): Promise<void> {
    const { call, kind } = this
    try {
      for (let seek = this.seeks.shift(); seek !== undefined && !call.signal.aborted; seek = this.seeks.shift()) {
        if (this.seeks.length < MAX_QUEUED_SEEKS) call.resume()
        const code = await this.seek(seek.envelope)
        seek.release()
        call.send(kind.status(code))
        if (code !== FabricStatus.SUCCESS) {
          call.end()
          return
        }
        await call.drained()
      }
      this.serving = false
      if (this.closed) call.end()
    } catch (error) {
      call.end(error)
    }
  }

  /** @returns the status that ends the seek */
  private async seek(envelope: Uint8Array): Promise<number> {
    const { call, kind } = this
    const { signal } = call
    let channel: string
    try {
      channel = this.channelOf(envelope)
    } catch (error) {
      if (error instanceof DecodeError || error instanceof BadSeek) return FabricStatus.BAD_REQUEST
      throw error
    }
    let reader: Identity | undefined
    const onAuthorized = (identity: Identity): void => {
      reader = identity
      call.markWaiting(identity)
    }
    try {
      for await (const block of kind.open(channel, envelope, signal, onAuthorized)) {
        await this.send(kind.encode(block, channel, reader!, signal))
        if (signal.aborted) break
      }
      return FabricStatus.SUCCESS
    } catch (error) {
      if (!(error instanceof HeddleError)) throw error
      // Only Heddle's client can get this error, and Fabric has no status for it.
      if (error.code === 'EVENTS_WRONG_LEDGER') throw withExactError(readStatus(error), error)
      return deliverStatus(error)
    }
  }

  /** This is a method of its own, so that a stream that waits for the next block does not keep its last response in memory. */
  private async send(responses: ReturnType<Encode>): Promise<void> {
    for await (const response of responses) if (!this.call.send(response)) await this.call.drained()
  }

  /** Applies the checks that Fabric makes before it looks up the channel (common/deliver), and returns the channel ID. */
  private channelOf(envelope: Uint8Array): string {
    const { bindTls, now } = this.kind.options
    const view = new EnvelopeView(envelope)
    const { channelId, timestamp, type } = view.channelHeader
    if (type !== HeaderType.DELIVER_SEEK_INFO || channelId === '') throw new BadSeek()
    const at = timestamp === undefined ? Number.NaN : Number(timestamp.seconds) * 1000 + timestamp.nanos / 1e6
    if (!(Math.abs(now() - at) <= MAX_CLOCK_SKEW_MS)) throw new BadSeek()
    if (bindTls) {
      const { tlsCertHash } = view.channelHeader
      const { clientCertificate } = this.call
      if (clientCertificate === undefined || Buffer.compare(sha256(clientCertificate), tlsCertHash) !== 0) throw new BadSeek()
    }
    return channelId
  }
}

class BadSeek extends Error {}

function deliverStatus(error: HeddleError): number {
  switch (error.code) {
    case 'ORDER_FORBIDDEN':
    case 'ORDER_IDENTITY_EXPIRED':
      return FabricStatus.FORBIDDEN
    case 'ORDER_BLOCK_NOT_FOUND':
    case 'LEDGER_BLOCK_PRUNED':
    case 'NODE_UNKNOWN_CHANNEL':
      return FabricStatus.NOT_FOUND
    default:
      return error.duty === 'fix-input' ? FabricStatus.BAD_REQUEST : FabricStatus.SERVICE_UNAVAILABLE
  }
}

// Responses are encoded once per block and shared by all readers in this process.
const blockResponse: Encode = (block) => [block.once(encodeBlockResponse)]
const filteredResponse: Encode = (block) => [block.once(encodeFilteredResponse)]

/** Both DeliverResponse types have the block in field 2. */
function encodeBlockResponse(block: Block): Uint8Array {
  return lengthDelimited(2, block.encode())
}

/** Encodes a response with a protos.BlockAndPrivateData: the block, and a map from transaction number to rwset.TxPvtReadWriteSet. */
function privateResponse(block: Block, writeSets: readonly BlockWriteSet[]): Uint8Array {
  const entries = [...Map.groupBy(writeSets, ({ txNumber }) => txNumber)].map(([txNumber, ofTransaction]) => {
    const nsPvtRwset = [...Map.groupBy(ofTransaction, ({ namespace }) => namespace)].map(([namespace, sets]) => ({
      namespace,
      collectionPvtRwset: sets.map(({ collection, rwset }) => ({ collectionName: collection, rwset })),
    }))
    const key = Uint8Array.of(1 << 3, ...varint(txNumber))
    return lengthDelimited(2, Buffer.concat([key, lengthDelimited(2, TxPvtReadWriteSet.encode({ nsPvtRwset }))]))
  })
  return lengthDelimited(4, Buffer.concat([lengthDelimited(1, block.encode()), ...entries]))
}

function encodeFilteredResponse(block: Block): Uint8Array {
  return PeerDeliverResponse.encode({ filteredBlock: filter(block) })
}

/** Follows Fabric's core/peer/deliverevents.go. Chaincode events are included without their payload. */
function filter(block: Block): FilteredBlock {
  const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
  let channelId = ''
  const filteredTransactions = block.data.flatMap((_, i) => {
    const view = block.envelope(i)
    const txValidationCode = flags[i] ?? 0
    try {
      const { type, txId: txid } = view
      channelId = view.channelId
      if (type !== HeaderType.ENDORSER_TRANSACTION) return { txid, type, txValidationCode, transactionActions: undefined }
      // An invalid transaction may consist of half a million empty actions. It is then treated as malformed.
      if (txValidationCode !== TxValidationCode.VALID) Transaction.decode(view.data, requestDecodeLimits)
      return { txid, type, txValidationCode, transactionActions: { chaincodeActions: eventsOf(view) } }
    } catch (error) {
      // A block may contain a malformed envelope. It was marked invalid, changed nothing, and has no usable transaction
      // ID.
      if (!(error instanceof DecodeError)) throw error
      return []
    }
  })
  return { channelId, number: block.number, filteredTransactions }
}

function eventsOf(view: EnvelopeView) {
  return view.transaction.actions
    .filter((action) => action.events.length > 0)
    .map(({ event: { chaincodeId, txId, eventName } }) => ({
      chaincodeEvent: { chaincodeId, txId, eventName, payload: EMPTY },
    }))
}

const EMPTY = new Uint8Array(0)
