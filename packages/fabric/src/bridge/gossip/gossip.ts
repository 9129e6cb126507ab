import { randomInt } from 'node:crypto'
import { addAbortListener } from 'node:events'
import { Readable } from 'node:stream'
import type { Long } from '@heddle/api/model'
import { DecodeError, GossipTag, sha256 } from '@heddle/api/model'
import { TransportError } from '@heddle/api/transport'
import { BoundedMap, sleep, systemClock } from '@heddle/api/utilities'
import { type BridgeHost, type PeerState, pkiIdOf, signedPeerState } from '@heddle/sdk/host'
import type { DuplexCall } from '../../grpc/client-connection.ts'
import type { StreamCall, StreamReceiver } from '../../grpc/method.ts'
import type { ServerTls } from '../../tls/listener-tls.ts'
import { type Connections, certificateHashOf, type Target, targetOf } from '../connections.ts'
import type { FabricNodeDeps } from '../fabric-node.ts'
import { FoundNodes, firstContacts } from '../found-nodes.ts'
import { CONNECT_TIMEOUT_MS, GOSSIP_INTERVAL_MS, LINK_TIMEOUT_MS, MAX_INBOUND_LINKS, MAX_STATEMENT_BYTES } from '../limits.ts'
import { Link } from './link.ts'
import { channelMac, Dropped, IDENTITIES, Message, Sealed, unseal } from './messages.ts'
import { type GossipPeer, HEDDLE_METADATA, PeerTable } from './peer-table.ts'

export interface GossipDeps {
  readonly host: BridgeHost
  /** The `host:port` at which this peer serves clients. */
  readonly address: string
  readonly tls: () => ServerTls
  readonly connections: Connections
}

/** The hashes of the two TLS certificates of a stream. */
type Binding = Readonly<Record<'own' | 'theirs', Uint8Array | undefined>>

const { EMPTY, CHAN_OR_ORG } = GossipTag

/**
 * The membership protocol of Fabric's gossip (gossip/comm, discovery and gossip/channel). Instead of spreading messages at random, this peer
 * keeps a link to every other one. It also passes on what they have signed, so that Fabric's peers can use it as their anchor.
 */
export class Gossip {
  private readonly host: BridgeHost
  private readonly table: PeerTable
  private readonly found: FoundNodes
  private readonly links = new Set<Link>()
  /** The targets that are being dialed or have an outbound link, and the peers that have answered at others. */
  private readonly dialed = new Set<string>()
  private readonly answered = new BoundedMap<string, string>(MAX_INBOUND_LINKS)
  private readonly stopped = new AbortController()
  private readonly started = Date.now()
  /** This peer's latest statements, by channel. */
  private own = new Map<string, PeerState>()

  constructor(private readonly deps: GossipDeps) {
    this.host = deps.host
    this.table = new PeerTable(deps.host)
    this.found = new FoundNodes(deps.host)
    void this.run()
  }

  /** Serves gossip.Gossip/GossipStream. */
  accept(call: StreamCall): StreamReceiver {
    const inbox = new Readable({ objectMode: true, highWaterMark: 1, read: () => call.resume() })
    // A client that does not read keeps an ended call open, and with it whatever the inbox still holds.
    const discard = (): void => {
      while (inbox.read() !== null);
      inbox.destroy()
    }
    addAbortListener(call.signal, discard)
    const end = (): void => {
      call.end()
      discard()
    }
    // A peer can stall its own link, for example by not reading, so a message counts as memory until it has been handled.
    async function* messages(): DuplexCall['messages'] {
      for await (const { bytes, release } of inbox) {
        yield bytes
        release()
      }
    }
    const stream = {
      messages: messages(),
      send: call.send.bind(call),
      drained: call.drained.bind(call),
      end,
    }
    const { clientCertificate } = call
    call.inTurn(0, () => {
      const binding = { own: certificateHashOf(this.deps.tls()), theirs: clientCertificate && sha256(clientCertificate) }
      void this.serve(stream, binding, undefined, (link) => {
        call.markWaiting(link.peer)
        addAbortListener(call.signal, () => link.close())
      })
    })
    return {
      message(bytes) {
        const release = call.retain(bytes.length)
        if (!inbox.destroyed && !inbox.push({ bytes, release })) call.pause()
      },
      halfClosed: () => inbox.push(null),
    }
  }

