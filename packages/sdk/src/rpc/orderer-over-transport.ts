import { HeddleError } from '@heddle/api'
import type { DeliverEndpoint } from '@heddle/api/dissemination'
import type { EnvelopeView } from '@heddle/api/ledger'
import { Block } from '@heddle/api/ledger'
import { SeekBehavior, SeekContentType, SeekInfo } from '@heddle/api/model'
import type { Ordered } from '@heddle/api/ordering-service'
import type { Transport } from '@heddle/api/transport'
import type { Clock } from '@heddle/api/utilities'
import type { BroadcastEndpoint } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import { NodeError } from '@heddle/core/internal/node/errors'
import type { OrderingHost } from '@heddle/core/internal/order/ordering-host'
import { Broadcaster, serveEnvelopes } from './broadcaster.ts'
import { Reachability } from './reachability.ts'

export const DELIVER = 'deliver'

/**
 * Serves a channel's broadcast requests from remote nodes, and responds when the envelopes are durably ordered. As for
 * any client, authorization is based on the envelope's signature. The ordering host serves `deliver` itself.
 */
export function serveBroadcast(transport: Transport, host: OrderingHost): void {
  serveEnvelopes(transport, host.channel, (envelope, height) => host.broadcast(envelope, undefined, height))
}

/** The dependencies of {@link RemoteOrderer}. */
export interface RemoteOrdererDeps {
  readonly node: string
  readonly mspId: string
  readonly channel: string
  /** Returns the caller's transport while it is running. */
  readonly via: () => Transport
  readonly clock: Clock
}

/** The broadcast and deliver endpoint of an orderer in another process. */
export class RemoteOrderer implements BroadcastEndpoint, DeliverEndpoint {
  readonly node: string
  readonly mspId: string
  private readonly deps: RemoteOrdererDeps
  private readonly reachability: Reachability
  private readonly broadcaster: Broadcaster

  constructor(deps: RemoteOrdererDeps) {
    this.deps = deps
    this.broadcaster = new Broadcaster(deps)
    this.node = deps.node
    this.mspId = deps.mspId
    this.reachability = new Reachability(deps.clock)
  }

  get name(): string {
    return this.node
  }

  get alive(): boolean {
    return this.reachability.alive
  }

  get isUnresponsive(): boolean {
    return this.reachability.isUnresponsive
  }

  broadcast(envelope: EnvelopeView, signal?: AbortSignal, onUnresponsive?: () => void, height?: number): Promise<Ordered> {
    const notifyUnresponsive = (): void => {
      this.reachability.markUnresponsive()
      onUnresponsive?.()
    }
    return this.reachability.track(this.broadcaster.broadcast(envelope.bytes, signal, notifyUnresponsive, height))
  }

  deliver(
    from: number,
    signal: AbortSignal,
    _announced?: (block: Block) => void,
    onUnresponsive?: () => void,
    onProgress?: (bytes: number) => void,
  ): AsyncGenerator<Block, void, undefined> {
    return this.follow(from, SeekContentType.BLOCK, signal, onUnresponsive, onProgress)
  }

  /** An older orderer ignores the content type and sends complete blocks, which serve as well. */
  headers(from: number, signal: AbortSignal): AsyncGenerator<Block, void, undefined> {
    return this.follow(from, SeekContentType.HEADER_WITH_SIG, signal)
  }

  private async *follow(
    from: number,
    contentType: number,
    signal: AbortSignal,
    onUnresponsive?: () => void,
    onProgress?: (bytes: number) => void,
  ): AsyncGenerator<Block, void, undefined> {
    const { node, channel, via } = this.deps
    const seek = SeekInfo.encode({
      start: { specified: { number: from } },
      stop: { specified: { number: Number.MAX_SAFE_INTEGER } },
      behavior: SeekBehavior.BLOCK_UNTIL_READY,
      contentType,
    })
    const blocks = via().stream({ to: node, service: DELIVER, channel }, seek, signal, onUnresponsive, onProgress)
    for await (const bytes of blocks) yield Block.decode(bytes)
  }

  async height(signal: AbortSignal): Promise<number> {
    return (await this.chainEnd(signal)).height
  }

  /** An orderer reports the end of its chain in the error for a block that cannot exist. */
  async chainEnd(signal: AbortSignal): Promise<{ height: number; isReady: boolean }> {
    const { node, channel, via } = this.deps
    const beyond = { specified: { number: Number.MAX_SAFE_INTEGER } }
    const seek = SeekInfo.encode({ start: beyond, stop: beyond, behavior: SeekBehavior.FAIL_IF_NOT_READY })
    try {
      for await (const _ of via().stream({ to: node, service: DELIVER, channel }, seek, signal)) break
    } catch (error) {
      if (!(error instanceof HeddleError) || error.code !== 'ORDER_BLOCK_NOT_FOUND') throw error
      const { height, isReady } = error.data
      if (typeof height === 'number') return { height, isReady: isReady === true }
    }
    throw new NodeError('NODE_STOPPED', `orderer ${node} did not report its height`, { node, channel })
  }
}
