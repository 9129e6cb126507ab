import { replayKey } from '@heddle/api/internal/ordering/replay-key'
import { forwardedWeight } from '@heddle/api/internal/ordering/submission'
import { EnvelopeView } from '@heddle/api/ledger'
import { type ChannelHost, OrderError } from '@heddle/api/ordering-service'
import { type Clock, KeyedMutex, sleep } from '@heddle/api/utilities'
import { CONFIG_REST_FACTOR, FORWARDED_WEIGHT, INVALID_FORWARD_MS, MAX_CONFIG_REST_MS } from '../limits.ts'
import { type EnvelopePool, isConfig } from './envelope-pool.ts'

export interface ForwardIntakeDeps {
  readonly host: ChannelHost
  readonly clock: Clock
  readonly pool: EnvelopePool
  /** Aborts when the consenter stops. */
  readonly signal: AbortSignal
}

type Dropped = 'duplicate' | 'overflow' | 'invalid-envelope' | 'wrong-config'

/**
 * Validates the envelopes that other consenters forward, and adds them to the pool. A config transaction costs far more than its
 * size suggests, and again after each config block, so each sender has one at a time in verification or in the pool. Its others
 * wait instead of being dropped, because a sender complains about a leader that leaves out a valid one.
 */
export class ForwardIntake {
  private readonly deps: ForwardIntakeDeps
  private readonly quotas = new Map<number, number>()
  /** The weight of each sender's invalid envelopes in the current period. */
  private readonly wasted = new Map<number, number>()
  private periodEnds = 0
  private readonly configTurns = new KeyedMutex()

  constructor(deps: ForwardIntakeDeps) {
    this.deps = deps
  }

  /**
   * Resolves with the reason if the envelope was dropped.
   *
   * @param sequence the sender's config sequence
   */
  async admit(from: number, bytes: Uint8Array, sequence: number): Promise<Dropped | undefined> {
    const { quotas, wasted } = this
    if (!this.hasRoom(from)) return 'overflow'
    // The copy lets the rest of the message be collected.
    const envelope = new EnvelopeView(new Uint8Array(bytes))
    const weight = forwardedWeight(envelope)
    const charge = (amount: number): void => void quotas.set(from, (quotas.get(from) ?? 0) + amount)
    charge(weight)
    const release = (): void => charge(-weight)
    let dropped: Dropped | undefined
    try {
      dropped = await (isConfig(envelope) ? this.addInTurn(from, envelope, sequence, release) : this.add(envelope, release))
    } catch {
      dropped = 'invalid-envelope'
    }
    if (dropped !== undefined) release()
    if (dropped === 'invalid-envelope') wasted.set(from, (wasted.get(from) ?? 0) + weight)
    return dropped
  }

  private hasRoom(from: number): boolean {
    const now = this.deps.clock.monotonic()
    if (now >= this.periodEnds) {
      this.wasted.clear()
      this.periodEnds = now + INVALID_FORWARD_MS
    }
    return (this.quotas.get(from) ?? 0) + (this.wasted.get(from) ?? 0) < FORWARDED_WEIGHT
  }

  private addInTurn(from: number, envelope: EnvelopeView, sequence: number, release: () => void): Promise<Dropped | undefined> {
    const { host, clock, signal } = this.deps
    return new Promise((resolve) => {
      void this.configTurns.run(`${from}`, async () => {
        // It is valid under one configuration only. The sender computes it again and forwards the result.
        if (sequence !== host.config.sequence || signal.aborted) return resolve('wrong-config')
        const left = Promise.withResolvers<void>()
        const startedAt = clock.monotonic()
        const dropped = await this.add(envelope, left.resolve)
        const restMs = CONFIG_REST_FACTOR * (clock.monotonic() - startedAt)
        resolve(dropped)
        if (dropped === undefined) await left.promise.then(release)
        const isFaulty = dropped === 'invalid-envelope' && sequence === host.config.sequence
        await sleep(clock, isFaulty ? restMs : Math.min(restMs, MAX_CONFIG_REST_MS), signal)
      })
    })
  }

  /** Never rejects. */
  private async add(envelope: EnvelopeView, release: () => void): Promise<Dropped | undefined> {
    const { host, pool } = this.deps
    try {
      const key = replayKey(envelope)
      if (pool.has(key)) return 'duplicate'
      let { number } = host.tip
      const [submission] = await host.verify({ envelopes: [envelope], isConfig: isConfig(envelope) })
      while (number !== host.tip.number) {
        number = host.tip.number
        if ((await host.blockOf(envelope)) !== undefined) return 'duplicate'
      }
      return pool.addForwarded(key, submission!, release) ? undefined : 'duplicate'
    } catch (error) {
      return error instanceof OrderError && error.code === 'ORDER_DUPLICATE_TRANSACTION' ? 'duplicate' : 'invalid-envelope'
    }
  }
}
