import { EnvelopeView } from '@heddle/api/ledger'
import { BroadcastResponse, DecodeError, Status as FabricStatus, SerializedIdentity, sha256Hex } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import { HeddleError } from '@heddle/sdk'
import type { OrdererApi } from '@heddle/sdk/host'
import type { Methods, StreamCall, StreamReceiver } from '../grpc/method.ts'
import { BROADCAST_CONCURRENCY, MAX_IN_FLIGHT_BYTES, MAX_IN_FLIGHT_ENVELOPES } from './limits.ts'

/**
 * Returns the Broadcast method of orderer.AtomicBroadcast. Clients may pipeline envelopes, and responses are sent in
 * the same order. SUCCESS is a stronger guarantee than in Fabric: the envelope is in a durable block.
 */
export function broadcastService(orderer: OrdererApi): Methods {
  return {
    '/orderer.AtomicBroadcast/Broadcast': {
      kind: 'stream',
      concurrency: BROADCAST_CONCURRENCY,
      open: (call) => new BroadcastStream(call, orderer),
    },
  }
}

interface PendingEnvelope {
  readonly size: number
  response: Uint8Array | undefined
}

class BroadcastStream implements StreamReceiver {
  private readonly call: StreamCall
  private readonly orderer: OrdererApi
  private readonly pending: PendingEnvelope[] = []
  private bytes = 0
  private paused = false
  private awaitingDrain = false
  private closed = false
  private isAuthenticated = false

  constructor(call: StreamCall, orderer: OrdererApi) {
    this.call = call
    this.orderer = orderer
  }

  message(envelope: Uint8Array): void {
    const entry: PendingEnvelope = { size: envelope.length, response: undefined }
    this.pending.push(entry)
    this.bytes += entry.size
    if (this.pending.length >= MAX_IN_FLIGHT_ENVELOPES || this.bytes >= MAX_IN_FLIGHT_BYTES) {
      this.paused = true
      this.call.pause()
    }
    this.call.inTurn(envelope.length, async () => {
      entry.response = await this.order(envelope)
      this.flush()
    })
  }

  halfClosed(): void {
    this.closed = true
    if (this.pending.length === 0) this.call.end()
  }

  private async order(bytes: Uint8Array): Promise<Uint8Array> {
    try {
      const envelope = new EnvelopeView(bytes)
      if (!envelope.hasHeader) return NO_HEADER
      const { isCopy } = await this.orderer.broadcast(envelope.channelId, envelope)
      if (isCopy !== true) this.markAuthenticated(envelope.creator)
      return SUCCESS
    } catch (error) {
      return errorResponse(error)
    }
  }

  /**
   * Marks the stream as authenticated once an envelope is ordered. It may stay open for days, and anonymous streams
   * must not evict it.
   */
  private markAuthenticated(creator: Uint8Array): void {
    if (this.isAuthenticated) return
    this.isAuthenticated = true
    this.call.markWaiting({ mspId: mspOf(creator), id: sha256Hex(creator) })
  }

  /** Sends the available responses in order, up to the first envelope that is still pending. */
  private flush(): void {
    const { pending, call } = this
    let answered = 0
    for (; answered < pending.length; answered++) {
      const { response, size } = pending[answered]!
      if (response === undefined) break
      this.bytes -= size
      if (!call.send(response)) this.waitForReader()
    }
    if (answered > 0) pending.splice(0, answered)
    this.resume()
    if (this.closed && pending.length === 0) call.end()
  }

  /** Stops reading until the client reads. Otherwise, responses would accumulate for a client that only sends. */
  private waitForReader(): void {
    if (this.awaitingDrain) return
    this.awaitingDrain = true
    this.paused = true
    this.call.pause()
    void this.call.drained().then(() => {
      this.awaitingDrain = false
      this.resume()
    })
  }

  private resume(): void {
    const { pending, call } = this
    if (this.awaitingDrain) return
    if (this.paused && pending.length < MAX_IN_FLIGHT_ENVELOPES / 2 && this.bytes < MAX_IN_FLIGHT_BYTES / 2) {
      this.paused = false
      call.resume()
    }
  }
}

/** Returns an empty string for an identity that is not in Fabric's format, which a plugin may use. */
function mspOf(creator: Uint8Array): string {
  try {
    return SerializedIdentity.decode(creator).mspid
  } catch {
    return ''
  }
}

const NO_HEADER = BroadcastResponse.encode({ status: FabricStatus.BAD_REQUEST, info: 'the envelope has no header' })
const SUCCESS = BroadcastResponse.encode({ status: FabricStatus.SUCCESS })

function errorResponse(error: unknown): Uint8Array {
  const info = error instanceof HeddleError ? `${error.code}: ${messageOf(error)}` : 'internal error'
  return BroadcastResponse.encode({ status: broadcastStatus(error), info })
}

/** Follows Fabric's orderer/common/broadcast. A client fails over to another orderer on 5xx, but never on 4xx. */
export function broadcastStatus(error: unknown): number {
  if (error instanceof DecodeError) return FabricStatus.BAD_REQUEST
  if (!(error instanceof HeddleError)) return FabricStatus.INTERNAL_SERVER_ERROR
  switch (error.code) {
    case 'ORDER_FORBIDDEN':
    case 'ORDER_IDENTITY_EXPIRED':
      return FabricStatus.FORBIDDEN
    case 'NODE_UNKNOWN_CHANNEL':
      return FabricStatus.NOT_FOUND
    case 'ORDER_TOO_LARGE':
      return FabricStatus.REQUEST_ENTITY_TOO_LARGE
    default:
      return error.duty === 'fix-input' ? FabricStatus.BAD_REQUEST : FabricStatus.SERVICE_UNAVAILABLE
  }
}
