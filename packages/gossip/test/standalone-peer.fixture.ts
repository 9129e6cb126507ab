import type {
  AnchorPeerEndpoint,
  ChannelMember,
  DeliverEndpoint,
  PeerChannelHost,
  VerificationResult,
} from '@heddle/api/dissemination'
import { Block } from '@heddle/api/ledger'
import { sha256 } from '@heddle/api/model'
import { type Environment, seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import { MemoryMetrics, memoryDisk } from '@heddle/sdk/testing'
import { GossipDissemination } from '../src/gossip-dissemination.ts'
import { Libp2pNetwork } from '../src/libp2p/libp2p-network.ts'
import type { FrameStream, Topic } from '../src/network.ts'
import { type GossipOptions, resolveOptions } from '../src/options.ts'
import type { Status } from './attacks/attacker.fixture.ts'

export const STANDALONE_CHANNEL = 'lone'

/** Returns the next block of a chain, with a fake signature that a `StandalonePeer` accepts. */
export function blockAfter(chain: readonly Block[], bytes = 100): Block {
  const data = new Uint8Array(bytes).fill(chain.length)
  return Block.create(chain.length, chain.at(-1)?.hash() ?? new Uint8Array(0), [data]).withMetadata({ 0: Uint8Array.of(1) })
}

/** An in-memory ordering service. */
export class StandaloneOrderer implements DeliverEndpoint {
  readonly name = 'orderer'
  readonly chain: Block[] = [blockAfter([])]
  private waiting: (() => void)[] = []

  order(bytes?: number): void {
    this.chain.push(blockAfter(this.chain, bytes))
    for (const wake of this.waiting.splice(0)) wake()
  }

  async *deliver(from: number, signal: AbortSignal): AsyncGenerator<Block, void, undefined> {
    for (let number = from; ; number++) {
      while (number >= this.chain.length && !signal.aborted)
        await new Promise<void>((resolve) => {
          this.waiting.push(resolve)
          signal.addEventListener('abort', () => resolve(), { once: true })
        })
      if (signal.aborted) return
      yield this.chain[number]!
    }
  }
}

/** A hash that stands in for a signature. */
export const signAs = (identity: Uint8Array, message: Uint8Array): Uint8Array => sha256(Buffer.concat([identity, message]))

interface StandalonePeerOptions {
  readonly gossip?: GossipOptions
  readonly orderer?: DeliverEndpoint
  readonly anchors?: readonly AnchorPeerEndpoint[]
  /** How long to wait for neighbors to confirm a directly delivered block, in milliseconds. */
  readonly confirmWait?: number
}

/**
 * The plugin over an in-memory ledger, without a directory, so that it finds peers only through addresses. An identity
 * is `ORG/NAME`.
 */
export class StandalonePeer {
  readonly node: string
  readonly metrics = new MemoryMetrics()
  readonly chain: Block[] = []
  anchors: readonly AnchorPeerEndpoint[]
  /** The identities that are not members, and the expiry times of certificates. */
  readonly nonMembers = new Set<string>()
  readonly expiresAt = new Map<string, number>()
  network: Libp2pNetwork | undefined
  /** The clock skew, in milliseconds. */
  skew = 0
  /** Awaited before each block is received. */
  beforeReceive: () => Promise<void> = async () => {}
  /** Makes signing fail. */
  cannotSign = false
  /** The identity that signed the latest claim to leadership. */
  claimedAs: string | undefined
  /** Called during each signature verification. */
  verifying: (identity: string) => void = () => {}
  /** The number of verified signatures, by claimed identity. */
  readonly verified = new Map<string, number>()
  /** The current signing identity. */
  private identity: Uint8Array
  private readonly dissemination: GossipDissemination
  private readonly options: StandalonePeerOptions
  private readonly environment: Environment
  private listeners: (() => void)[] = []
  private followers: (() => void)[] = []

  constructor(node: string, options: StandalonePeerOptions = {}) {
    this.node = node
    this.identity = Buffer.from(node)
    this.options = options
    this.anchors = options.anchors ?? []
    this.environment = {
      clock: { ...systemClock, now: () => systemClock.now() + this.skew },
      random: seededRandom(node),
      disk: memoryDisk(),
      logger: silentLogger,
      metrics: this.metrics,
      transport: undefined as never,
    }
    const resolved = resolveOptions({ transport: 'memory', antiEntropy: { interval: 100 }, ...options.gossip }, node)
    this.dissemination = new GossipDissemination({
      node,
      environment: this.environment,
      options: { ...resolved, relay: { ...resolved.relay, confirmWait: options.confirmWait ?? resolved.relay.confirmWait } },
      network: async (seed) => {
        const { announce, connections, mesh, listen = [`/memory/${node.replace('/', '-')}`] } = resolved
        this.network = await Libp2pNetwork.start({ seed, listen, announce, connections, mesh })
        return this.network
      },
    })
  }

  static async start(node: string, options?: StandalonePeerOptions): Promise<StandalonePeer> {
    const peer = new StandalonePeer(node, options)
    await peer.join()
    return peer
  }

  join(): Promise<void> {
    return this.dissemination.join(this.host())
  }

  leave(): Promise<void> {
    return this.dissemination.leave(STANDALONE_CHANNEL)
  }

  status(): Status & {
    readonly leader?: string
    readonly lag: number
    readonly hops: number
    readonly duplicates: number
    readonly undecided: number
  } {
    return this.dissemination.status(STANDALONE_CHANNEL) as never
  }

  get neighbors(): string[] {
    return (this.status().neighbours ?? []).map(({ node }) => node).sort()
  }

  /** Publishes arbitrary bytes on the peer's topics. */
  async publish(message: Uint8Array): Promise<void> {
    for (const topic of this.topics) await topic.publish(message)
  }

  get topics(): ReadonlySet<Topic> {
    return (this.network as unknown as { readonly topics: ReadonlySet<Topic> }).topics
  }

  /** Leaves requests of a protocol unanswered. Returns a function that counts them. */
  stall(protocol: string): Promise<() => number> {
    return this.serve(protocol, async () => {})
  }

  /** Replaces the handler of a protocol. Returns a function that counts its requests. */
  async serve(protocol: string, answer: (stream: FrameStream) => Promise<void>): Promise<() => number> {
    let asked = 0
    const { libp2p } = this.network as unknown as { readonly libp2p: { unhandle(protocol: string): Promise<void> } }
    await libp2p.unhandle(protocol)
    await this.network!.serve(protocol, 8, (_link, stream) => {
      asked++
      answer(stream).catch(() => {})
    })
    return () => asked
  }

  /** Simulates a channel config change. */
  configure(): void {
    for (const listener of this.listeners) listener()
  }

  /** Simulates a certificate renewal. */
  renew(identity: string): void {
    this.identity = Buffer.from(identity)
  }

  stop(): Promise<void> {
    return this.dissemination.stop()
  }

  private host(): PeerChannelHost {
    const peer = this
    const { chain, node, environment, options } = this
    const mspIdOf = (of: Uint8Array): string => Buffer.from(of).toString().split('/')[0]!
    return {
      channel: STANDALONE_CHANNEL,
      mspId: mspIdOf(this.identity),
      node,
      environment,
      get height() {
        return chain.length
      },
      get committed() {
        return chain.length
      },
      async receive(block) {
        await peer.beforeReceive()
        if (block.number !== chain.length) return block.number < chain.length ? 'known' : 'ahead'
        chain.push(block)
        for (const wake of peer.followers.splice(0)) wake()
        return 'accepted'
      },
      preverify() {},
      async verifyBlock(block, { after, headerOnly = false } = {}): Promise<VerificationResult> {
        const tip = after ?? chain.at(-1)
        if (block.number !== (tip === undefined ? 0 : tip.number + 1)) return 'not-next'
        if ((!headerOnly && !block.hasDataHash()) || block.metadataAt(0)[0] !== 1) return 'bad'
        return Buffer.compare(block.header.previousHash, tip?.hash() ?? new Uint8Array(0)) === 0 ? 'good' : 'forked'
      },
      block: async (number) => chain[number],
      async *blocks(from, signal) {
        for (let number = from; !signal.aborted; ) {
          if (number < chain.length) yield chain[number++]!
          else
            await new Promise<void>((resolve) => {
              peer.followers.push(resolve)
              signal.addEventListener('abort', () => resolve(), { once: true })
            })
        }
      },
      orderers: () => (options.orderer === undefined ? [] : [options.orderer]),
      reportFork: () => {},
      signer: {
        mspId: mspIdOf(this.identity),
        get identity() {
          return peer.identity
        },
        async sign(message) {
          if (peer.cannotSign) throw new Error('no key')
          if (Buffer.from(message).includes('gossip/leader')) peer.claimedAs = Buffer.from(peer.identity).toString()
          return signAs(peer.identity, message)
        },
      },
      member(of): ChannelMember {
        const id = Buffer.from(of).toString()
        if (peer.nonMembers.has(id)) throw new Error(`${id} is not a member`)
        return { mspId: mspIdOf(of), id, expiresAt: peer.expiresAt.get(id) ?? Number.MAX_SAFE_INTEGER }
      },
      async verify(of, message, signature) {
        const id = Buffer.from(of).toString()
        peer.verified.set(id, (peer.verified.get(id) ?? 0) + 1)
        peer.verifying(id)
        return Buffer.compare(signAs(of, message), signature) === 0
      },
      anchorPeers: () => peer.anchors,
      onConfig: (listener) => {
        peer.listeners.push(listener)
        return () => {
          peer.listeners = peer.listeners.filter((each) => each !== listener)
        }
      },
      directory: { publish: () => {}, withdraw: () => {}, entries: () => [], onChange: () => () => {} },
    }
  }
}
