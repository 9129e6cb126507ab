// Imported rather than global, so that a test with fake global timers does not stall block delivery.
import { setImmediate } from 'node:timers'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { memory } from '@libp2p/memory'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p, type Libp2p } from 'libp2p'
import type { ConnectionLimits } from '../limits/limits.ts'
import { type FrameStream, type GossipNetwork, type Link, SelfDialError, type Topic, type TopicHandlers } from '../network.ts'
import { checkAddresses, listenFailed } from './addresses.ts'
import { ConnectionBudget } from './connection-budget.ts'
import { Frames } from './frames.ts'
import { GatedTopic, type GossipComponents, type MeshOptions } from './gated-topic.ts'
import { limitHandshakes } from './handshake-limit.ts'
import { leanNoise } from './lean-noise.ts'
import { type Connection, Libp2pLink } from './libp2p-link.ts'
import { limitStreams } from './muxer.ts'
import { noiseCrypto } from './noise-crypto.ts'

export interface Libp2pOptions {
  /** The 32-byte seed of the Ed25519 key. */
  readonly seed: Uint8Array
  /** Multiaddrs. */
  readonly listen: readonly string[]
  /** The addresses to advertise. If empty, the listen addresses are advertised. */
  readonly announce: readonly string[]
  readonly connections: ConnectionLimits
  readonly mesh: MeshOptions
}

/**
 * The libp2p implementation: TCP or an in-process transport, with noise, yamux and gossipsub. Only this folder depends
 * on libp2p.
 */
export class Libp2pNetwork implements GossipNetwork {
  readonly self: string
  private readonly libp2p: Libp2p
  private readonly components: GossipComponents
  private readonly mesh: MeshOptions
  /** The number of streams that any peer may open on a connection. */
  private readonly streams: number
  private readonly budget: ConnectionBudget
  private readonly links = new WeakMap<Connection, Libp2pLink>()
  private readonly topics = new Set<GatedTopic>()

  private constructor(libp2p: Libp2p, components: GossipComponents, mesh: MeshOptions, limits: ConnectionLimits) {
    this.streams = limits.streams
    this.budget = new ConnectionBudget(limits.bufferedBytes)
    this.libp2p = libp2p
    this.components = components
    this.mesh = mesh
    this.self = libp2p.peerId.toString()
  }

  /** @throws GossipError GOSSIP_BAD_OPTIONS, GOSSIP_LISTEN_FAILED */
  static async start({ seed, listen, announce, connections, mesh }: Libp2pOptions): Promise<Libp2pNetwork> {
    checkAddresses('listen', listen)
    checkAddresses('announce', announce)
    let components: GossipComponents | undefined
    const inMemory = listen.some((address) => address.startsWith('/memory/'))
    const libp2p = await createLibp2p({
      privateKey: await generateKeyPairFromSeed('Ed25519', seed),
      addresses: { listen: [...listen], announce: [...announce] },
      transports: [
        tcp({
          dialOpts: { noDelay: true },
          listenOpts: { noDelay: true },
          maxConnections: connections.total + connections.handshakes,
        }),
        ...(inMemory ? [memory()] : []),
      ],
      connectionEncrypters: [leanNoise(noise({ crypto: noiseCrypto }))],
      streamMuxers: [yamux({ maxInboundStreams: connections.streams })],
      connectionGater: limitHandshakes(connections.handshakes),
      connectionManager: {
        // `GossipNode` limits unauthenticated connections itself, so that this limit never has to evict members.
        maxConnections: connections.total,
        maxIncomingPendingConnections: Number.MAX_SAFE_INTEGER,
        inboundConnectionThreshold: connections.perSecond,
        inboundUpgradeTimeout: connections.handshakeTimeout,
        inboundStreamProtocolNegotiationTimeout: connections.handshakeTimeout,
        // The dial plan handles reconnection and backoff.
        reconnectRetries: 0,
      },
      // libp2p's monitor would abort a connection whose ping waits behind a block on a slow link. `Session` detects dead peers.
      connectionMonitor: { enabled: false },
      services: {
        captureComponents: (all: unknown) => {
          components = all as GossipComponents
          return {}
        },
      },
    }).catch((cause) => {
      throw listenFailed(listen, cause)
    })
    return new Libp2pNetwork(libp2p, components!, mesh, connections)
  }

  addresses(): readonly string[] {
    return this.libp2p.getMultiaddrs().map(String)
  }

  async dial(address: string, signal: AbortSignal): Promise<Link> {
    const connection = await this.libp2p.dial(multiaddr(address), { signal }).catch((cause: Error) => {
      // libp2p has no error class for this case alone, and its other messages may quote any host name.
      const isSelf = cause?.name === 'InvalidPeerIdError' && cause.message === 'Can not dial self'
      throw isSelf ? new SelfDialError(`${address} is this peer's own address`, { cause }) : cause
    })
    return this.linkOf(connection)
  }

  onLink(listener: (link: Link) => void): void {
    this.libp2p.addEventListener('connection:open', ({ detail }) => listener(this.linkOf(detail)))
  }

  async serve(protocol: string, maxStreams: number, handler: (link: Link, stream: FrameStream) => void): Promise<void> {
    await this.libp2p.handle(
      protocol,
      (stream, connection) => {
        handler(this.linkOf(connection), new Frames(stream))
      },
      { maxInboundStreams: maxStreams, maxOutboundStreams: maxStreams },
    )
  }

  async topic(name: string, handlers: TopicHandlers): Promise<Topic> {
    const topic = new GatedTopic(name, this.components, handlers, this.mesh)
    this.topics.add(topic)
    topic.onStop = () => this.topics.delete(topic)
    await topic.start()
    return topic
  }

  flush(): Promise<void> {
    // gossipsub forwards a message within a few microtasks, so one turn of the event loop is enough.
    return new Promise((resolve) => setImmediate(resolve))
  }

  async stop(): Promise<void> {
    await Promise.all([...this.topics].map((topic) => topic.stop()))
    await this.libp2p.stop()
  }

  private linkOf(connection: Connection): Libp2pLink {
    let link = this.links.get(connection)
    if (link === undefined) {
      link = new Libp2pLink(connection)
      this.links.set(connection, link)
      this.budget.add(link)
      const { peer } = link
      limitStreams(connection, this.streams, () => [...this.topics].filter((topic) => topic.expects(peer)).length)
    }
    return link
  }
}
