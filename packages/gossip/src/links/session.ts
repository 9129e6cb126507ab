import type { Clock, Timer } from '@heddle/api/utilities'
import type { AuthenticatedPeer } from '../binding/binding.ts'
import { GossipError } from '../errors.ts'
import { deadline } from '../limits/deadline.ts'
import { BULK_TRANSFER, MAX_TRANSFER_EXTENSION } from '../limits/limits.ts'
import { TokenBucket } from '../limits/token-bucket.ts'
import type { FrameStream, Link } from '../network.ts'
import { LinkMessage, type Signed } from '../wire/messages.ts'

export const LINK_PROTOCOL = '/heddle/gossip/1/link'

interface SessionLimits {
  readonly messageBytes: number
  readonly burst: number
  readonly perSecond: number
  readonly uselessBurst: number
  readonly uselessPerSecond: number
}

export interface SessionDeps {
  readonly link: Link
  readonly clock: Clock
  readonly limits: SessionLimits
  /** The time within which the remote peer must authenticate, in milliseconds. */
  readonly timeout: number
  /** Returns this node's binding. */
  readonly hello: () => Signed
  /** Verifies the remote peer's binding, and throws if it is invalid. */
  readonly authenticate: (hello: Signed, peer: string) => Promise<AuthenticatedPeer>
  /** Called once the remote peer is authenticated. */
  readonly onAuthenticated: (session: Session) => void
  /** The next message is read only after this call has settled. */
  readonly onMessage: (session: Session, message: LinkMessage) => Promise<void>
  readonly onClosed: (session: Session, reason: Error | undefined) => void
}

/**
 * A connection and its control stream. The session starts with a handshake in which both sides present their bindings.
 * The dialer goes first, and the listener reveals its binding only to a member.
 */
export class Session {
  readonly link: Link
  /** The remote peer's height in each channel that it has joined. */
  readonly joined = new Map<string, number>()
  /** The channels that the remote peer has listed since its last complete channel list. */
  readonly listed = new Set<string>()
  authenticated: AuthenticatedPeer | undefined
  /** Whether the remote peer has sent a complete channel list, which follows its leader claims. */
  hasReported = false
  /** The monotonic time of the last message. */
  private lastMessageAt: number
  /** The monotonic time at which a large transfer was last observed. */
  private lastTransferAt: number
  /** The time and the received byte count of the last traffic sample. */
  private lastSample: { readonly at: number; readonly bytes: number }
  private readonly deps: SessionDeps
  private readonly messages: TokenBucket
  private readonly useless: TokenBucket
  private readonly deadline: Timer
  private stream: FrameStream | undefined
  private closed = false
  private sending: Promise<void> = Promise.resolve()
  private queued = 0
  private settle: (authenticated: boolean) => void = () => {}
  /** Resolves with true when the remote peer has authenticated, or with false if the connection closes first. */
  readonly outcome: Promise<boolean>

  constructor(deps: SessionDeps) {
    this.deps = deps
    this.link = deps.link
    const { limits, clock } = deps
    const now = clock.monotonic()
    this.lastMessageAt = now
    this.lastTransferAt = now
    this.lastSample = { at: now, bytes: this.link.received }
    this.messages = new TokenBucket(limits.burst, limits.perSecond, now)
    this.useless = new TokenBucket(limits.uselessBurst, limits.uselessPerSecond, now)
    this.outcome = new Promise((resolve) => {
      this.settle = resolve
    })
    this.deadline = clock.setTimer(deps.timeout, () => {
      if (this.authenticated === undefined)
        this.close(new GossipError('GOSSIP_BAD_BINDING', 'the peer did not authenticate in time'))
    })
    deps.link.onClose(() => this.close(undefined))
    if (deps.link.outbound) void this.openHandshake()
  }

  get peer(): string {
    return this.link.peer
  }

  get isOpen(): boolean {
    return !this.closed
  }

  /** Accepts the control stream that the dialer opened. */
  accept(stream: FrameStream): void {
    if (this.closed || this.link.outbound || this.stream !== undefined) stream.abort()
    else void this.read(stream)
  }

  /** Queues either all of the messages or none. */
  send(...messages: Parameters<typeof LinkMessage.encode>[0][]): void {
    const { stream } = this
    if (this.closed || stream === undefined) return
    // Bound the queue of a neighbor that does not read. The heartbeat timeout then closes the session.
    if (this.queued >= 64) return
    const frames = messages.map((message) => LinkMessage.encode(message))
    this.queued++
    this.sending = this.sending
      .then(() => stream.send(...frames))
      .catch((error) => this.close(error))
      .finally(() => {
        this.queued--
      })
  }