  /** Returns what gossip offers of a peer; undefined if it is unknown, or if Heddle's transport reaches it. */
  foreignPeer(identity: Uint8Array, channel: string): FabricNodeDeps['gossip'] {
    const pkiId = pkiIdOf(identity)
    const { alive } = this.table.get(pkiId) ?? {}
    if (alive === undefined || (alive.isHeddle && this.host.sharesPort)) return undefined
    const linked = (): Link | undefined => this.linkTo(this.table.get(pkiId)?.id)
    const link = async (): Promise<Link> =>
      linked() ?? Promise.reject(new TransportError('TRANSPORT_UNREACHABLE', `no link to ${alive.address}`))
    return {
      push: async (...call) => (await link()).push(channel, ...call),
      pull: async (...call) => (await link()).pull(channel, ...call),
      async state() {
        const { alive, states } = linked()?.peer ?? {}
        const { envelope, properties } = states?.get(channel) ?? {}
        if (alive?.isPublic !== true || properties === undefined) return undefined
        const [membershipInfo, stateInfo] = [alive.envelope, envelope].map((each) =>
          Sealed.encode({ ...each, secret: undefined }),
        )
        return {
          height: Number(properties.ledgerHeight),
          // Fabric gives the sequence as the version.
          chaincodes: properties.chaincodes.map(({ name, version }) => ({
            name,
            version,
            sequence: /^\d{1,15}$/.test(version) ? Number(version) : 0,
          })),
          membershipInfo: membershipInfo!,
          stateInfo: stateInfo!,
          tlsAuthority: '',
        }
      },
    }
  }

  stop(): void {
    this.stopped.abort()
    for (const link of this.links) link.close()
  }

  private linkTo(id: string | undefined): Link | undefined {
    return [...this.links].findLast(({ peer }) => peer.id === id)
  }

  private async run(): Promise<void> {
    const { signal } = this.stopped
    while (!signal.aborted) {
      await this.round().catch((err: unknown) => this.host.environment.logger.debug({ err }, 'a round of gossip failed'))
      await sleep(systemClock, GOSSIP_INTERVAL_MS, signal)
    }
  }

  private async round(): Promise<void> {
    const { host, table } = this
    const own = new Map<string, PeerState>()
    // Each is signed again, because Fabric expires a peer whose alive message is no newer than the last.
    const facts = { endpoint: { address: this.deps.address }, ...(host.sharesPort && { metadata: HEDDLE_METADATA }) }
    for (const {
      config: { channel },
    } of table.channels()) {
      const state = await host.state(channel)
      if (state !== undefined)
        own.set(
          channel,
          await signedPeerState({ ...state, ...facts, channel }, host.signer, { started: this.started, now: Date.now() }),
        )
    }
    this.own = own
    table.prune()
    for (const link of this.links) {
      const isStale = table.get(link.peer.pkiId) !== link.peer || performance.now() - link.heardAt > LINK_TIMEOUT_MS
      if (isStale || own.size === 0 || Buffer.compare(link.ownIdentity, host.signer.identity) !== 0) link.close()
      else this.announce(link)
    }
    if (own.size === 0) return
    this.publish()
    const unlinked = [...table.peers.values()].filter(({ id, alive }) => alive !== undefined && this.linkTo(id) === undefined)
    for (const peer of unlinked) void this.dial(targetOf(table.channels(peer)[0]!, peer.mspId, peer.alive!.address))
    for (const target of table.channels().flatMap(firstContacts)) void this.dial(target)
  }

