import { backoffDelay, withJitter } from '../concurrency/backoff.ts'
import { Mutex } from '../concurrency/mutex.ts'
import { messageOf } from '../model/errors.ts'
import type { Clock, Timer } from '../ports/clock.ts'
import type { Logger } from '../ports/logger.ts'
import type { Metrics } from '../ports/metrics.ts'
import type { Random } from '../ports/random.ts'
import { presentedCertificate } from './ca/presented-certificate.ts'

/** The longest time between two checks. The wall clock may jump, and timers cannot span months. */
const CHECK_INTERVAL_MS = 3600 * 1000
/** How often the files are read again. A watcher would miss changes on network disks, and the links that Kubernetes swaps. */
const RELOAD_INTERVAL_MS = 10_000
/** The backoff doubles after each failure, up to the check interval. */
const INITIAL_BACKOFF_MS = 30_000
/** A renewal starts early by up to this fraction of the renewal window, so that nodes created together do not renew together. */
const JITTER = 0.1

/** A certificate to renew, and the dependencies of the renewal. */
export interface RenewalDeps {
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly metrics: Metrics
  readonly node: string
  /** A `member` certificate signs and authenticates nodes to each other. A `tls` certificate serves clients. */
  readonly kind: 'member' | 'tls'
  /** The fraction of the lifetime that remains when renewal is due. */
  readonly share: number
  /** Returns the certificate in use (PEM). */
  readonly current: () => string
  /** Obtains and installs a new certificate, or throws and changes nothing. */
  readonly renew: (signal: AbortSignal) => Promise<void>
  /** Installs the stored certificate if it has been replaced, or throws and changes nothing. */
  readonly reload?: (() => Promise<void>) | undefined
  /** Returns why this process cannot renew the certificate, or undefined if it can. */
  readonly pinned?: () => string | undefined
}

/** When a node's certificate expires. */
export interface CertificateExpiry extends Pick<RenewalDeps, 'node' | 'kind'> {
  /** In milliseconds since 1970. */
  readonly notAfter: number
}

/** Renews a certificate when a given fraction of its lifetime remains. Failures are logged and retried. */
export class CertificateRenewal {
  private readonly deps: RenewalDeps
  private readonly stopping = new AbortController()
  private timer: Timer | undefined
  private running: Promise<void> = Promise.resolve()
  private reloadTimer: Timer | undefined
  private reloadProblem: string | undefined
  /** A reload during a renewal would bring the old certificate back. */
  private readonly mutex = new Mutex()
  private failures = 0
  /** Chosen again for each certificate. */
  private jitter: number
  private warnedAt = Number.NEGATIVE_INFINITY
  private parsed: { readonly pem: string; readonly notAfter: number } | undefined

  constructor(deps: RenewalDeps) {
    this.deps = deps
    this.jitter = deps.random.float()
  }

  start(): void {
    this.check()
    this.scheduleReload()
  }

  async stop(): Promise<void> {
    this.stopping.abort()
    this.timer?.cancel()
    this.reloadTimer?.cancel()
    await this.running
    await this.mutex.idle()
  }

  /** Resolves when no renewal is in progress. */
  get settled(): Promise<void> {
    return this.running
  }

  /** That of the certificate in use. */
  get expiry(): CertificateExpiry {
    const { node, kind, current } = this.deps
    const pem = current()
    if (this.parsed?.pem !== pem) this.parsed = { pem, notAfter: presentedCertificate(pem).notAfter }
    return { node, kind, notAfter: this.parsed.notAfter }
  }

  private check(): void {
    if (this.stopping.signal.aborted) return
    const { clock, share, current } = this.deps
    const { notBefore, notAfter } = presentedCertificate(current())
    this.recordExpiry(notAfter)
    const windowMs = (notAfter - notBefore) * share
    const due = notAfter - windowMs * (1 + JITTER * this.jitter)
    const now = clock.now()
    if (now < due) this.schedule(due - now)
    else if (!this.isPinned(notAfter, now)) this.running = this.mutex.run(() => this.renew(notAfter, windowMs))
  }

  private isPinned(notAfter: number, now: number): boolean {
    const { pinned, logger, node } = this.deps
    const reason = pinned?.()
    if (reason === undefined) return false
    // Warns only once a day, because an operator has to act.
    if (now - this.warnedAt >= 24 * CHECK_INTERVAL_MS) {
      this.warnedAt = now
      logger.warn({ node, notAfter: new Date(notAfter).toISOString(), reason }, 'certificate must be renewed manually')
    }
    this.schedule(CHECK_INTERVAL_MS)
    return true
  }

  private async renew(notAfter: number, windowMs: number): Promise<void> {
    const { clock, random, logger, node, kind, renew, current } = this.deps
    try {
      await renew(this.stopping.signal)
      this.failures = 0
      this.jitter = random.float()
      this.count('renewed')
      const until = new Date(presentedCertificate(current()).notAfter).toISOString()
      logger.info({ node, kind, notAfter: until }, 'a certificate was renewed')
      this.schedule(0)
    } catch (err) {
      if (this.stopping.signal.aborted) return
      const backoff = backoffDelay(this.failures, INITIAL_BACKOFF_MS, CHECK_INTERVAL_MS)
      this.failures++
      this.count('failed')
      const left = notAfter - clock.now()
      const level = left < windowMs / 4 ? 'error' : 'warn'
      const fields = { err, node, kind, failures: this.failures, daysLeft: Math.floor(left / (24 * CHECK_INTERVAL_MS)) }
      logger[level](fields, 'failed to renew certificate')
      this.schedule(withJitter(backoff, random))
    }
  }

  private scheduleReload(): void {
    if (this.stopping.signal.aborted || this.deps.reload === undefined) return
    this.reloadTimer = this.deps.clock.setTimer(RELOAD_INTERVAL_MS, () => void this.mutex.run(() => this.reload()))
  }

  private async reload(): Promise<void> {
    const { logger, node, kind, reload, current } = this.deps
    const before = current()
    const reason = await reload!().then(() => undefined, messageOf)
    if (reason !== undefined && reason !== this.reloadProblem)
      logger.warn({ node, kind, reason }, 'the stored certificate cannot be used; keeping the current one')
    this.reloadProblem = reason
    if (current() !== before) {
      logger.info({ node, kind, notAfter: new Date(this.expiry.notAfter).toISOString() }, 'a replaced certificate was loaded')
      this.schedule(0)
    }
    this.scheduleReload()
  }

  private schedule(delay: number): void {
    if (this.stopping.signal.aborted) return
    this.timer?.cancel()
    this.timer = this.deps.clock.setTimer(Math.min(delay, CHECK_INTERVAL_MS), () => this.check())
  }

  private recordExpiry(notAfter: number): void {
    const { metrics, node, kind } = this.deps
    metrics
      .gauge('heddle_certificate_expiry_seconds', "Expiry time of a node's certificate, in seconds since 1970.", { node, kind })
      .set(Math.floor(notAfter / 1000))
  }

  private count(outcome: 'renewed' | 'failed'): void {
    const { metrics, node, kind } = this.deps
    const help = 'Attempts to renew a certificate of a node.'
    metrics.counter('heddle_certificate_renewals_total', help, { node, kind, outcome }).add()
  }
}