  /**
   * Returns whether the remote peer has sent no message for `after` milliseconds. Call it periodically. On a slow link
   * heartbeats queue behind blocks, so the peer counts as alive while block data arrives.
   */
  isUnresponsive(after: number): boolean {
    const now = this.deps.clock.monotonic()
    const { received } = this.link
    if (now - this.lastSample.at >= BULK_TRANSFER.within) {
      if (received - this.lastSample.bytes >= BULK_TRANSFER.bytes) this.lastTransferAt = now
      this.lastSample = { at: now, bytes: received }
    }
    const silent = now - this.lastMessageAt
    return silent > after && (now - this.lastTransferAt > after || silent > MAX_TRANSFER_EXTENSION * after)
  }

  /** Whether block data has arrived in the current sample of `isUnresponsive`, or in the one before. */
  get isTransferring(): boolean {
    return this.lastTransferAt === this.lastSample.at || this.link.received - this.lastSample.bytes >= BULK_TRANSFER.bytes
  }

  /**
   * Records a duplicate or otherwise useless message. Returns false if the remote peer exceeds the rate limit for such
   * messages.
   */
  recordUseless(): boolean {
    return !this.exceedsRate(this.useless)
  }

  close(reason: Error | undefined): void {
    if (this.closed) return
    this.closed = true
    this.deadline.cancel()
    this.stream?.abort()
    this.link.close()
    this.settle(false)
    this.deps.onClosed(this, reason)
  }

  private exceedsRate(bucket: TokenBucket): boolean {
    const { clock } = this.deps
    // Rates cannot be measured on a manual clock.
    return clock.manual !== true && !bucket.take(clock.monotonic())
  }

  private async openHandshake(): Promise<void> {
    const { signal, done } = deadline(this.deps.clock, this.deps.timeout)
    try {
      const stream = await this.link.open(LINK_PROTOCOL, signal).finally(done)
      if (this.closed) return stream.abort()
      this.stream = stream
      await stream.send(LinkMessage.encode({ hello: this.deps.hello() }))
      await this.read(stream)
    } catch (error) {
      this.close(error as Error)
    }
  }

  private async read(stream: FrameStream): Promise<void> {
    this.stream = stream
    const { limits, clock } = this.deps
    try {
      for await (const frame of stream.frames(limits.messageBytes)) {
        if (this.closed) return
        this.lastMessageAt = clock.monotonic()
        if (this.exceedsRate(this.messages)) throw new GossipError('GOSSIP_BAD_MESSAGE', 'message rate limit exceeded')
        await this.handle(read(frame))
      }
      this.close(undefined)
    } catch (error) {
      this.close(error as Error)
    }
  }

  private async handle(message: LinkMessage): Promise<void> {
    if (message.hello !== undefined) {
      const isFirst = this.authenticated === undefined
      const authenticated = await this.deps.authenticate(message.hello, this.peer)
      if (this.closed) return
      if (!isFirst && this.authenticated?.mspId !== authenticated.mspId)
        throw new GossipError('GOSSIP_BAD_BINDING', 'the peer changed its MSP ID')
      this.authenticated = authenticated
      if (isFirst) {
        this.deadline.cancel()
        this.link.owner = { mspId: authenticated.mspId, id: authenticated.id }
        if (!this.link.outbound) this.send({ hello: this.deps.hello() })
        this.deps.onAuthenticated(this)
        this.settle(!this.closed)
      }
    } else if (this.authenticated === undefined) {
      throw new GossipError('GOSSIP_BAD_BINDING', 'the peer sent a message before authenticating')
    } else await this.deps.onMessage(this, message)
  }
}

/** Returns whether two neighbors are members of a common channel. */
export function sharesChannel(a: Session, b: Session): boolean {
  for (const channel of a.authenticated!.channels) if (b.authenticated!.channels.has(channel)) return true
  return false
}

function read(frame: Uint8Array): LinkMessage {
  try {
    return LinkMessage.decode(frame)
  } catch (cause) {
    throw new GossipError('GOSSIP_BAD_MESSAGE', 'cannot decode a control message', {}, { cause })
  }
}
