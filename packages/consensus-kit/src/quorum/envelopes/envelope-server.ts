import type { EnvelopeView } from '@heddle/api/ledger'
import type { Clock } from '@heddle/api/utilities'
import type { EnvelopePiece, PieceRequest } from '../format/messages.ts'
import { type NamedBatch, partsOf } from '../format/values.ts'
import {
  EXTRA_COPY_BYTES_PER_MS,
  FETCH_WINDOW_BYTES,
  FREE_COPIES,
  MAX_PIECE_BYTES,
  PIECES_MESSAGE_BYTES,
  SERVED_HEIGHTS,
} from '../limits.ts'
import { type BftTimeouts, repeatInterval } from '../options.ts'
import type { EnvelopePool } from './envelope-pool.ts'

export interface EnvelopeServerDeps {
  readonly pool: EnvelopePool
  readonly clock: Clock
  readonly timeouts: () => BftTimeouts
  readonly send: (to: number, pieces: readonly EnvelopePiece[]) => void
  /** Returns how many bytes of bulk data were sent to a consenter in all, and how many of those are still on their way. */
  readonly progress: (to: number) => { readonly sent: number; readonly backlog: number }
}

/** What one consenter has been sent of one envelope. */
interface Account {
  bytes: number
  /** The offset of the last piece, and where it starts among all the bulk data for that consenter. */
  offset: number
  position: number
}

const NOTHING = new Uint8Array(0)

/**
 * Answers requests for pieces of envelopes. A faulty consenter can obtain little more than a correct one that lacks everything: each
 * envelope comes from the consenter that a client gave it to or from the proposer, at most twice, and never while a copy is on its way.
 */
export class EnvelopeServer {
  /** When a piece of a proposed batch was last sent. */
  batchMovedAt = Number.NEGATIVE_INFINITY
  private readonly deps: EnvelopeServerDeps
  /** The batches that this consenter has named to others. Few are asked for, so each is indexed on demand. */
  private shared: { readonly height: number; readonly batch: NamedBatch; index?: Map<string, EnvelopeView> }[] = []
  private readonly accounts = new WeakMap<EnvelopeView, Map<number, Account>>()
  /** By consenter, the largest envelope that it is in the middle of. It may finish that one after the block. */
  private readonly unfinished = new Map<number, { readonly id: string; readonly envelope: EnvelopeView }>()
  /** By consenter, when it may get another piece beyond its free copies. */
  private readonly nextExtraAt = new Map<number, number>()

  constructor(deps: EnvelopeServerDeps) {
    this.deps = deps
  }

  share(height: number, batch: NamedBatch): void {
    if (!this.shared.some((each) => each.batch === batch)) this.shared.push({ height, batch })
  }

  stored(number: number): void {
    this.shared = this.shared.filter(({ height }) => height > number - SERVED_HEIGHTS)
  }

  serve(to: number, requests: readonly PieceRequest[]): void {
    const { clock, send, progress } = this.deps
    const { sent, backlog } = progress(to)
    const now = clock.monotonic()
    let pieces: EnvelopePiece[] = []
    let [served, flushed] = [0, 0]
    for (const { id, offset, length } of requests) {
      // A correct consenter never has more outstanding.
      if (backlog + served > 3 * FETCH_WINDOW_BYTES.max) break
      const envelope = this.find(to, id, now)
      const bytes = envelope?.bytes.subarray(offset, offset + Math.min(length, MAX_PIECE_BYTES)) ?? NOTHING
      if (envelope !== undefined) {
        const account = this.accountOf(envelope, to)
        const isOnItsWay = account.offset === offset && account.position >= sent - backlog
        const isExtra = account.bytes >= FREE_COPIES * envelope.bytes.length
        if (isOnItsWay || (isExtra && !this.takeExtra(to, bytes.length, now))) continue
        Object.assign(account, { bytes: account.bytes + bytes.length, offset, position: sent + served })
        // Further copies and tiny pieces are no progress, or a faulty consenter could keep a client waiting forever.
        const isProgress = !isExtra && bytes.length >= Math.min(envelope.bytes.length, FETCH_WINDOW_BYTES.min / 2)
        const entry = this.deps.pool.get(id)
        if (entry !== undefined && (isProgress || entry.sharedAt === undefined)) entry.sharedAt = now
        this.noteServed(to, id, envelope, offset + bytes.length)
      }
      pieces.push({ id, offset, bytes })
      served += bytes.length
      if (served - flushed < PIECES_MESSAGE_BYTES) continue
      send(to, pieces)
      ;[pieces, flushed] = [[], served]
    }
    if (pieces.length > 0) send(to, pieces)
  }

  private find(to: number, id: string, now: number): EnvelopeView | undefined {
    for (const each of this.shared) {
      each.index ??= new Map(partsOf(each.batch).map((part, i) => [each.batch.ids[i]!, part]))
      if (!each.index.has(id)) continue
      this.batchMovedAt = now
      return each.index.get(id)
    }
    const unfinished = this.unfinished.get(to)
    if (unfinished?.id === id) return unfinished.envelope
    const entry = this.deps.pool.get(id)
    if (entry === undefined) return undefined
    // An envelope that a quorum has is about to be proposed. If it is not, the leader may lack it.
    if (entry.availableAt === undefined) return entry.waiters.length > 0 ? entry.envelope : undefined
    return now - entry.availableAt >= repeatInterval(this.deps.timeouts()) ? entry.envelope : undefined
  }

  private noteServed(to: number, id: string, envelope: EnvelopeView, end: number): void {
    const other = this.unfinished.get(to)
    if (end < envelope.bytes.length) {
      if (envelope.bytes.length >= (other?.envelope.bytes.length ?? 0)) this.unfinished.set(to, { id, envelope })
    } else if (other?.id === id) this.unfinished.delete(to)
  }

  private accountOf(envelope: EnvelopeView, to: number): Account {
    const accounts = this.accounts.get(envelope) ?? new Map<number, Account>()
    const account = accounts.get(to) ?? { bytes: 0, offset: -1, position: 0 }
    this.accounts.set(envelope, accounts.set(to, account))
    return account
  }

  private takeExtra(to: number, bytes: number, now: number): boolean {
    if (now < (this.nextExtraAt.get(to) ?? now)) return false
    this.nextExtraAt.set(to, now + bytes / EXTRA_COPY_BYTES_PER_MS)
    return true
  }
}
