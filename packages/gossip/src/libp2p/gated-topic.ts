import { type GossipSub, gossipsub, type TopicValidatorResult } from '@chainsafe/libp2p-gossipsub'
import { sha256 } from '@heddle/api/model'
import type { Link, Topic, TopicHandlers } from '../network.ts'
import { takeMessage, unreadBytes } from './connection-budget.ts'
import type { Connection, Libp2pLink } from './libp2p-link.ts'
import type { ByteList } from './muxer.ts'

export type GossipComponents = Parameters<ReturnType<typeof gossipsub>>[0]
type Registrar = GossipComponents['registrar']
type Handler = Parameters<Registrar['handle']>[1]
type Topology = Parameters<Registrar['register']>[1]
type Stream = Awaited<ReturnType<Connection['newStream']>>

/** The mesh parameters, as the gossipsub specification defines them. */
export interface MeshOptions {
  readonly degree: number
  readonly lowDegree: number
  readonly highDegree: number
  /** The heartbeat interval, in milliseconds. */
  readonly heartbeat: number
  readonly maxMessageBytes: number
  /** The limit on data queued for one slow peer. */
  readonly maxQueuedBytes: number
}

/** Limits on the lists in an RPC. A member has a single topic here, and few messages that another could request. */
const DECODE_LIMITS = {
  maxSubscriptions: 4,
  maxMessages: 64,
  maxIhaveMessageIDs: 512,
  maxIwantMessageIDs: 512,
  maxIdontwantMessageIDs: 512,
  maxControlMessages: 64,
  maxPeerInfos: 0,
}

/** libp2p's default limit on received but unread data. */
const READ_BYTES = 4 * 1024 * 1024

/** The data that may wait on a stream until its peer is admitted. It is enough for the initial subscription message. */
const WAITING_BYTES = 64 * 1024

/** Below this size, sending IDONTWANT to the mesh costs more than the duplicates that it prevents. */
const SMALL_MESSAGE_BYTES = 8 * 1024

/** The allowance for gossipsub's envelope around the message data. */
const ENVELOPE_BYTES = 1024

/** The size of the varint that precedes the largest RPC. */
const MAX_PREFIX_BYTES = 4

/** Members of the gossipsub class that its public interface omits. */
interface Inner {
  readonly opts: { idontwantMinDataSize: number }
  readonly streamsOutbound: ReadonlyMap<string, { readonly rawStream: { readonly writeStatus: string } }>
  readonly streamsInbound: ReadonlyMap<string, { readonly rawStream: Stream }>
  pipePeerReadStream(peer: Connection['remotePeer'], rpcs: AsyncIterable<ByteList>): Promise<void>
  getMeshPeers(topic: string): string[]
  start(): Promise<void>
  stop(): Promise<void>
}

/**
 * A topic with its own gossipsub instance and its own protocol names.
 *
 * gossipsub exchanges subscriptions and messages with every peer that speaks its protocol. This instance sees only
 * admitted peers: it is not notified of other connections, streams from other peers are aborted, and a stream that
 * arrives just before admission waits unread. A non-member therefore cannot learn that the topic exists, receive from
 * it or publish to it.
 */
export class GatedTopic implements Topic {
  private readonly name: string
  private readonly prefix: string
  private readonly components: GossipComponents
  private readonly handlers: TopicHandlers
  private readonly degree: number
  private readonly gossip: GossipSub & Inner
  private readonly admitted = new Map<string, Connection>()
  /** The latest stream of each peer that is not admitted yet. */
  private readonly waiting = new Map<string, { stream: Stream; connection: Connection; handler: Handler }>()
  private topology: Topology | undefined
  private published = 0
  private identified = 0
  private validated = 0
  onStop: () => void = () => {}

