import type {
  BlockVerdict,
  ChannelMember,
  PeerChannelHost,
  VerificationResult,
  VerifyBlockOptions,
} from '@heddle/api/dissemination'
import type { Signer } from '@heddle/api/identity'
import { Block } from '@heddle/api/ledger'
import { type Environment, noMetrics, type Random, silentLogger } from '@heddle/api/utilities'
import { memoryDisk } from '@heddle/sdk/testing'
import { GossipDissemination } from '../src/gossip-dissemination.ts'
import { MAX_INLINE_BLOCK_BYTES } from '../src/limits/limits.ts'
import { type GossipOptions, resolveOptions } from '../src/options.ts'
import { blockMessage } from '../src/relay/relay.ts'
import { identityOf, isSigned, keyedHash, NO_DIRECTORY, type SimMembers, type SimOrderer } from './sim-ledger.ts'
import { SimEndpoint, type SimWorld } from './sim-network.ts'

/** The behavior of a malicious peer. */
export type Misbehavior = 'forges' | 'lies' | 'silent' | 'replays'

/** The interval between a malicious peer's messages. */
const MISBEHAVIOR_INTERVAL_MS = 1_000

export interface SimPeerDeps {
  readonly world: SimWorld
  readonly orderer: SimOrderer
  readonly members: SimMembers
  readonly random: Random
  readonly node: string
  readonly mspId: string
  readonly bootstrap: readonly string[]
  readonly options: GossipOptions
  readonly misbehavior: Misbehavior | undefined
  /** Called when a block was accepted. */
  readonly onBlock: (peer: SimPeer, number: number, from: string) => void
}

/**
 * A simulated peer: the production dissemination code on a simulated network, with an in-memory ledger and hashes as
 * signatures. A malicious peer runs the same code and misbehaves in addition.
 */
export class SimPeer {
  readonly deps: SimPeerDeps
  chain: Block[] = []
  endpoint: SimEndpoint | undefined
  violations: string[] = []
  private dissemination: GossipDissemination | undefined
  private incarnation = 0
  private stopping: Promise<void> | undefined
  private readonly disk = memoryDisk()
  private waiting: (() => void)[] = []

  constructor(deps: SimPeerDeps) {
    this.deps = deps
  }

  get isUp(): boolean {
    return this.dissemination !== undefined
  }

  get isHonest(): boolean {
    return this.deps.misbehavior === undefined
  }

  get height(): number {
    return this.chain.length
  }

  get isLeader(): boolean {
    return this.status().isLeader === true
  }

  status(): Readonly<Record<string, unknown>> {
    return this.dissemination?.status('channel') ?? {}
  }

  async start(): Promise<void> {
    // The new process starts only after the previous one has exited.
    await this.stopping
    const { world, node, options, random, bootstrap } = this.deps
    const incarnation = ++this.incarnation
    const isAlive = (): boolean => this.incarnation === incarnation
    const environment: Environment = {
      clock: world.time.clock(isAlive),
      random: random.fork(`${node} ${incarnation}`),
      disk: this.disk,
      logger: silentLogger,
      metrics: noMetrics,
      transport: undefined as never,
    }
    const dissemination = new GossipDissemination({
      node,
      environment,
      options: resolveOptions({ ...options, bootstrap }, node),
      network: async () => {
        this.endpoint = new SimEndpoint(world, node)
        return this.deps.misbehavior === 'silent' ? silenced(this.endpoint) : this.endpoint
      },
    })
    this.dissemination = dissemination
    await dissemination.start()
    await dissemination.join(this.host(environment, isAlive))
    if (this.deps.misbehavior !== undefined) this.misbehave(isAlive)
  }

  /** Simulates a graceful shutdown. */
  stop(): Promise<void> {
    const { dissemination } = this
    this.dissemination = undefined
    this.stopping = (async () => {
      await dissemination?.stop()
      this.incarnation++
      this.wake()
    })()
    return this.stopping
  }

  /** Simulates a kill. Committed blocks survive. */
  crash(): void {
    this.incarnation++
    this.dissemination = undefined
    this.endpoint?.crash()
    this.wake()
  }

