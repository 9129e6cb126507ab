import type { Clock, Logger, Metrics, Random, Timer } from '@heddle/api/utilities'
import { backoffDelay, Mutex, messageOf, withJitter } from '@heddle/api/utilities'
import { isRenewalDue, presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'

/**
 * How often the files and the wall clock are read again. A watcher would miss changes on network disks, and the links that Kubernetes
 * swaps. A timer for the due time would miss that a wrong clock has been corrected.
 */
const CHECK_INTERVAL_MS = 10_000
/** The backoff doubles after each failure. */
const INITIAL_BACKOFF_MS = 30_000
const MAX_BACKOFF_MS = 3600 * 1000
const DAY_MS = 24 * 3600 * 1000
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

/** When a node's certificate is valid. */
export interface CertificateExpiry extends Pick<RenewalDeps, 'node' | 'kind'> {
  /** In milliseconds since 1970. */
  readonly notBefore: number
  readonly notAfter: number
}

/** Renews a certificate that is not valid now, or of whose lifetime only a given fraction remains. Failures are logged and retried. */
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
  /** The monotonic time before which there is no further attempt. */
  private retryAt = Number.NEGATIVE_INFINITY
  /** Chosen again for each certificate. */
  private jitter: number
  private parsed: { readonly pem: string; readonly expiry: CertificateExpiry } | undefined

  constructor(deps: RenewalDeps) {
    this.deps = deps
    this.jitter = deps.random.float()
  }

  start(): void {
    this.running = this.check()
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
    if (this.parsed?.pem !== pem) {
      const { notBefore, notAfter } = presentedCertificate(pem)
      this.parsed = { pem, expiry: { node, kind, notBefore, notAfter } }
    }
    return this.parsed.expiry
  }

  private get isDue(): boolean {
    const { clock, share } = this.deps
    // With a share near 1, the full jitter would make every new certificate due.
    return isRenewalDue(this.expiry, clock.now(), share + JITTER * this.jitter * Math.min(share, 1 - share))
  }

  private get logFields(): object {
    const { notBefore, notAfter, ...names } = this.expiry
    return { ...names, notBefore: new Date(notBefore).toISOString(), notAfter: new Date(notAfter).toISOString() }
  }

  private async check(): Promise<void> {
    const { clock } = this.deps
    if (this.isDue && clock.monotonic() >= this.retryAt) await this.mutex.run(() => this.renew())
    this.recordExpiry(this.expiry.notAfter)
    if (this.stopping.signal.aborted) return
    this.timer = clock.setTimer(CHECK_INTERVAL_MS, () => {
      // Deferred, so that a manual clock that jumps by a year causes one check instead of millions.
      this.running = Promise.resolve().then(() => this.check())
    })
  }

  private async renew(): Promise<void> {
    const { clock, random, logger, share, renew, pinned } = this.deps
    // A reload may have come first.
    if (this.stopping.signal.aborted || !this.isDue) return
    const reason = pinned?.()
    if (reason !== undefined) {
      // Warns only once a day, because an operator has to act.
      this.retryAt = clock.monotonic() + DAY_MS
      return logger.warn({ ...this.logFields, reason }, 'certificate must be renewed manually')
    }
    try {
      await renew(this.stopping.signal)
      this.failures = 0
      this.jitter = random.float()
      this.count('renewed')
      logger.info(this.logFields, 'a certificate was renewed')
      if (!this.isDue) return
      // Asking again at once would use up the certificates that a CA service allows one identity.
      this.retryAt = clock.monotonic() + (this.expiry.notAfter - clock.now()) / 2
      logger.warn(
        this.logFields,
        "the new certificate is already due for renewal; compare this machine's clock with that of the CA",
      )
    } catch (err) {
      if (this.stopping.signal.aborted) return
      this.retryAt = clock.monotonic() + withJitter(backoffDelay(this.failures++, INITIAL_BACKOFF_MS, MAX_BACKOFF_MS), random)
      this.count('failed')
      const { expiry, failures } = this
      const level = isRenewalDue(expiry, clock.now(), share / 4) ? 'error' : 'warn'
      const daysLeft = Math.floor((expiry.notAfter - clock.now()) / DAY_MS)
      logger[level]({ err, ...this.logFields, failures, daysLeft }, 'failed to renew certificate')
    }
  }

  private scheduleReload(): void {
    if (this.stopping.signal.aborted || this.deps.reload === undefined) return
    this.reloadTimer = this.deps.clock.setTimer(CHECK_INTERVAL_MS, () => void this.mutex.run(() => this.reload()))
  }

  private async reload(): Promise<void> {
    const { logger, node, kind, reload, current } = this.deps
    const before = current()
    const reason = await reload!().then(() => undefined, messageOf)
    if (reason !== undefined && reason !== this.reloadProblem)
      logger.warn({ node, kind, reason }, 'the stored certificate cannot be used; keeping the current one')
    this.reloadProblem = reason
    if (current() !== before) {
      logger.info(this.logFields, 'a replaced certificate was loaded')
      this.retryAt = Number.NEGATIVE_INFINITY
    }
    this.scheduleReload()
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
