import { BoundedMap, type Clock, errorCatalog } from '@heddle/api/utilities'
import { MAX_TRACKED_REJECTIONS, REJECTION_LOG_INTERVAL_MS } from './limits.ts'

/**
 * Rate-limits logging of rejected connections. Rejected clients may reconnect every few seconds for hours, so each is
 * logged immediately and then once a minute.
 */
export class RejectionLog {
  private readonly clock: Clock
  private readonly logged = new BoundedMap<string, { readonly at: number; again: number }>(MAX_TRACKED_REJECTIONS)

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** Returns the number of repeats since this rejection was last logged, or undefined if it should not be logged now. */
  due(what: string): number | undefined {
    const now = this.clock.monotonic()
    const known = this.logged.get(what)
    if (known !== undefined && now - known.at < REJECTION_LOG_INTERVAL_MS) {
      known.again++
      return undefined
    }
    this.logged.set(what, { at: now, again: 0 })
    return known?.again ?? 0
  }
}

/** The reasons that get their own metric label. Any other reason, which a remote side could invent, is counted as OTHER. */
const REASONS: ReadonlySet<string> = new Set([
  'NO_CERTIFICATE',
  'WRONG_NAME',
  'WRONG_TLS',
  'WRONG_PROTOCOL',
  'SESSION_REUSED',
  'EXPIRED',
  'NOT_GREETED',
  'BUSY',
  'PROTOCOL',
  ...[...errorCatalog.keys()].filter((code) => code.startsWith('IDENTITY_')),
])

export function knownReason(reason: string): string {
  return REASONS.has(reason) ? reason : 'OTHER'
}
