import type { PeerChannelHost } from '@heddle/api/dissemination'
import type { Environment, Logger, Random, Timer } from '@heddle/api/utilities'
import { PULL_PROTOCOL, PullServer } from './anti-entropy/pull-protocol.ts'
import { type AuthenticatedPeer, membershipOf, readBinding, verifyBinding } from './binding/binding.ts'
import { nodeKeySeed } from './binding/node-key.ts'
import { OwnBinding } from './binding/own-binding.ts'
import type { ChannelNode } from './channel/channel-node.ts'
import { GossipChannel } from './channel/gossip-channel.ts'
import { GossipError } from './errors.ts'
import { Bans } from './limits/bans.ts'
import { PEER_EXCHANGE_SIZE } from './limits/limits.ts'
import { LINK_PROTOCOL, Session } from './links/session.ts'
import { stateMessages, takeLeftChannels } from './links/state-messages.ts'
import { StateUpdateBatcher } from './links/state-update-batcher.ts'
import { AddressExchange } from './neighbors/address-exchange.ts'
import { DialPlan, peerIn } from './neighbors/dial-plan.ts'
import { Dialer } from './neighbors/dialer.ts'
import { bindingsFor, surplusSession } from './neighbors/session-choice.ts'
import type { FrameStream, GossipNetwork, Link } from './network.ts'
import type { ResolvedOptions } from './options.ts'
import type { LinkMessage, Signed } from './wire/messages.ts'

export interface GossipNodeDeps {
  readonly node: string
  readonly environment: Environment
  readonly options: ResolvedOptions
  /** Starts a network with the key that is derived from the seed. */
  readonly network: (seed: Uint8Array) => Promise<GossipNetwork>
}

/** The gossip node of one peer. It manages the connections, authenticates neighbors and hosts the channels. */
export class GossipNode implements ChannelNode {
  readonly deps: GossipNodeDeps
  readonly channels = new Map<string, GossipChannel>()
  readonly network: GossipNetwork
  readonly sessions = new Map<string, Session>()
  private readonly unauthenticated = new Set<Session>()
  private readonly byLink = new Map<string, Session>()
  private readonly mspId: string
  private readonly logger: Logger
  private readonly random: Random
  private readonly bans = new Bans()
  private readonly plan: DialPlan
  private readonly dialer: Dialer
  private readonly addressExchange: AddressExchange
  private readonly server: PullServer
  private readonly cleanups: (() => void)[] = []
  /** Functions that unsubscribe from config changes, by channel. */
  private readonly unsubscribers = new Map<string, () => void>()
  private readonly hello: OwnBinding
  readonly stateUpdates: StateUpdateBatcher
  private tickTimer: Timer | undefined
  private refreshedAt = 0
  private running = true
  /** The number of connections closed because of the remote peer's behavior, by reason. */
  readonly refused: Record<string, number> = {}
  bytesServed = 0

