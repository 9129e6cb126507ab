import { ADMISSION_GRACE_FRACTION, MIN_ADMISSION_WEIGHT } from '@heddle/api/internal/ordering/limits'
import { type Clock, type InFlightHandle, InFlightSet } from '@heddle/api/utilities'

/** An envelope that consensus has received. */
export interface Admission {
  readonly weight: number
  /** The monotonic time, the weight that waited including its own, and the weight ordered so far, all when it was admitted. */
  readonly at: number
  readonly waiting: number
  readonly ordered: number
}

/**
 * Estimates the `queueWeight` that consensus orders within a target time, from the rate at which it has ordered while the last envelope
 * waited. The estimate applies only while a queue stands, because an idle channel shows nothing of what it could do.
 */
export class AdmissionLimit {
  /** The milliseconds within which an admitted envelope should be ordered. */
  targetMs = Number.POSITIVE_INFINITY
  private readonly clock: Clock
  private readonly admissions = new InFlightSet<Admission>()
  private waiting = 0
  private ordered = 0
  private estimate = Number.POSITIVE_INFINITY
  private estimatedAt: number | undefined

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** The weight that may wait now. */
  get weight(): number {
    const oldest = this.admissions.oldest?.entry
    if (oldest === undefined || this.clock.monotonic() - oldest.at <= ADMISSION_GRACE_FRACTION * this.targetMs)
      return Number.POSITIVE_INFINITY
    // The oldest envelope does not count, so that a huge one does not keep out others that can overtake it.
    return Math.max(MIN_ADMISSION_WEIGHT, this.estimate) + oldest.weight
  }

  admit(weight: number): InFlightHandle<Admission> {
    this.waiting += weight
    return this.admissions.add({ weight, at: this.clock.monotonic(), waiting: this.waiting, ordered: this.ordered })
  }

  /** Records that an envelope was ordered or has failed. */
  finish(handle: InFlightHandle<Admission>, isOrdered: boolean): void {
    const { weight, at, waiting, ordered } = handle.entry
    this.admissions.delete(handle)
    this.waiting -= weight
    if (!isOrdered) return
    this.ordered += weight
    const now = this.clock.monotonic()
    const elapsed = now - at
    const atThisRate = ((this.ordered - ordered) * this.targetMs) / Math.max(1, elapsed)
    // A short stall of a busy machine looks like a slow link, so an envelope that was in time lowers the estimate only gradually.
    const remembered = this.estimatedAt === undefined ? 0 : this.estimate * 2 ** ((this.estimatedAt - now) / this.targetMs)
    // A faulty leader that wants to throttle the channel must let envelopes wait beyond the target, and so risks being replaced.
    this.estimate = elapsed > this.targetMs ? atThisRate : Math.max(atThisRate, remembered, Math.min(this.estimate, waiting))
    this.estimatedAt = now
  }
}