  private host(environment: Environment, isAlive: () => boolean): PeerChannelHost {
    const { members, orderer, node, mspId, misbehavior, onBlock } = this.deps
    const peer = this
    const signer: Signer = {
      mspId,
      identity: identityOf(mspId, node),
      sign: (message) => keyedHash(identityOf(mspId, node), message),
    }
    return {
      channel: 'channel',
      mspId,
      node,
      environment,
      signer,
      directory: NO_DIRECTORY,
      get height() {
        return peer.chain.length
      },
      get committed() {
        return peer.chain.length + (misbehavior === 'lies' ? 1_000 : 0)
      },
      async receive(block, from): Promise<BlockVerdict> {
        if (!isAlive()) throw new Error('the peer is gone')
        if (block.number < peer.chain.length) return 'known'
        if (block.number > peer.chain.length) return 'ahead'
        if (!isSigned(block)) peer.violations.push(`${node} accepted block ${block.number}, which no orderer signed`)
        peer.chain.push(block)
        onBlock(peer, block.number, from)
        peer.wake()
        return 'accepted'
      },
      preverify() {},
      async verifyBlock(block, { after, headerOnly = false }: VerifyBlockOptions = {}): Promise<VerificationResult> {
        const tip = after ?? peer.chain.at(-1)
        if (block.number !== (tip === undefined ? 0 : tip.number + 1)) return 'not-next'
        if ((!headerOnly && !block.hasDataHash()) || !isSigned(block)) return 'bad'
        return Buffer.compare(block.header.previousHash, tip?.hash() ?? new Uint8Array(0)) === 0 ? 'good' : 'forked'
      },
      async block(number) {
        return misbehavior === 'lies' ? forged(number) : peer.chain[number]
      },
      async *blocks(from, signal) {
        for (let number = from; !signal.aborted && isAlive(); ) {
          const block = peer.chain[number]
          if (block !== undefined) {
            number++
            yield block
          } else
            await new Promise<void>((resolve) => {
              peer.waiting.push(resolve)
              signal.addEventListener('abort', () => resolve(), { once: true })
            })
        }
      },
      orderers: () => [orderer],
      reportFork(held, other) {
        peer.violations.push(`${node} reported blocks ${held.number} and ${other.number} as a fork`)
      },
      member: (identity): ChannelMember => members.member(identity),
      async verify(identity, message, signature) {
        return Buffer.compare(signature, keyedHash(identity, message)) === 0
      },
      anchorPeers: () => [],
      onConfig: (listener) => members.onChange(listener),
    }
  }

  /** Periodically publishes forged or replayed blocks while the peer is alive. */
  private misbehave(isAlive: () => boolean): void {
    const { world, misbehavior } = this.deps
    world.time.after(MISBEHAVIOR_INTERVAL_MS, () => {
      if (!isAlive()) return
      const topic = [...(this.endpoint?.topics.values() ?? [])][0]
      const bad =
        misbehavior === 'forges' ? forged(this.height) : misbehavior === 'replays' ? this.chain[this.height - 5] : undefined
      if (bad !== undefined)
        void topic?.publish(blockMessage(bad, MAX_INLINE_BLOCK_BYTES, `${world.time.now}`, Math.floor(world.time.now)))
      this.misbehave(isAlive)
    })
  }

  private wake(): void {
    const { waiting } = this
    this.waiting = []
    for (const resolve of waiting) resolve()
  }
}

function forged(number: number): Block {
  return Block.create(number, new Uint8Array(32).fill(7), [Uint8Array.of(1, 2, 3)]).withMetadata({
    0: new Uint8Array(32).fill(9),
  })
}

/** Makes an endpoint accept messages but never forward them. */
function silenced(endpoint: SimEndpoint): SimEndpoint {
  const topic = endpoint.topic.bind(endpoint)
  endpoint.topic = (name, handlers) =>
    topic(name, {
      ...handlers,
      validate: async (from, data) => {
        await handlers.validate(from, data)
        return 'ignore'
      },
    })
  return endpoint
}
