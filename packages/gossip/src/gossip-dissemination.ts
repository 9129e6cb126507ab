import type { Dissemination, PeerChannelHost } from '@heddle/api/dissemination'
import { GossipNode, type GossipNodeDeps } from './gossip-node.ts'

/**
 * Delivers blocks to one peer by gossip. The libp2p node starts when the first channel is joined, because no peer could
 * authenticate it before.
 */
export class GossipDissemination implements Dissemination {
  private readonly deps: GossipNodeDeps
  private node: Promise<GossipNode> | undefined

  constructor(deps: GossipNodeDeps) {
    this.deps = deps
  }

  async start(): Promise<void> {}

  async join(channel: PeerChannelHost): Promise<void> {
    await this.leave(channel.channel)
    this.node ??= this.startNode(channel)
    const node = await this.node
    this.running = node
    await node.join(channel)
  }

  async leave(channel: string): Promise<void> {
    await (await this.node)?.leave(channel)
  }

  async stop(): Promise<void> {
    const { node } = this
    this.node = undefined
    this.running = undefined
    await (await node?.catch(() => undefined))?.stop()
  }

  status(channel: string): Readonly<Record<string, unknown>> {
    return this.running?.channels.get(channel)?.status() ?? {}
  }

  /** The node, once it has started. */
  private running: GossipNode | undefined

  private startNode(channel: PeerChannelHost): Promise<GossipNode> {
    const starting = GossipNode.start(this.deps, channel)
    // A failed start is retried at the next join.
    starting.catch(() => {
      if (this.node === starting) this.node = undefined
    })
    return starting
  }
}