  private publish(): void {
    for (const { config } of this.table.channels()) this.found.set(config.channel, this.table.nodesOn(config.channel))
  }

  private async dial(target: Target): Promise<void> {
    const { address, mspId } = target
    const key = `${mspId} ${address}`
    // Fabric keeps one stream for each peer, and a second one ends both.
    const isLinked = () =>
      [...this.links].some(
        ({ peer, dialed }) =>
          peer.id === this.answered.get(key) ||
          ([dialed, peer.alive?.address].includes(address) && peer.mspId === (mspId || this.host.signer.mspId)),
      )
    if (address === this.deps.address || this.dialed.has(key)) return
    this.dialed.add(key)
    try {
      if (isLinked()) return
      const { grpc, certificateHash } = await this.deps.connections.connect(target)
      if (isLinked()) return
      const binding = { own: certificateHash, theirs: sha256(grpc.certificate) }
      await this.serve(grpc.open('/gossip.Gossip/GossipStream'), binding, address, ({ peer }) => this.answered.set(key, peer.id))
    } catch {
      // The connection has logged why it failed.
    } finally {
      this.dialed.delete(key)
    }
  }

  /** Runs a stream until it ends. */
  private async serve(
    call: DuplexCall,
    binding: Binding,
    dialed: string | undefined,
    onLinked: (link: Link) => void,
  ): Promise<void> {
    const timer = setTimeout(() => call.end(), CONNECT_TIMEOUT_MS)
    let link: Link | undefined
    try {
      const peer = await this.shakeHands(call, binding, dialed !== undefined).finally(() => clearTimeout(timer))
      if (peer === undefined || this.stopped.signal.aborted) return
      peer.linkedAt = peer.heardAt = performance.now()
      for (const other of this.links) if (other.peer === peer && !other.dialed === !dialed) other.close()
      link = new Link(this.host, call, peer, dialed)
      this.links.add(link)
      onLinked(link)
      this.announce(link)
      for await (const bytes of call.messages) {
        link.heardAt = performance.now()
        if (!(await link.turn(bytes.length))) return
        await this.handle(link, bytes).catch((error: unknown) => this.drop(error))
      }
    } catch (error) {
      this.drop(error)
    } finally {
      this.links.delete(link!)
      link?.close()
      call.end()
    }
  }

  /**
   * Each side signs the hash of its TLS certificate, so no third party can pass the handshake on as its own. Returns undefined if the
   * other side only wanted this peer's identity, or is this peer.
   */
  private async shakeHands(call: DuplexCall, { own, theirs }: Binding, isDialer: boolean): Promise<GossipPeer | undefined> {
    const { signer } = this.host
    const { identity } = signer
    const introduce = async (): Promise<void> => {
      const payload = Message.encode({ tag: EMPTY, handshake: { pkiId: pkiIdOf(identity), identity, certificateHash: own } })
      call.send(Sealed.encode({ payload, signature: await signer.sign(payload) }))
    }
    if (isDialer) await introduce()
    const { value } = await call.messages.next()
    if (value === undefined) return undefined
    const envelope = value.length > MAX_STATEMENT_BYTES ? undefined : unseal(value)
    const handshake = envelope?.message.handshake
    if (handshake === undefined) throw new Dropped('malformed')
    if (theirs === undefined || Buffer.compare(theirs, handshake.certificateHash) !== 0) throw new Dropped('bad_binding')
    if (Buffer.compare(handshake.pkiId, pkiIdOf(identity)) === 0) return undefined
    const peer = await this.table.authenticate(handshake, envelope!)
    if (!isDialer) await introduce()
    return handshake.isProbe ? undefined : peer
  }