  private constructor(deps: GossipNodeDeps, network: GossipNetwork, host: PeerChannelHost) {
    const { environment, options, node } = deps
    this.deps = deps
    this.network = network
    this.mspId = host.mspId
    this.hello = new OwnBinding(host.signer, options.binding.lifetime)
    this.stateUpdates = new StateUpdateBatcher(
      environment.clock,
      () => this.sessions.size,
      (changed) => {
        for (const session of this.sessions.values()) this.sendState(session, changed)
      },
    )
    this.logger = environment.logger.child({ subsystem: 'gossip' })
    this.random = environment.random.fork(`gossip ${node}`)
    this.plan = new DialPlan(host.mspId, options.neighbors, this.random.fork('dials'))
    this.dialer = new Dialer({
      node,
      plan: this.plan,
      network,
      directory: host.directory,
      clock: environment.clock,
      logger: this.logger,
      sessions: this.sessions,
      sessionOf: (link) => this.sessionOf(link),
      needsNeighbors: () => this.channels.size > 0,
      isLookingForLeader: () => this.isLookingForLeader,
      onExplored: () => {
        const haveAllReported = [...this.sessions.values()].every(
          ({ authenticated, hasReported }) => hasReported || authenticated?.mspId !== host.mspId,
        )
        if (haveAllReported) for (const channel of this.channels.values()) channel.onExplored()
      },
    })
    this.addressExchange = new AddressExchange({
      environment,
      random: this.random.fork('introductions'),
      logger: this.logger,
      channels: this.channels,
      own: () => this.hello.signed,
      learn: (signed) => this.learn([signed]),
      mspId: host.mspId,
      sessions: this.sessions,
      // Blocks cross organizations only if one peer pulls for the whole channel.
      targetNeighbors: { own: options.neighbors.own, others: options.scope === 'channel' ? options.neighbors.others : 0 },
      diagnostics: () => ({ addresses: this.network.addresses(), refused: this.refused }),
    })
    this.server = new PullServer({
      mayRead: (peer, channel) => this.sessions.get(peer)?.authenticated?.channels.has(channel) === true,
      mspOf: (peer) => this.sessions.get(peer)?.authenticated?.mspId ?? '',
      block: async (channel, number) => this.channels.get(channel)?.block(number),
      maxBytes: options.antiEntropy.pulls.bytes,
      most: options.antiEntropy.serve,
      maxConcurrentPerPeer: options.antiEntropy.servePeer,
      clock: environment.clock,
      timeout: options.antiEntropy.pullTimeout,
      sent: (bytes) => {
        this.bytesServed += bytes
      },
    })
  }

  static async start(deps: GossipNodeDeps, host: PeerChannelHost): Promise<GossipNode> {
    const network = await deps.network(await nodeKeySeed(deps.environment))
    const node = new GossipNode(deps, network, host)
    network.onLink((link) => node.sessionOf(link))
    try {
      await network.serve(LINK_PROTOCOL, 2, (link, stream) => node.onControlStream(link, stream))
      await network.serve(PULL_PROTOCOL, 8, (link, stream) => node.onPullStream(link, stream))
      await node.renewBinding()
    } catch (error) {
      // Free the port for the next attempt.
      await network.stop()
      throw error
    }
    for (const address of deps.options.bootstrap) node.plan.add(address, 'bootstrap')
    node.dialer.readDirectory()
    node.cleanups.push(host.directory.onChange(() => node.directoryChanged()))
    const entry = { node: deps.node, mspId: host.mspId, addresses: network.addresses() }
    host.directory.publish(entry)
    node.cleanups.push(() => host.directory.withdraw(deps.node))
    node.tick()
    return node
  }

  async join(host: PeerChannelHost): Promise<void> {
    const { deps } = this
    const channel = new GossipChannel({
      host,
      node: this,
      options: deps.options,
      mayFindOwn: () =>
        this.plan.mayFindOwn || [...this.sessions.values()].some(({ authenticated }) => authenticated?.mspId === host.mspId),
    })
    this.channels.set(host.channel, channel)
    this.unsubscribers.set(
      host.channel,
      host.onConfig(() => this.configChanged()),
    )
    this.readAnchors()
    this.addressExchange.join(host.channel)
    await channel.start()
    this.membershipsChanged()
    this.dialer.dial()
  }

  async leave(channel: string): Promise<void> {
    const left = this.channels.get(channel)
    this.channels.delete(channel)
    if (left !== undefined) this.addressExchange.leave(channel)
    this.unsubscribers.get(channel)?.()
    await left?.stop()
    if (this.running) this.membershipsChanged()
  }

  async stop(): Promise<void> {
    this.running = false
    this.dialer.stop()
    this.addressExchange.stop()
    for (const cleanups of this.cleanups.splice(0)) cleanups()
    this.tickTimer?.cancel()
    this.stateUpdates.stop()
    await Promise.all([...this.channels.keys()].map((channel) => this.leave(channel)))
    for (const session of [...this.byLink.values()]) session.close(undefined)
    await this.network.stop()
  }

  neighborsIn(channel: string): Session[] {
    return [...this.sessions.values()].filter(
      ({ authenticated, joined }) => authenticated?.channels.has(channel) && joined.has(channel),
    )
  }

