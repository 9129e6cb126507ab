import { Buffer } from 'node:buffer'
import type { DeliverEndpoint } from '@heddle/api/dissemination'
import type { Transport } from '@heddle/api/transport'
import type { Clock } from '@heddle/api/utilities'
import type { BroadcastEndpoint } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import type { EndorserEndpoint } from '@heddle/core/internal/node/directory'
import type { DirectoryNode, NetworkDirectory } from '../directory/network-directory.ts'
import { RemoteEndorser } from './endorser-over-transport.ts'
import { RemoteOrderer } from './orderer-over-transport.ts'

export interface RemoteNodesDeps {
  readonly directory: NetworkDirectory
  /** Returns whether a node runs in this process, where it is called directly. */
  readonly isLocal: (name: string) => boolean
  readonly clock: Clock
}

/** The endpoints on one channel. Each lives as long as its node's entry in the directory. */
interface Endpoints {
  readonly orderers: WeakMap<DirectoryNode, RemoteOrderer>
  readonly endorsers: WeakMap<DirectoryNode, { readonly peers: unknown; readonly endorser: RemoteEndorser }>
}

/** The endpoints of nodes in other processes, reached over the transport of a local node or client. */
export class RemoteNodes {
  private readonly byChannel = new Map<string, Endpoints>()

  constructor(
    private readonly deps: RemoteNodesDeps,
    private readonly via: (channel: string) => Transport,
  ) {}

  endorsers(channel: string): readonly EndorserEndpoint[] {
    return this.remote(this.deps.directory.peers(channel)).map((node) => this.endorser(node, channel))
  }

  /** Returns the orderers to send transactions to and to get blocks from. */
  preferredOrderers(channel: string): readonly (BroadcastEndpoint & DeliverEndpoint)[] {
    return this.remote(this.deps.directory.preferredOrderers(channel)).map((node) => this.orderer(node, channel))
  }

  /** Returns the preferred orderers, and the other nodes from which a peer is configured to get blocks. */
  blockSources(channel: string): readonly DeliverEndpoint[] {
    const { directory } = this.deps
    const sources = [...directory.peers(channel), ...directory.orderers(channel)].filter(
      ({ name }) => directory.listing(name, channel)?.isBlockSource,
    )
    return [...sources.map((node) => this.orderer(node, channel)), ...this.preferredOrderers(channel)]
  }

  private remote(nodes: readonly DirectoryNode[]): DirectoryNode[] {
    return nodes.filter(({ name }) => !this.deps.isLocal(name))
  }

  private orderer(node: DirectoryNode, channel: string): RemoteOrderer {
    const { orderers } = this.endpoints(channel)
    if (!orderers.has(node))
      orderers.set(
        node,
        new RemoteOrderer({ node: node.name, mspId: node.mspId, channel, via: () => this.via(channel), clock: this.deps.clock }),
      )
    return orderers.get(node)!
  }

  private endorser(node: DirectoryNode, channel: string): RemoteEndorser {
    const { directory, clock } = this.deps
    const { endorsers } = this.endpoints(channel)
    const peers = directory.peers(channel)
    const known = endorsers.get(node)
    if (known !== undefined && known.peers === peers) return known.endorser
    const identity = directory.identityOf(node.name, channel) ?? new Uint8Array(0)
    const endorser =
      known !== undefined && Buffer.compare(known.endorser.identity, identity) === 0 && known.endorser.isMspUnchanged
        ? known.endorser
        : new RemoteEndorser({
            node: node.name,
            mspId: node.mspId,
            identity,
            channel,
            via: () => this.via(channel),
            clock,
            directory,
          })
    endorsers.set(node, { peers, endorser })
    return endorser
  }

  private endpoints(channel: string): Endpoints {
    if (!this.byChannel.has(channel)) this.byChannel.set(channel, { orderers: new WeakMap(), endorsers: new WeakMap() })
    return this.byChannel.get(channel)!
  }
}
