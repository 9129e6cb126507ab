// A whole ordering service for one node, whose consensus is a queue. Envelopes that arrive while a block is being written form the next
// block. See ../ordering.md.
import {
  type ChannelHost,
  definePlugin,
  OrderError,
  type Ordered,
  type OrderingService,
  type Submission,
} from '@heddle/consensus-kit'

interface Pending extends PromiseWithResolvers<Ordered> {
  submission: Submission
  readonly isConfig: boolean
}

class QueueOrdering implements OrderingService {
  /** Never settles: the host detects disk failures itself. */
  readonly failed = new Promise<never>(() => {})
  readonly #host: ChannelHost
  /** The host limits the envelopes in flight, which bounds this queue. */
  readonly #queue: Pending[] = []
  #draining: Promise<void> | undefined
  #isRunning = false

  constructor(host: ChannelHost) {
    this.#host = host
  }

  async start(): Promise<void> {
    this.#isRunning = true
  }

  async stop(): Promise<void> {
    this.#isRunning = false
    await this.#draining
  }

  submit(submission: Submission): Promise<Ordered> {
    return this.#enqueue(submission, false)
  }

  configure(submission: Submission): Promise<Ordered> {
    return this.#enqueue(submission, true)
  }

  receive(): void {}
  adopted(): void {}

  status(): Readonly<Record<string, unknown>> {
    return { queued: this.#queue.length }
  }

  #enqueue(submission: Submission, isConfig: boolean): Promise<Ordered> {
    const pending = { submission, isConfig, ...Promise.withResolvers<Ordered>() }
    this.#queue.push(pending)
    this.#draining ??= this.#drain()
    return pending.promise
  }

  async #drain(): Promise<void> {
    const host = this.#host
    const cutter = host.cutter<Pending>()
    while (this.#queue.length > 0) {
      for (const pending of this.#queue.splice(0)) {
        // Envelopes that were checked under the old configuration must precede the config block.
        if (pending.isConfig) await this.#write(cutter.cut())
        try {
          if (!this.#isRunning) throw new OrderError('ORDER_UNAVAILABLE', 'the orderer is stopped')
          // A config block may have revoked the client while its envelope was queued.
          pending.submission = await (pending.isConfig
            ? host.recheckConfig(pending.submission)
            : host.recheck(pending.submission))
        } catch (error) {
          pending.reject(error)
          continue
        }
        const batches = pending.isConfig ? [[pending]] : cutter.ordered(pending, pending.submission.size, pending.submission.cost)
        for (const batch of batches) await this.#write(batch)
      }
      await this.#write(cutter.cut())
    }
    this.#draining = undefined
  }

  async #write(batch: readonly Pending[]): Promise<void> {
    if (batch.length === 0) return
    try {
      // With several nodes, they agree on the batch here, and each calls decide with the same batches in the same order.
      const { number, durable } = this.#host.decide({
        batch: { envelopes: batch.map(({ submission }) => submission.envelope), isConfig: batch[0]!.isConfig },
        consenterMetadata: new Uint8Array(0),
      })
      await durable
      for (const { resolve } of batch) resolve({ blockNumber: number })
    } catch (cause) {
      // The block may be on disk after a restart, so the duty must not be retry.
      for (const { reject } of batch)
        reject(new OrderError('ORDER_OUTCOME_UNKNOWN', 'the block may not be stored', {}, { cause }))
    }
  }
}

export default definePlugin({
  name: 'example-direct',
  provides: 'ordering',
  capabilities: { faultModel: 'none', simulable: true, nodes: { min: 1, max: 1 } },
  create: () => ({
    start: async () => {},
    stop: async () => {},
    join: (host) => new QueueOrdering(host),
    validateMetadata: () => {},
    isConsenter: () => true,
  }),
})