  ban(peer: string, why: string): void {
    const session = this.sessions.get(peer)
    const { clock } = this.deps.environment
    const until = clock.monotonic() + this.deps.options.ban
    this.bans.add(peer, until)
    if (session?.authenticated !== undefined) this.bans.add(session.authenticated.id, until)
    this.count('misbehaved')
    this.logger.warn(
      { peer, neighbor: session?.authenticated?.binding.node, mspId: session?.authenticated?.mspId, why },
      'banned a misbehaving peer',
    )
    session?.close(new GossipError('GOSSIP_BAD_MESSAGE', why))
  }

  isBanned(peer: string): boolean {
    return this.bans.has(peer, this.deps.environment.clock.monotonic())
  }

  drop(peer: string, why: string): void {
    const session = this.sessions.get(peer)
    if (session === undefined) return
    this.logger.info({ peer, neighbor: session.authenticated?.binding.node, why }, 'dropped a connection')
    this.count('dropped')
    session.close(undefined)
  }

  status(): Readonly<Record<string, unknown>> {
    return {
      peer: this.network.self,
      addresses: [...this.network.addresses()],
      connections: this.byLink.size,
      unproven: this.unauthenticated.size,
      knownAddresses: this.plan.size,
      bytesServed: this.bytesServed,
      refused: { ...this.refused },
    }
  }

  private sessionOf(link: Link): Session | undefined {
    const known = this.byLink.get(link.id)
    if (known !== undefined) return known
    const { environment, options } = this.deps
    if (!this.running || !link.isOpen || this.isBanned(link.peer)) {
      link.close()
      return undefined
    }
    const session = new Session({
      link,
      clock: environment.clock,
      limits: options.link,
      timeout: options.connections.handshakeTimeout,
      hello: () => this.hello.signed,
      authenticate: async (hello, peer) => {
        const authenticated = this.withCurrentMembership(await verifyBinding(readBinding(hello), peer, this.checks()))
        if (this.isBanned(authenticated.id)) throw new GossipError('GOSSIP_NOT_A_MEMBER', 'the peer is banned')
        return authenticated
      },
      onAuthenticated: (onAuthenticated) => this.onAuthenticated(onAuthenticated),
      onMessage: (from, message) => this.onMessage(from, message),
      onClosed: (onClosed, reason) => this.onClosed(onClosed, reason),
    })
    if (!session.isOpen) return undefined
    this.byLink.set(link.id, session)
    this.unauthenticated.add(session)
    // Unauthenticated inbound connections have their own quota, so they cannot displace members. The oldest is closed
    // first.
    const inbound = [...this.unauthenticated].filter((each) => !each.link.outbound)
    if (inbound.length > options.connections.unauthenticated) {
      this.count('crowd')
      inbound[0]!.close(undefined)
    }
    return session.isOpen ? session : undefined
  }

  private checks() {
    const { environment, options } = this.deps
    const hosts = this.hosts()
    const [any] = hosts.values()
    return {
      now: environment.clock.now(),
      maxLifetime: options.binding.maxLifetime,
      verify: async (identity: Uint8Array, message: Uint8Array, signature: Uint8Array) =>
        any !== undefined && (await any.verify(identity, message, signature)),
      channels: hosts,
    }
  }

  private onAuthenticated(session: Session): void {
    this.unauthenticated.delete(session)
    const other = this.sessions.get(session.peer)
    if (other !== undefined) {
      // Both sides must keep the same connection: the one that the smaller peer ID dialed or, if the same side dialed
      // both, the later one.
      const bySmaller = this.network.self < session.peer
      const keepOther = other.link.outbound !== session.link.outbound && other.link.outbound === bySmaller
      if (keepOther) {
        session.close(undefined)
        return
      }
      this.sessions.delete(session.peer)
      this.withdraw(other)
      other.close(undefined)
    }
    this.sessions.set(session.peer, session)
    const { binding, mspId } = session.authenticated!
    this.readAddresses(session.authenticated!)
    this.logger.debug({ peer: session.peer, neighbor: binding.node, mspId }, 'neighbor authenticated')
    // Send leader claims before the state, so that a neighbor that has the state need not wait for a claim.
    for (const channel of this.channels.values()) channel.sendLeaderClaim(session)
    this.sendState(session)
    this.sendPeers(session)
    const surplus = surplusSession(this.sessions.values(), this.mspId, this.deps.options.connections.total)
    if (surplus !== undefined) this.drop(surplus.peer, 'other organizations have too many connections')
  }

