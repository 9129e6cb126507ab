import type { Identity } from '@heddle/api'
import type { Block, EnvelopeView } from '@heddle/api/ledger'
import type { Ordered } from '@heddle/api/ordering-service'
import { notRunning } from '@heddle/core/internal/node/errors'
import type { OrdererNode } from '@heddle/core/internal/node/orderer-node'
import type { OrderingHost } from '@heddle/core/internal/order/ordering-host'

/** The calls that an orderer answers for remote clients, independent of the wire protocol. */
export class OrdererApi {
  readonly name: string
  readonly mspId: string
  private readonly node: () => OrdererNode | undefined

  /** @internal */
  constructor(name: string, mspId: string, node: () => OrdererNode | undefined) {
    this.name = name
    this.mspId = mspId
    this.node = node
  }

  /** The channels that the orderer serves. */
  get channels(): readonly string[] {
    return this.node()?.channelNames ?? []
  }

  /**
   * Submits an envelope. Resolves when it is in a durable block.
   * @throws OrderError, NodeError NODE_STOPPED, NODE_UNKNOWN_CHANNEL
   */
  async broadcast(channel: string, envelope: EnvelopeView, signal?: AbortSignal): Promise<Ordered> {
    return this.host(channel).broadcast(envelope, signal)
  }

  /**
   * Yields the blocks that a signed DELIVER_SEEK_INFO envelope requests, for as long as the signer may read them.
   * @param onAuthorized called with the signer's identity once it is authorized
   * @throws OrderError (at the first read), NodeError NODE_STOPPED, NODE_UNKNOWN_CHANNEL
   */
  deliver(
    channel: string,
    envelope: Uint8Array,
    signal: AbortSignal,
    onAuthorized?: (reader: Identity) => void,
  ): AsyncGenerator<Block, void, undefined> {
    return this.host(channel).deliverTo(envelope, signal, onAuthorized)
  }

  /**
   * Returns a durable block without access control, for operators; undefined at or above the height.
   *
   * @throws NodeError
   */
  async block(channel: string, at: number | 'newest' | 'oldest' | 'config'): Promise<Block | undefined> {
    return this.host(channel).block(at)
  }

  private host(channel: string): OrderingHost {
    const node = this.node()
    if (node === undefined) throw notRunning('orderer', this.name)
    const found = node.channel(channel)
    if (found !== undefined) return found
    throw node.missingChannelError(channel)
  }
}
