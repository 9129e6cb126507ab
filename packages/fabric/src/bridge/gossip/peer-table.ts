import { GossipMember, GossipProperties, PeerTime, SerializedIdentity } from '@heddle/api/model'
import { asBuffer } from '@heddle/api/utilities'
import {
  type BridgeHost,
  commonNameOf,
  formatAddress,
  isAddress,
  type LedgerNode,
  parseAddress,
  pkiIdOf,
  type SharedChannel,
} from '@heddle/sdk/host'
import { foundNode } from '../found-nodes.ts'
import { FORGET_PEER_MS, MAX_PEERS_PER_ORGANIZATION, MAX_STATEMENT_BYTES } from '../limits.ts'
import { channelMac, Dropped, Sealed, Secret, unseal } from './messages.ts'

/** Something that a peer has signed about itself. */
interface Statement {
  readonly envelope: Sealed
  readonly time: PeerTime | undefined
}

/** A peer whose identity one of this node's channels accepts. */
export interface GossipPeer {
  readonly pkiId: Uint8Array
  /** The PKI-ID in hex. */
  readonly id: string
  readonly identity: Uint8Array
  readonly mspId: string
  /** Its signed identity, without which Fabric's peers cannot verify what is passed on to them. */
  introduction?: Uint8Array
  /** `isPublic` is whether other organizations may learn of the peer. */
  alive?: Statement & {
    readonly address: string
    readonly isPublic: boolean
    readonly isHeddle: boolean
    /** The encoded envelope, for the peer's own organization and, without its secret, for the others. */
    readonly encoded: Readonly<Record<'internal' | 'external', Uint8Array>>
  }
  readonly states: Map<string, Statement & { readonly properties: GossipProperties | undefined }>
  /** Monotonic times: of its last new statement, and of its last handshake with this node. */
  heardAt: number
  linkedAt?: number
}

/** In an alive message, says that the peer serves Heddle's transport at its endpoint. */
export const HEDDLE_METADATA = Buffer.from('heddle')

const hex = (bytes: Uint8Array): string => asBuffer(bytes).toString('hex')

/** What is known of other peers. It keeps only what the peer concerned has signed, whoever has passed it on. */
export class PeerTable {
  readonly peers = new Map<string, GossipPeer>()

  constructor(private readonly host: BridgeHost) {}

  /** Returns the channels on which this node takes part, or only those that also accept another peer. */
  channels(peer?: Pick<GossipPeer, 'identity'>): SharedChannel[] {
    return [...this.host.channels().values()].filter(
      ({ config, settings }) => !settings.follow && (peer === undefined || this.host.isPeer(peer.identity, config.channel)),
    )
  }

  get(pkiId: Uint8Array): GossipPeer | undefined {
    return this.peers.get(hex(pkiId))
  }

  /**
   * Checks that a peer has signed an envelope, and returns its entry.
   *
   * @throws Dropped
   */
  async authenticate(
    claim: Pick<GossipPeer, 'pkiId' | 'identity'>,
    { payload, signature }: Omit<Sealed, 'secret'>,
  ): Promise<GossipPeer> {
    const { pkiId, identity } = claim
    if (this.channels(claim).length === 0) throw new Dropped('not_a_peer')
    if (hex(pkiIdOf(identity)) !== hex(pkiId) || !(await this.host.verify({ identity, data: payload, signature })))
      throw new Dropped('bad_signature')
    return this.get(pkiId) ?? this.add(Uint8Array.from(identity))
  }

  /**
   * Takes in a signed identity, alive message or state. Returns false if it cannot be verified, because the peer's identity is unknown.
   *
   * @throws Dropped, DecodeError
   */
  async learn(bytes: Uint8Array, from: GossipPeer): Promise<boolean> {
    if (bytes.length > MAX_STATEMENT_BYTES) throw new Dropped('malformed')
    // The copy keeps a large message from being retained.
    const { message, ...envelope } = unseal(Uint8Array.from(bytes))
    const { alive, state } = message
    const pkiId = (alive?.membership ?? state ?? message.identity)?.pkiId
    if (pkiId === undefined) throw new Dropped('malformed')
    if (hex(pkiId) === hex(pkiIdOf(this.host.signer.identity))) return true
    const known = this.get(pkiId)
    const identity = known?.identity ?? (alive ?? message.identity)?.identity
    if (!identity?.length) return false
    const channel =
      state &&
      this.channels(known).find(({ config }) => channelMac(pkiId, config.channel).equals(state.channelMAC))?.config.channel
    if (state !== undefined && channel === undefined) return true
    const time = (alive ?? state)?.timestamp
    const last = () => (alive ? this.get(pkiId)?.alive : known?.states.get(channel ?? ''))
    if (Buffer.compare(last()?.envelope.payload ?? Buffer.alloc(0), envelope.payload) === 0) return true
    const peer = await this.authenticate({ pkiId, identity }, envelope)
    const address = alive && (await this.addressOf(peer, alive.membership!, envelope))
    // Another peer may replay an old statement. The peer itself may have restarted with an earlier clock.
    if (last() !== undefined && !isAfter(time, last()!.time) && (peer !== from || time?.incNum === last()!.time?.incNum))
      return true
    if (state !== undefined) peer.states.set(channel!, { envelope, time, properties: state.properties })
    else if (alive === undefined) peer.introduction = Sealed.encode(envelope)
    else if (address !== undefined) {
      const { endpoint, metadata } = alive.membership!
      const external = Sealed.encode({ ...envelope, secret: undefined })
      const encoded = { external, internal: envelope.secret === undefined ? external : Sealed.encode(envelope) }
      peer.alive = { envelope, encoded, time, address, isPublic: endpoint !== '', isHeddle: HEDDLE_METADATA.equals(metadata) }
      peer.heardAt = performance.now()
    }
    return true
  }