  private onClosed(session: Session, reason: Error | undefined): void {
    this.byLink.delete(session.link.id)
    this.unauthenticated.delete(session)
    if (reason !== undefined) {
      const code = (reason as { code?: string }).code ?? 'broken'
      this.count(code)
      this.logger.debug({ peer: session.peer, err: reason }, 'connection closed')
      if (code === 'GOSSIP_BAD_MESSAGE' || code === 'GOSSIP_FRAME_TOO_LARGE') {
        const until = this.deps.environment.clock.monotonic() + this.deps.options.ban
        this.bans.add(session.peer, until)
        if (session.authenticated !== undefined) this.bans.add(session.authenticated.id, until)
      }
    }
    if (this.sessions.get(session.peer) !== session) return
    this.sessions.delete(session.peer)
    this.withdraw(session)
    this.dialer.dial()
  }

  private withdraw(session: Session): void {
    for (const channel of this.channels.values()) channel.onNeighborLeft(session)
  }

  private left(session: Session, channel: string): void {
    session.joined.delete(channel)
    this.channels.get(channel)?.onNeighborLeft(session)
  }

  private async onMessage(session: Session, { state, peers, claim }: LinkMessage): Promise<void> {
    if (state !== undefined) {
      session.hasReported ||= !state.more
      for (const { channel: name, ...reported } of state.channels) {
        if (!session.authenticated?.channels.has(name)) continue
        const height = typeof reported.height === 'number' ? reported.height : 0
        const isNew = !session.joined.has(name)
        session.listed.add(name)
        session.joined.set(name, height)
        const sample = { number: Number(reported.sample), hops: reported.hops }
        this.channels.get(name)?.onNeighborState(session, height, Number(reported.checked), sample, isNew)
      }
      if (!state.more) for (const channel of takeLeftChannels(session)) this.left(session, channel)
      if (this.isLookingForLeader) this.dialer.dial()
    }
    if (claim !== undefined) {
      for (const channel of this.channels.values())
        if (session.authenticated?.channels.has(channel.name)) await channel.onClaim(session.peer, claim)
    }
    if (peers !== undefined) await this.learn(peers.peers.slice(0, PEER_EXCHANGE_SIZE))
  }

  /** Learns addresses from signed bindings. The signatures keep a neighbor from making this peer dial arbitrary addresses. */
  private async learn(signed: readonly Signed[]): Promise<void> {
    for (const each of signed) {
      try {
        const authenticated = await verifyBinding(readBinding(each), undefined, this.checks())
        const { peer } = authenticated.binding
        if (peer !== this.network.self && !this.sessions.has(peer)) this.readAddresses(authenticated)
      } catch {
        // The binding is stale or belongs to a member of another channel. The forwarding peer is not at fault.
      }
    }
    this.dialer.dial()
  }

  private readAddresses({ binding: { peer, addresses }, mspId }: AuthenticatedPeer): void {
    for (const address of addresses) {
      // Ignore an address that names another peer ID. Listing it could keep that peer from being dialed.
      const named = peerIn(address)
      if (named === undefined || named === peer) this.plan.add(address, 'exchange', { mspId, peer })
    }
  }

  private sendState(session: Session, changed?: ReadonlySet<string>): void {
    const isShared = ({ name }: GossipChannel): boolean => session.authenticated?.channels.has(name) === true
    session.send(
      ...stateMessages(
        [...this.channels.values()].filter(isShared).map((each) => each.state()),
        changed,
      ),
    )
  }

  private sendPeers(session: Session): void {
    const peers = bindingsFor(session, this.sessions.values(), this.random, this.deps.options.link.messageBytes)
    if (peers.length > 0) session.send({ peers: { peers } })
  }

