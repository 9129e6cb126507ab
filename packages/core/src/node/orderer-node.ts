import type { DeliverEndpoint } from '@heddle/api/dissemination'
import type { Signer } from '@heddle/api/identity'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import type { Consenter } from '@heddle/api/ordering-service'
import { awaitAll } from '../concurrency/await-all.ts'
import type { BroadcastEndpoint } from '../gateway/broadcast/broadcast-endpoint.ts'
import { inject, injectable } from '../injection.ts'
import type { OrderingHost } from '../order/ordering-host.ts'
import { type NodeError, notRunning, unknownChannel } from './errors.ts'

export const OrdererNodeToken = coreToken<OrdererNode>('OrdererNode')

/** An orderer from one start to the next stop: one consenter, and one ordering host for each channel. */
@injectable()
export class OrdererNode {
  readonly mspId: string
  private readonly channels = new Map<string, OrderingHost>()
  private readonly endpoints = new Map<string, BroadcastEndpoint>()
  private running = false
  private isOpening = true
  private isStopped = false

  constructor(
    @inject(PortTokens.NodeName) readonly name: string,
    @inject(PortTokens.Signer) { mspId }: Pick<Signer, 'mspId'>,
    @inject(PortTokens.Consenter) private readonly consenter: Consenter,
  ) {
    this.mspId = mspId
  }

  get alive(): boolean {
    return this.running
  }

  /** Starts consensus; channels are joined afterwards. */
  async start(): Promise<void> {
    await this.consenter.start()
    // A stop during the start missed what the consenter opened afterwards, which would keep the node's files open.
    if (this.isStopped) await this.consenter.stop()
    else this.running = true
  }

  /** Records that all of the node's channels have been opened. From now on a missing channel is reported as unknown. */
  markChannelsOpen(): void {
    this.isOpening = false
  }

  /** Starts serving a channel. The caller closes the host's block store after `stop`. */
  async join(host: OrderingHost): Promise<void> {
    this.channels.set(host.channel, host)
    await host.start()
  }

  /** Stops serving a channel. Every broadcast in flight is settled. */
  async leave(channel: string): Promise<void> {
    const host = this.channels.get(channel)
    this.channels.delete(channel)
    await host?.stop()
  }

  async stop(): Promise<void> {
    this.isStopped = true
    this.running = false
    try {
      await awaitAll([...this.channels.values()].map((host) => host.stop()))
    } finally {
      this.channels.clear()
      await this.consenter.stop()
    }
  }

  channel(name: string): OrderingHost | undefined {
    return this.channels.get(name)
  }

  get channelNames(): readonly string[] {
    return [...this.channels.keys()]
  }

  /** Returns the endpoint through which clients in this process submit envelopes. */
  broadcastEndpoint(channel: string): BroadcastEndpoint {
    let endpoint = this.endpoints.get(channel)
    if (endpoint === undefined) {
      endpoint = this.newEndpoint(channel)
      this.endpoints.set(channel, endpoint)
    }
    return endpoint
  }

  private newEndpoint(channel: string): BroadcastEndpoint {
    const node = this
    return {
      node: node.name,
      mspId: node.mspId,
      get alive() {
        return node.running
      },
      broadcast: (envelope, signal, _, height) => {
        const host = node.channels.get(channel)
        if (host === undefined) return Promise.reject(node.missingChannelError(channel))
        return host.broadcast(envelope, signal, height)
      },
    }
  }

  /** Returns the endpoint from which peers in this process fetch blocks. */
  deliverEndpoint(channel: string): DeliverEndpoint {
    return {
      name: this.name,
      deliver: (from, signal, announced) => {
        const host = this.channels.get(channel)
        if (host === undefined) throw this.missingChannelError(channel)
        if (announced !== undefined) host.announce(announced, signal)
        return host.deliver(from, signal)
      },
      height: () => this.channels.get(channel)?.height ?? Promise.reject(this.missingChannelError(channel)),
      chainEnd: () => {
        const host = this.channels.get(channel)
        if (host === undefined) throw this.missingChannelError(channel)
        const { height, notReadyReason, halted } = host.status()
        return { height, isReady: notReadyReason === undefined && halted === undefined }
      },
    }
  }

  /** Returns the error for a request on a channel that the orderer does not serve. */
  missingChannelError(channel: string): NodeError {
    return this.running && !this.isOpening ? unknownChannel('orderer', this.name, channel) : notRunning('orderer', this.name)
  }
}
