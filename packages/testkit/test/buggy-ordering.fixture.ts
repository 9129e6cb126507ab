import {
  type ChannelHost,
  type ConfigSubmission,
  definePlugin,
  OrderError,
  type Ordered,
  type OrderingService,
  type Submission,
} from '@heddle/consensus-kit'
import type { OrderingSubject, Rng } from '../src/simulator.ts'

/** The bug that the plugin has. */
export type Bug =
  | 'nothing'
  | 'acknowledges before the block is durable'
  | 'acknowledges what it never orders'
  | 'orders what it rejected'
  | 'orders a forged envelope'
  | 'fills blocks beyond the limit'
  | 'ignores the configuration'
  | 'stops responding'
  | 'halts for no reason'
  | 'throws an untyped error'
  | 'rejects valid envelopes'
  | 'orders independently on each node'
  | 'leaves a rejection unhandled'
  | 'uses real randomness'

const NOTHING = new Uint8Array(0)

/** Puts each envelope in its own block immediately. Nodes do not communicate. */
class BuggyOrdering implements OrderingService {
  readonly failed: Promise<never>
  private readonly host: ChannelHost
  private readonly bug: Bug
  private readonly failure = Promise.withResolvers<never>()
  private count = 0

  constructor(host: ChannelHost, bug: Bug) {
    this.host = host
    this.bug = bug
    this.failed = this.failure.promise
    this.failed.catch(() => {})
  }

  async start(): Promise<void> {}
  async stop(): Promise<void> {}
  receive(): void {}
  adopted(): void {}
  status() {
    return {}
  }

  async submit(submission: Submission): Promise<Ordered> {
    const host = this.host
    const bug = ++this.count % 20 === 0 ? this.bug : 'nothing'
    const { envelope } = submission
    if (bug === 'acknowledges what it never orders') return { blockNumber: 0 }
    if (bug === 'stops responding') return new Promise(() => {})
    if (bug === 'throws an untyped error') throw new TypeError('unexpected')
    if (bug === 'rejects valid envelopes') throw new OrderError('ORDER_FORBIDDEN', 'forbidden')
    if (bug === 'halts for no reason') this.failure.reject(new Error('halted'))
    if (bug === 'leaves a rejection unhandled') void Promise.reject(new Error('unhandled'))
    if (bug === 'uses real randomness' && Math.random() < 0.5) throw new OrderError('ORDER_UNAVAILABLE', 'heads')
    const ignores = this.bug === 'ignores the configuration'
    if (ignores) await new Promise<void>((resolve) => host.environment.clock.setTimer(10_000, resolve))
    const { envelope: checked } = ignores ? submission : await host.recheck(submission)
    const made = bug === 'orders a forged envelope' ? forged(envelope.bytes) : checked
    const limit = host.config.batchSize.maxMessageCount
    const envelopes = bug === 'fills blocks beyond the limit' ? Array(limit + 1).fill(checked) : [made]
    const { number, durable } = host.decide({ batch: { envelopes, isConfig: false }, consenterMetadata: NOTHING })
    if (bug === 'orders what it rejected') throw new OrderError('ORDER_UNAVAILABLE', 'not this time')
    if (bug !== 'acknowledges before the block is durable') await durable
    return { blockNumber: number }
  }

  async configure(submission: ConfigSubmission): Promise<Ordered> {
    const current = await this.host.recheckConfig(submission)
    const batch = { envelopes: [current.envelope], isConfig: true }
    const { number, durable } = this.host.decide({ batch, consenterMetadata: NOTHING })
    await durable
    return { blockNumber: number }
  }
}

/** Returns the envelope with a different signature. */
function forged(bytes: Uint8Array): Uint8Array {
  const copy = bytes.slice()
  copy[copy.length - 1]! ^= 1
  return copy
}

/** Returns a subject with one bug for the checkers to find. */
export function buggySubject(bug: Bug): OrderingSubject {
  return {
    name: 'careless',
    plugin: definePlugin<'ordering', Record<string, never>>({
      name: 'careless',
      provides: 'ordering',
      capabilities: { faultModel: 'none', simulable: true, nodes: { min: 1 } },
      create: () => ({
        start: async () => {},
        stop: async () => {},
        join: (host) => new BuggyOrdering(host, bug),
        validateMetadata: () => {},
        isConsenter: () => true,
      }),
    }),
    plan: (_draw: Rng) => ({
      nodes: bug === 'orders independently on each node' ? 3 : 1,
      options: {},
      settleTimeoutMs: 30_000,
      lostDisks: bug === 'orders independently on each node' ? 0 : 1,
      without: ['new-disk'],
    }),
    minimum: (seeds) => ({ crashes: seeds }),
  }
}