  private onControlStream(link: Link, stream: FrameStream): void {
    const session = this.sessionOf(link)
    if (session === undefined) stream.abort()
    else session.accept(stream)
  }

  private onPullStream(link: Link, stream: FrameStream): void {
    const session = this.byLink.get(link.id)
    if (session?.authenticated === undefined) stream.abort()
    else void this.server.serve(session.peer, stream)
  }

  private readAnchors(): void {
    this.dialer.readAnchors([...this.channels.values()].flatMap(({ host }) => host.anchorPeers()))
  }

  private configChanged(): void {
    this.readAnchors()
    this.membershipsChanged()
    this.dialer.dial()
  }

  /** Recomputes a peer's memberships, because channel configs may have changed since its binding was verified. */
  private withCurrentMembership(authenticated: AuthenticatedPeer): AuthenticatedPeer {
    const { channels, expiresAt } = membershipOf(authenticated.binding, this.hosts())
    return { ...authenticated, channels, expiresAt: Math.min(expiresAt, authenticated.binding.notAfter) }
  }

  private hosts(): Map<string, PeerChannelHost> {
    return new Map([...this.channels].map(([name, channel]) => [name, channel.host]))
  }

  /**
   * Applies membership changes to open sessions immediately. The state update is batched, since joining a thousand
   * channels would otherwise flood the neighbors.
   */
  private membershipsChanged(): void {
    for (const session of [...this.sessions.values()]) {
      const { authenticated } = session
      if (authenticated === undefined) continue
      try {
        session.authenticated = this.withCurrentMembership(authenticated)
      } catch (error) {
        session.close(error as Error)
        continue
      }
      const { channels } = session.authenticated
      for (const channel of [...session.joined.keys()]) if (!channels.has(channel)) this.left(session, channel)
    }
    this.stateUpdates.schedule()
  }

  private async renewBinding(): Promise<void> {
    const { node, environment } = this.deps
    const { self: peer } = this.network
    await this.hello.renew(environment.clock.now(), { peer, node, addresses: this.network.addresses() })
    for (const session of this.sessions.values()) session.send({ hello: this.hello.signed })
  }

  private tick(): void {
    if (!this.running) return
    const { environment, options } = this.deps
    const { clock } = environment
    const now = clock.monotonic()
    const wall = clock.now()
    if (this.hello.isDue(wall))
      this.renewBinding().catch((err) => this.logger.error({ err }, 'failed to renew the identity binding'))
    for (const session of [...this.sessions.values()]) {
      if (session.authenticated!.expiresAt <= wall)
        session.close(new GossipError('GOSSIP_BAD_BINDING', 'the identity binding has expired'))
      else if (session.isUnresponsive(options.link.unresponsiveAfter)) this.drop(session.peer, 'unresponsive')
      else this.sendState(session)
    }
    for (const channel of this.channels.values()) channel.tick()
    if (now - this.refreshedAt >= options.neighbors.refresh) this.refresh(now)
    this.addressExchange.tick()
    this.dialer.dial()
    this.tickTimer = clock.setTimer(options.antiEntropy.interval, () => this.tick())
  }

  /** Rotates neighbors gradually, so that no clique becomes isolated. */
  private refresh(now: number): void {
    this.refreshedAt = now
    const sessions = [...this.sessions.values()]
    const chosen = sessions[Math.floor(this.random.float() * sessions.length)]
    if (chosen !== undefined) this.sendPeers(chosen)
    const { own, others } = this.deps.options.neighbors
    if (sessions.length > own + others && this.plan.size > sessions.length) this.drop(chosen!.peer, 'rotating neighbors')
  }

  /** Whether any channel is still looking for its leader. */
  private get isLookingForLeader(): boolean {
    for (const channel of this.channels.values()) if (channel.isLookingForLeader) return true
    return false
  }

  private directoryChanged(): void {
    this.dialer.readDirectory()
    this.dialer.dial()
  }

  private count(reason: string): void {
    this.refused[reason] = (this.refused[reason] ?? 0) + 1
  }
}