  constructor(name: string, components: GossipComponents, handlers: TopicHandlers, mesh: MeshOptions) {
    this.name = name
    this.prefix = `/heddle/${Buffer.from(sha256(Buffer.from(name)))
      .toString('hex')
      .slice(0, 32)}`
    this.components = components
    this.handlers = handlers
    this.degree = mesh.degree
    this.gossip = gossipsub({
      D: mesh.degree,
      Dlo: mesh.lowDegree,
      Dhi: mesh.highDegree,
      Dscore: Math.max(1, Math.floor(mesh.lowDegree / 2)),
      Dout: Math.max(1, Math.floor(mesh.lowDegree / 2) - 1),
      heartbeatInterval: mesh.heartbeat,
      fallbackToFloodsub: false,
      // The leader publishes only to its mesh, so that its upload bandwidth does not grow with the organization.
      floodPublish: false,
      emitSelf: false,
      idontwantMinDataSize: SMALL_MESSAGE_BYTES,
      doPX: false,
      tagMeshPeers: false,
      allowPublishToZeroTopicPeers: true,
      ignoreDuplicatePublishError: true,
      // Blocks carry the orderers' signatures, so messages need none.
      globalSignaturePolicy: 'StrictNoSign',
      msgIdFn: ({ data }) => this.messageId(data),
      allowedTopics: [name],
      maxTopicBytesPerPeer: 4096,
      maxInboundStreams: 4,
      maxOutboundStreams: 4,
      maxInboundDataLength: mesh.maxMessageBytes + ENVELOPE_BYTES,
      maxOutboundBufferSize: mesh.maxQueuedBytes,
      decodeRpcLimits: DECODE_LIMITS,
      scoreParams: {
        // Peers of one organization may share an IP address.
        IPColocationFactorWeight: 0,
        topics: { [name]: TOPIC_SCORE },
      },
      scoreThresholds: { gossipThreshold: -10, publishThreshold: -20, graylistThreshold: -40 },
    })(this.facade()) as GossipSub & Inner
    const read = this.gossip.pipePeerReadStream.bind(this.gossip)
    this.gossip.pipePeerReadStream = (peer, rpcs) =>
      read(peer, inTurns(this.gossip.streamsInbound.get(`${peer}`)!.rawStream, rpcs))
  }

  async start(): Promise<void> {
    this.gossip.topicValidators.set(this.name, async (from, { data }) => {
      this.validated++
      const verdict = await this.handlers.validate(from.toString(), data)
      // If the last large message was not forwarded, the next one is unlikely to have duplicates, so IDONTWANT is
      // turned off.
      if (data.length >= SMALL_MESSAGE_BYTES)
        this.gossip.opts.idontwantMinDataSize = verdict === 'accept' ? SMALL_MESSAGE_BYTES : Number.POSITIVE_INFINITY
      return verdict as TopicValidatorResult
    })
    await this.gossip.start()
    this.gossip.subscribe(this.name)
  }

  expects(peer: string): boolean {
    return this.handlers.expects(peer)
  }

  admit(link: Link): void {
    const { connection } = link as Libp2pLink
    if (this.admitted.get(link.peer) === connection) return
    if (this.admitted.has(link.peer)) this.expel(link.peer)
    this.admitted.set(link.peer, connection)
    void this.topology?.onConnect?.(connection.remotePeer, this.renamed(connection))
    const early = this.waiting.get(link.peer)
    this.waiting.delete(link.peer)
    if (early === undefined) return
    if (early.connection === connection) {
      early.stream.maxReadBufferLength = READ_BYTES
      void early.handler(early.stream, this.renamed(connection))
    } else early.stream.abort(NOT_ADMITTED)
  }

  expel(peer: string): void {
    const connection = this.admitted.get(peer)
    this.waiting.get(peer)?.stream.abort(NOT_ADMITTED)
    this.waiting.delete(peer)
    if (connection === undefined) return
    this.admitted.delete(peer)
    void this.topology?.onDisconnect?.(connection.remotePeer)
  }

  async publish(data: Uint8Array): Promise<readonly string[]> {
    this.published++
    const { recipients } = await this.gossip.publish(this.name, data)
    return recipients.map(String)
  }

  directRecipients(): readonly string[] {
    // When the mesh is smaller than its degree, gossipsub also publishes to other subscribers.
    const all = this.gossip.getSubscribers(this.name)
    return all.length <= this.degree ? all.map(String) : []
  }

  mesh(): readonly string[] {
    return this.gossip.getMeshPeers(this.name)
  }

  isReceiving(peer: string): boolean {
    const [connection, stream] = [this.admitted.get(peer), this.gossip.streamsInbound.get(peer)?.rawStream]
    return connection !== undefined && stream !== undefined && unreadBytes(connection, stream) >= SMALL_MESSAGE_BYTES
  }

  unwritable(): readonly string[] {
    // A stream that was reset before gossipsub subscribed to its close event stays in the list.
    const isMute = (peer: string): boolean =>
      (this.gossip.streamsOutbound.get(peer)?.rawStream.writeStatus ?? 'closed') === 'closed'
    return [...this.admitted.keys()].filter(isMute)
  }

  /** Every received message gets an ID, but only new ones are validated. */
  duplicates(): number {
    return Math.max(0, this.identified - this.published - this.validated)
  }

  async stop(): Promise<void> {
    for (const { stream } of this.waiting.values()) stream.abort(NOT_ADMITTED)
    this.waiting.clear()
    await this.gossip.stop()
    this.admitted.clear()
    this.onStop()
  }