  private announce(link: Link): void {
    const pkiId = pkiIdOf(this.host.signer.identity)
    const [own] = this.own.values()
    if (own === undefined) return
    link.tell(own.membershipInfo)
    link.tell({ tag: EMPTY, membersRequest: { self: own.membershipInfo } })
    for (const {
      config: { channel },
    } of this.table.channels(link.peer)) {
      if (!this.own.has(channel)) continue
      link.tell(this.own.get(channel)!.stateInfo)
      link.tell({ tag: CHAN_OR_ORG, statesRequest: { channelMac: channelMac(pkiId, channel) } })
    }
    if (link.knowsMore) link.tell({ tag: EMPTY, hello: { nonce: randomInt(1, 2 ** 48), type: IDENTITIES } })
    link.knowsMore = false
    // Fabric's peers ask only once, and otherwise rely on their anchor to pass on who is alive.
    if (link.peer.alive?.isHeddle !== false || link.isAnnouncing) return
    link.isAnnouncing = true
    void this.sendMembers(link, 0)
      .catch((error: unknown) => this.drop(error))
      .finally(() => (link.isAnnouncing = false))
  }

  private sendMembers(link: Link, nonce: Long): Promise<void> {
    const { peer: reader } = link
    const others = this.table.visibleTo(reader).filter(({ id }) => this.linkTo(id) !== undefined)
    const alive = others.map(({ alive, mspId }) => alive!.encoded[mspId === reader.mspId ? 'internal' : 'external'])
    const [own] = this.own.values()
    if (own !== undefined) alive.unshift(own.membershipInfo)
    return link.tellList(alive, { tag: EMPTY, nonce, members: { alive } })
  }

  private async handle(link: Link, bytes: Uint8Array): Promise<void> {
    const { table } = this
    const { peer } = link
    const { message } = unseal(bytes)
    const { membersRequest, statesRequest, hello, offered, wanted, delivered } = message
    const single = (message.alive ?? message.state) ? [bytes] : membersRequest && [membersRequest.self]
    const listed = message.members?.alive ?? message.states?.elements ?? (delivered?.type === IDENTITIES ? delivered.items : [])
    const extent = (): number => (peer.alive === undefined ? 0 : peer.states.size)
    const before = extent()
    for (const statement of single ?? listed) {
      if ((await table.learn(statement, peer).catch((error: unknown) => this.drop(error))) === false) link.knowsMore = true
      if (single === undefined && !(await link.turn(statement.length))) return
    }
    if (extent() > before) this.publish()
    if (membersRequest !== undefined) await this.sendMembers(link, message.nonce)
    if (statesRequest !== undefined)
      for (const {
        config: { channel },
      } of table.channels(peer)) {
        const own = this.own.get(channel)
        if (own === undefined || !channelMac(peer.pkiId, channel).equals(statesRequest.channelMac)) continue
        // Each of the others sends its own state to the peers that it knows.
        link.tell({ tag: CHAN_OR_ORG, channel, states: { elements: [own.stateInfo] } })
      }
    const introduced = () => table.visibleTo(peer).filter(({ introduction }) => introduction !== undefined)
    if (hello?.type === IDENTITIES)
      link.tell({ tag: EMPTY, offered: { ...hello, items: introduced().map(({ pkiId }) => pkiId) } })
    if (offered?.type === IDENTITIES)
      link.tell({
        tag: EMPTY,
        wanted: {
          ...offered,
          items: offered.items.filter((id) => id.length === peer.pkiId.length && table.get(id)?.introduction === undefined),
        },
      })
    if (wanted?.type === IDENTITIES) {
      const items = introduced().map(({ introduction }) => introduction!)
      await link.tellList(items, { tag: EMPTY, delivered: { ...wanted, items } })
    }
    await link.receive(message, bytes.length)
  }

  private drop(err: unknown): void {
    const { metrics, logger } = this.host.environment
    const reason = err instanceof Dropped ? err.reason : err instanceof DecodeError ? 'malformed' : undefined
    if (reason !== undefined)
      metrics.counter('heddle_fabric_gossip_dropped_total', "Messages of Fabric's gossip that were refused.", { reason }).add()
    logger.debug({ err }, 'a gossip message was dropped, or its stream has ended')
  }
}
