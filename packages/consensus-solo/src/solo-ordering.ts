import {
  type Batch,
  type BatchingOptions,
  BatchPacer,
  type BlockCutter,
  type BlockProducer,
  type ConfigSubmission,
  OrderError,
  type Ordered,
  type OrdererChannelInfo,
  type OrderingService,
  type Submission,
  type SubmissionChecker,
} from '@heddle/core/plugin'

/** An envelope that was submitted and is not yet in a durable block. */
interface PendingSubmission {
  readonly submission: Submission
  readonly signal: AbortSignal | undefined
  readonly resolve: (ordered: Ordered) => void
  readonly reject: (error: Error) => void
}

/** Single-node ordering: envelopes are put into blocks in submission order. */
export class SoloOrdering implements OrderingService {
  readonly failed: Promise<never>
  private readonly host: OrdererChannelInfo & BlockProducer & SubmissionChecker
  private readonly cutter: BlockCutter<PendingSubmission>
  private readonly pacer: BatchPacer
  private readonly failure = Promise.withResolvers<never>()
  private running = false

  constructor(host: OrdererChannelInfo & BlockProducer & SubmissionChecker, batching: Partial<BatchingOptions>) {
    this.host = host
    this.cutter = host.cutter()
    this.pacer = new BatchPacer({
      clock: host.environment.clock,
      load: () => host.load,
      batchTimeout: () => host.config.batchTimeout,
      pending: () => this.cutter.pending,
      cut: () => this.cut(),
      batching,
    })
    this.failed = this.failure.promise
  }

  async start(): Promise<void> {
    this.running = true
    // Solo keeps nothing but the chain, which the host has recovered.
    await this.host.recovery?.complete()
  }

  /** Rejects the envelopes in the cutter, none of which has been acknowledged. */
  async stop(): Promise<void> {
    this.running = false
    this.pacer.stop()
    for (const { reject } of this.cutter.cut()) reject(this.stopped())
  }

  submit(submission: Submission, signal?: AbortSignal): Promise<Ordered> {
    return new Promise((resolve, reject) => this.accept({ submission, signal, resolve, reject }))
  }

  async configure(submission: ConfigSubmission, _signal?: AbortSignal): Promise<Ordered> {
    if (!this.running) throw this.stopped()
    const current =
      submission.configSequence === this.host.config.sequence ? submission : await this.host.recheckConfig(submission)
    // Envelopes validated against the old configuration must precede the config block.
    this.cut()
    const { number, durable } = this.host.decide({
      batch: { envelopes: [current.envelope], isConfig: true },
      consenterMetadata: NO_BYTES,
    })
    await durable
    this.pacer.released()
    return { blockNumber: number }
  }

  receive(): void {}

  adopted(): void {}

  status(): Readonly<Record<string, unknown>> {
    return { pending: this.cutter.pending, pendingBytes: this.cutter.pendingBytes }
  }

  private accept(pending: PendingSubmission): void {
    const { submission, reject } = pending
    if (!this.running) reject(this.stopped())
    else if (submission.configSequence !== this.host.config.sequence) this.recheck(pending)
    else {
      for (const batch of this.cutter.ordered(pending, submission.size)) this.decide(batch)
      this.pacer.arrived()
    }
  }

  private recheck(pending: PendingSubmission): void {
    this.host.recheck(pending.submission).then((submission) => this.accept({ ...pending, submission }), pending.reject)
  }

  private cut(): void {
    this.decide(this.cutter.cut())
  }

  private decide(batch: readonly PendingSubmission[]): void {
    const live = batch.filter((each) => each.signal?.aborted !== true)
    if (live.length < batch.length) for (const each of batch) if (each.signal?.aborted === true) each.reject(aborted())
    if (live.length === 0) return
    const envelopes: Batch['envelopes'] = live.map(({ submission }) => submission.envelope)
    try {
      const { number, durable } = this.host.decide({ batch: { envelopes, isConfig: false }, consenterMetadata: NO_BYTES })
      this.pacer.wasCut()
      durable.then(
        () => {
          for (const { resolve } of live) resolve({ blockNumber: number })
          this.pacer.released()
        },
        (error) => this.failBatch(live, error),
      )
    } catch (error) {
      this.failBatch(live, error)
    }
  }

  /** Rejects a batch whose write failed. The block may still be on disk after a restart. */
  private failBatch(batch: readonly PendingSubmission[], cause: unknown): void {
    const error = new OrderError('ORDER_OUTCOME_UNKNOWN', 'the block may not have been written to disk', {}, { cause })
    for (const { reject } of batch) reject(error)
  }

  private stopped(): OrderError {
    return new OrderError('ORDER_UNAVAILABLE', 'the orderer is stopped', { channel: this.host.channel })
  }
}

function aborted(): OrderError {
  return new OrderError('ORDER_ABORTED', 'the submission was aborted')
}

const NO_BYTES = new Uint8Array(0)