  private messageId(data: Uint8Array): Uint8Array {
    this.identified++
    return this.handlers.identify(data)
  }

  private facade(): GossipComponents {
    const { registrar } = this.components
    const own = {
      handle: (protocol: string, handler: Handler, options?: Parameters<Registrar['handle']>[2]) =>
        registrar.handle(this.prefix + protocol, (stream, connection) => this.incoming(handler, stream, connection), options),
      unhandle: (protocol: string) => registrar.unhandle(this.prefix + protocol),
      register: async (_protocol: string, topology: Topology) => {
        this.topology = topology
        return this.prefix
      },
      unregister: () => {
        this.topology = undefined
      },
    }
    return { ...this.components, ...pick(this.components), registrar: own as unknown as Registrar }
  }

  private incoming(handler: Handler, stream: Stream, connection: Connection): void {
    const peer = connection.remotePeer.toString()
    if (this.admitted.get(peer) === connection) {
      void handler(stream, this.renamed(connection))
      return
    }
    this.waiting.get(peer)?.stream.abort(NOT_ADMITTED)
    this.waiting.delete(peer)
    if (!this.handlers.expects(peer)) {
      stream.abort(NOT_ADMITTED)
      return
    }
    stream.maxReadBufferLength = WAITING_BYTES
    this.waiting.set(peer, { stream, connection, handler })
    connection.addEventListener('close', () => {
      if (this.waiting.get(peer)?.connection === connection) this.waiting.delete(peer)
    })
  }

  /**
   * Returns a view of the connection with gossipsub's standard protocol names, from which gossipsub infers the
   * supported features.
   */
  private renamed(connection: Connection): Connection {
    const { prefix } = this
    return {
      get status() {
        return connection.status
      },
      direction: connection.direction,
      remoteAddr: connection.remoteAddr,
      remotePeer: connection.remotePeer,
      async newStream(protocols: string[], options: object) {
        const stream = await connection.newStream(
          protocols.map((protocol) => prefix + protocol),
          options,
        )
        return withProtocol(stream, stream.protocol.slice(prefix.length))
      },
    } as unknown as Connection
  }
}

/** Reports each RPC to the connection's budget. */
async function* inTurns(stream: Stream, rpcs: AsyncIterable<ByteList>): AsyncGenerator<ByteList> {
  for await (const rpc of rpcs) {
    const turn = takeMessage(stream, MAX_PREFIX_BYTES + rpc.byteLength)
    await turn
    // The budget no longer counts a stream that has ended, so its backlog must not go on waiting.
    if (turn !== undefined && stream.status !== 'open') return
    yield rpc
    if (rpc.byteLength < SMALL_MESSAGE_BYTES) continue
    // The loops that read the stream refer to its last RPC while they wait, and no budget counts that. An empty one takes its place.
    rpc.consume(rpc.byteLength)
    yield rpc
  }
}

const NOT_ADMITTED = new Error('not admitted')

const TOPIC_SCORE = {
  topicWeight: 1,
  timeInMeshWeight: 0.01,
  timeInMeshQuantum: 1000,
  timeInMeshCap: 100,
  firstMessageDeliveriesWeight: 0.1,
  firstMessageDeliveriesDecay: 0.9,
  firstMessageDeliveriesCap: 20,
  // Blocks appear only when clients transact, so silence is not penalized.
  meshMessageDeliveriesWeight: 0,
  meshMessageDeliveriesDecay: 0.5,
  meshMessageDeliveriesCap: 1,
  meshMessageDeliveriesThreshold: 0.5,
  meshMessageDeliveriesWindow: 10,
  meshMessageDeliveriesActivation: 1000,
  meshFailurePenaltyWeight: 0,
  meshFailurePenaltyDecay: 0.5,
  invalidMessageDeliveriesWeight: -50,
  invalidMessageDeliveriesDecay: 0.9,
}

/** Copies the components by name. libp2p exposes them through a proxy, so spreading copies nothing. */
function pick({
  privateKey,
  peerId,
  peerStore,
  connectionManager,
  logger,
}: GossipComponents): Omit<GossipComponents, 'registrar'> {
  return { privateKey, peerId, peerStore, connectionManager, logger }
}

function withProtocol(stream: Stream, protocol: string): Stream {
  return {
    protocol,
    get writeStatus() {
      return stream.writeStatus
    },
    set maxWriteBufferLength(bytes: number) {
      stream.maxWriteBufferLength = bytes
    },
    addEventListener: stream.addEventListener.bind(stream),
    send: stream.send.bind(stream),
    close: stream.close.bind(stream),
    abort: stream.abort.bind(stream),
  } as unknown as Stream
}