  /** Returns the peers that another may learn of: those with which it has a channel in common, and that do not hide from it. */
  visibleTo(reader: GossipPeer): GossipPeer[] {
    const channels = this.channels(reader).map(({ config }) => config.channel)
    const isVisible = ({ alive, mspId, states }: GossipPeer): boolean =>
      alive !== undefined && (alive.isPublic || mspId === reader.mspId) && channels.some((channel) => states.has(channel))
    return [...this.peers.values()].filter((peer) => peer !== reader && isVisible(peer))
  }

  /** Returns the peers that have joined a channel, and have shown this node that they exist. */
  nodesOn(channel: string): LedgerNode[] {
    const isOn = ({ alive, linkedAt, states, identity }: GossipPeer): boolean =>
      alive !== undefined &&
      linkedAt !== undefined &&
      states.get(channel)?.properties?.leftChannel === false &&
      this.host.isPeer(identity, channel)
    const nameOf = (identity: Uint8Array) => commonNameOf(Buffer.from(SerializedIdentity.decode(identity).idBytes).toString())
    const { signer } = this.host
    // After the renewal of a certificate, an address has two identities.
    const byAddress = Map.groupBy([...this.peers.values()].filter(isOn), ({ mspId, alive }) => `${mspId} ${alive!.address}`)
    return [...byAddress.values()].map((same) => {
      const { identity, mspId, alive } = same.reduce((a, b) => (b.linkedAt! > a.linkedAt! ? b : a))
      const isOwnName = mspId === signer.mspId && nameOf(identity) === nameOf(signer.identity)
      return foundNode('peer', identity, alive!.address, isOwnName ? undefined : nameOf(identity))
    })
  }

  /** Forgets the peers that have been silent for long, or that no channel accepts any more. */
  prune(): void {
    for (const peer of this.peers.values())
      if (performance.now() - peer.heardAt > FORGET_PEER_MS || this.channels(peer).length === 0) this.peers.delete(peer.id)
  }

  private add(identity: Uint8Array): GossipPeer {
    const { mspid: mspId } = SerializedIdentity.decode(identity)
    const siblings = [...this.peers.values()].filter((each) => each.mspId === mspId)
    if (siblings.length >= MAX_PEERS_PER_ORGANIZATION) {
      // Another organization could otherwise use up the room by replaying the statements of former peers.
      const unseen = siblings.find(({ linkedAt }) => linkedAt === undefined)
      if (unseen === undefined) throw new Dropped('too_many_peers')
      this.peers.delete(unseen.id)
    }
    const pkiId = pkiIdOf(identity)
    const peer = { pkiId, id: hex(pkiId), identity, mspId, states: new Map(), heardAt: performance.now() }
    this.peers.set(peer.id, peer)
    return peer
  }

  /** The internal address counts only for a peer of this organization that has no other. */
  private async addressOf(peer: GossipPeer, { endpoint }: GossipMember, { secret }: Sealed): Promise<string | undefined> {
    if (secret !== undefined) await this.authenticate(peer, secret)
    const address =
      endpoint || (secret && peer.mspId === this.host.signer.mspId ? Secret.decode(secret.payload).internalEndpoint : '')
    return isAddress(parseAddress(address)) ? formatAddress(parseAddress(address)) : undefined
  }
}

function isAfter(a: PeerTime | undefined, b: PeerTime | undefined): boolean {
  return a !== undefined && (b === undefined || a.incNum > b.incNum || (a.incNum === b.incNum && a.seqNum > b.seqNum))
}
