import { queueWeight } from '@heddle/api/internal/ordering/submission'
import type { EnvelopeView } from '@heddle/api/ledger'
import { type ChannelHost, OrderError } from '@heddle/api/ordering-service'
import { type Clock, KeyedMutex, sleep } from '@heddle/api/utilities'
import { CONFIG_REST_FACTOR, FORWARDED_WEIGHT, INVALID_FORWARD_MS, MAX_CONFIG_REST_MS } from '../limits.ts'
import { check, type EnvelopePool, isConfigUpdate } from './envelope-pool.ts'

export interface ForwardIntakeDeps {
  readonly host: ChannelHost
  readonly clock: Clock
  readonly pool: EnvelopePool
  /** Aborts when the consenter stops. */
  readonly signal: AbortSignal
}

type Dropped = 'duplicate' | 'overflow' | 'invalid-envelope'

/**
 * Validates the envelopes fetched from other consenters, and adds them to the pool. A config update costs far more than its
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

  /** Resolves with the reason if the envelope was dropped. */
  async admit(from: number, id: string, envelope: EnvelopeView): Promise<Dropped | undefined> {
    const { quotas, wasted } = this
    if (!this.hasRoom(from)) return 'overflow'
    const weight = queueWeight(envelope)
    const charge = (amount: number): void => void quotas.set(from, (quotas.get(from) ?? 0) + amount)
    charge(weight)
    const release = (): void => charge(-weight)
    let dropped: Dropped | undefined
    try {
      dropped = await (isConfigUpdate(envelope) ? this.addInTurn(from, id, envelope, release) : this.add(id, envelope, release))
    } catch {
      dropped = 'invalid-envelope'
    }
    if (dropped !== undefined) release()
    if (dropped === 'invalid-envelope') wasted.set(from, (wasted.get(from) ?? 0) + weight)
    return dropped
  }

  /** Returns whether a consenter is within its quota. */
  hasRoom(from: number): boolean {
    const now = this.deps.clock.monotonic()
    if (now >= this.periodEnds) {
      this.wasted.clear()
      this.periodEnds = now + INVALID_FORWARD_MS
    }
    return (this.quotas.get(from) ?? 0) + (this.wasted.get(from) ?? 0) < FORWARDED_WEIGHT
  }

  private addInTurn(from: number, id: string, envelope: EnvelopeView, release: () => void): Promise<Dropped | undefined> {
    const { clock, signal } = this.deps
    return new Promise((resolve) => {
      void this.configTurns.run(`${from}`, async () => {
        if (signal.aborted) return resolve('overflow')
        const left = Promise.withResolvers<void>()
        const startedAt = clock.monotonic()
        const dropped = await this.add(id, envelope, left.resolve)
        const restMs = CONFIG_REST_FACTOR * (clock.monotonic() - startedAt)
        resolve(dropped)
        if (dropped === undefined) await left.promise.then(release)
        await sleep(clock, dropped === 'invalid-envelope' ? restMs : Math.min(restMs, MAX_CONFIG_REST_MS), signal)
      })
    })
  }

  /** Never rejects. */
  private async add(id: string, envelope: EnvelopeView, release: () => void): Promise<Dropped | undefined> {
    const { host, pool } = this.deps
    try {
      if (pool.get(id) !== undefined || (isConfigUpdate(envelope) && (await host.blockOf(envelope)) !== undefined))
        return 'duplicate'
      let { number } = host.tip
      const submission = await check(host, envelope)
      while (number !== host.tip.number) {
        number = host.tip.number
        if ((await host.blockOf(envelope)) !== undefined) return 'duplicate'
      }
      return pool.addFetched(id, envelope, submission, release) ? undefined : 'duplicate'
    } catch (error) {
      return error instanceof OrderError && error.code === 'ORDER_DUPLICATE_TRANSACTION' ? 'duplicate' : 'invalid-envelope'
    }
  }
}
