import { bftQuorum } from '@heddle/api/internal/channel/consenters'
import { MAX_CONFIG_SIZE_FACTOR } from '@heddle/api/internal/ordering/limits'
import { EnvelopeView } from '@heddle/api/ledger'
import { type ChannelHost, OrderError } from '@heddle/api/ordering-service'
import type { Clock } from '@heddle/api/utilities'
import type { Candidate } from '../agreement/types.ts'
import type { EnvelopePiece, PieceRequest } from '../format/messages.ts'
import { CONFIG_PARTS, fromValue, idOf, sizeOf } from '../format/values.ts'
import {
  ENVELOPE_OVERHEAD_BYTES,
  LARGE_ENVELOPE_BYTES,
  MAX_ANNOUNCED_IDS,
  MAX_IDS_PER_MESSAGE,
  MAX_PIECE_BYTES,
  PROPOSAL_WINDOW_BYTES,
} from '../limits.ts'
import { type BftTimeouts, repeatInterval } from '../options.ts'
import { type Download, downloadOf, type Outstanding, Source, startedOf, type Want } from './downloads.ts'
import type { EnvelopePool, PoolEntry } from './envelope-pool.ts'
import type { ForwardIntake } from './forward-intake.ts'

export interface EnvelopeFetcherDeps {
  readonly host: ChannelHost
  readonly clock: Clock
  readonly pool: EnvelopePool
  readonly intake: Pick<ForwardIntake, 'admit' | 'hasRoom'>
  readonly timeouts: () => BftTimeouts
  readonly send: (to: number, requests: readonly PieceRequest[]) => void
  readonly dropped: (reason: string) => void
}

/**
 * Fetches the envelopes that other consenters propose or announce and this one lacks. The receiver sets the pace: it asks each source for
 * about as much as arrives in a third of a round timeout, so no queue builds up in front of what a proposal needs, and a source that stalls
 * holds up only its own envelopes.
 */
export class EnvelopeFetcher {
  /** When a piece of a proposed batch last arrived. */
  batchMovedAt = Number.NEGATIVE_INFINITY
  private readonly deps: EnvelopeFetcherDeps
  private readonly wants = new Map<string, Want>()
  private readonly sources = new Map<number, Source>()
  /** The latest ordered ids, and those before them. An announcement often crosses the block. */
  private ordered = [new Set<string>(), new Set<string>()] as const

  constructor(deps: EnvelopeFetcherDeps) {
    this.deps = deps
  }

  /**
   * Whether a proposed batch lacks no more than a correct leader sends along. More is missing only if a consenter has claimed envelopes that
   * it does not have, and waiting for those would let it hold up every round.
   */
  get isNearlyDone(): boolean {
    const missingOf = ({ proposed }: Source) =>
      proposed.values().reduce((sum, { want, received }) => sum + sizeOf(want.id) - received, 0)
    return this.sources
      .values()
      .map(missingOf)
      .some((bytes) => bytes > 0 && bytes <= PROPOSAL_WINDOW_BYTES.max)
  }

  /** Notes which envelopes a consenter has. A missing one is fetched after `forwardDelay`, unless its client brings it first. */
  announced(from: number, { ids, isOwn }: { readonly ids: readonly string[]; readonly isOwn: boolean }): void {
    const { pool, clock, timeouts, dropped } = this.deps
    const source = this.sourceOf(from)
    const now = clock.monotonic()
    for (const id of ids) {
      const entry = pool.get(id)
      if (entry !== undefined) pool.addHolder(entry, from)
      if (entry !== undefined || this.ordered[0].has(id) || this.ordered[1].has(id)) continue
      const isLarge = sizeOf(id) > LARGE_ENVELOPE_BYTES
      const { queue } = source.announced.find((each) => each.isOwn === isOwn && each.isLarge === isLarge)!
      if (queue.size >= MAX_ANNOUNCED_IDS || sizeOf(id) > this.maxBytes(1)) dropped('overflow')
      else {
        const want = this.wantOf(id)
        if (!want.holders.includes(from)) want.holders.push(from)
        if (want.envelope === undefined) {
          const download = downloadOf(want, source, now + timeouts().forwardDelay)
          download.queue ??= queue.add(download)
        }
        // A config update waits for the turn of the holder that is charged for it, which a faulty one can put off.
        else if (!want.charged.includes(from) && now - want.startedAt! >= repeatInterval(timeouts())) this.admit(want, from)
      }
    }
  }

  /**
   * Resolves with the parts of a proposed batch. It never does if the chain reaches its height first.
   *
   * @throws OrderError ORDER_BAD_DECISION if no valid batch is so large
   */
  fetch({ height, value, ids, from }: Candidate): Promise<readonly EnvelopeView[]> {
    const { pool, clock, timeouts } = this.deps
    const bytes = ids.reduce((sum, id) => sum + sizeOf(id), 0)
    const { isConfig } = fromValue(value)
    if (isConfig ? ids.length > CONFIG_PARTS || bytes > this.maxBytes(1) : bytes > this.maxBytes(ids.length))
      return Promise.reject(new OrderError('ORDER_BAD_DECISION', `the batch has ${bytes} bytes`))
    const envelopes = ids.map(
      (id) => (pool.get(id) ?? this.wants.get(id))?.envelope ?? (isConfig ? pool.configData(id) : undefined),
    )
    let missing = envelopes.filter((envelope) => envelope === undefined).length
    if (missing === 0) return Promise.resolve(envelopes as EnvelopeView[])
    const [source, now] = [this.sourceOf(from), clock.monotonic()]
    return new Promise((resolve) => {
      for (const [i, id] of ids.entries()) {
        if (envelopes[i] !== undefined) continue
        const found = (envelope: EnvelopeView): void => {
          envelopes[i] = envelope
          if (--missing === 0) resolve(envelopes as EnvelopeView[])
        }
        const want = this.wantOf(id)
        want.needs.push({ height, found })
        const download = downloadOf(want, source, now)
        // A transfer from another source gets a little time to finish, but that source may be stalling.
        download.dueAt = startedOf(want) > 0 && download.pieces === undefined ? now + repeatInterval(timeouts()) : now
        source.proposed.add(download)
      }
      this.request(source)
    })
  }

  /** Takes an envelope that has joined the pool. */
  pooled(entry: PoolEntry): void {
    const want = this.wants.get(entry.id)
    if (want === undefined) return
    this.forget(want)
    for (const { found } of want.needs) found(entry.envelope)
    for (const holder of want.holders) this.deps.pool.addHolder(entry, holder)
  }

  /** Stops fetching the envelopes of a new block, and those of the other batches that were proposed for it. */
  stored(number: number, ids: readonly string[]): void {
    if (this.ordered[0].size >= MAX_ANNOUNCED_IDS) this.ordered = [new Set(), this.ordered[0]]
    for (const id of ids) {
      this.ordered[0].add(id)
      const want = this.wants.get(id)
      if (want?.needs.every(({ height }) => height <= number)) this.forget(want)
    }
    for (const source of this.sources.values())
      for (const download of source.proposed) {
        const { want, queue } = download
        want.needs = want.needs.filter(({ height }) => height > number)
        if (want.needs.length > 0) continue
        // The first of a queue keeps its pieces, or rounds that fail could keep a large envelope from ever arriving.
        if (queue?.values().next().value === download) source.proposed.delete(download)
        else this.drop(download)
      }
  }

  received(from: number, pieces: readonly EnvelopePiece[]): void {
    const { clock, timeouts, dropped } = this.deps
    const [source, now] = [this.sourceOf(from), clock.monotonic()]
    const before = source.outstanding.size
    for (const { id, offset, bytes } of pieces) {
      const download = this.wants.get(id)?.downloads.get(source)
      const request = download && source.outstanding.get(download)
      if (download === undefined || request?.offset !== offset) {
        dropped('late')
        continue
      }
      this.release(download)
      if (bytes.length !== request.length) {
        this.refused(download, now)
        continue
      }
      source.window.finished(request.load, now - request.askedAt, timeouts().roundTimeout / 3)
      if (download.want.needs.length > 0) this.batchMovedAt = now
      // A view would keep the whole message.
      download.pieces!.push(new Uint8Array(bytes))
      download.received += bytes.length
      if (download.received === sizeOf(id)) this.complete(download, now)
    }
    if (source.outstanding.size < before) this.request(source)
  }

  /** Starts the downloads that have become due, and repeats the requests that may have been lost. */
  tick(): void {
    const { clock, timeouts, send } = this.deps
    const { roundTimeout, outcomeTimeout } = timeouts()
    const now = clock.monotonic()
    for (const source of this.sources.values()) {
      if (source.outstanding.values().some(({ askedAt }) => now - askedAt >= outcomeTimeout))
        for (const download of new Set([...source.announced.flatMap(({ queue }) => [...queue]), ...source.outstanding.keys()]))
          this.refused(download, now)
      const overdue = [...source.outstanding].filter(([, { repeatAt }]) => now >= repeatAt)
      // Unless a round waits, the pauses double, or one message with invented ids would buy a long stream of requests.
      for (const [download, request] of overdue)
        request.repeatAt = now + (source.proposed.has(download) ? roundTimeout / 2 : now - request.askedAt)
      if (overdue.length > 0)
        send(
          source.id,
          overdue.map(([, request]) => request),
        )
      this.request(source)
    }
  }

  private request(source: Source): void {
    const { host, clock, timeouts, intake, send } = this.deps
    const [now, { roundTimeout, forwardDelay }] = [clock.monotonic(), timeouts()]
    const { window, outstanding } = source
    const requests: Outstanding[] = []
    const isFull = (limit: number): boolean => source.outstandingBytes >= limit || outstanding.size >= MAX_IDS_PER_MESSAGE
    const ask = (download: Download): void => {
      const { want, received: offset } = download
      // Faulty sources could otherwise take turns in starting, and keep a correct one waiting forever.
      if (download.pieces === undefined && want.starts++ < host.config.consenters.length) want.startedAt = now
      download.pieces ??= []
      const length = Math.min(sizeOf(want.id) - offset, Math.ceil(window.size / 2), MAX_PIECE_BYTES)
      source.outstandingBytes += length
      requests.push({
        id: want.id,
        offset,
        length,
        askedAt: now,
        load: source.outstandingBytes,
        repeatAt: now + roundTimeout / 2,
      })
      outstanding.set(download, requests.at(-1)!)
    }
    for (const download of source.proposed) {
      if (isFull(2 * window.size)) break
      if (!outstanding.has(download) && now >= download.dueAt) ask(download)
    }
    const mayStart = intake.hasRoom(source.id)
    for (const { queue, isLarge } of source.announced)
      for (const download of queue) {
        if (isFull(window.size) || outstanding.size >= MAX_IDS_PER_MESSAGE / 2) break
        if (!source.proposed.has(download) && !outstanding.has(download)) {
          const isNew = download.pieces === undefined
          if (now < download.dueAt || (isNew && !mayStart)) break
          if (isNew && this.hasEnoughSources(download.want, now)) {
            // It goes to the end, so that no message makes this loop long.
            queue.delete(download)
            queue.add(Object.assign(download, { dueAt: now + forwardDelay }))
            continue
          }
          ask(download)
        }
        if (isLarge) break
      }
    if (requests.length > 0) send(source.id, requests)
  }

  /** A faulty source can be slow on purpose, so others join it: well within a round if one of them must be correct, and f + 1 at most. */
  private hasEnoughSources(want: Want, now: number): boolean {
    const { host, timeouts } = this.deps
    const { faults } = bftQuorum(host.config.consenters.length)
    const patience = want.holders.length > faults ? repeatInterval(timeouts()) : timeouts().roundTimeout
    const started = startedOf(want)
    return started > 0 && (now - want.startedAt! < patience || started > faults)
  }

  private complete(download: Download, now: number): void {
    const { want, pieces } = download
    const bytes = pieces!.length === 1 ? pieces![0]! : Buffer.concat(pieces!)
    if (idOf(bytes) !== want.id) {
      this.deps.dropped('forged')
      this.refused(download, now)
      return
    }
    const envelope = new EnvelopeView(bytes)
    // The round may fail. A faulty proposer must not keep another's envelope out of the pool, and a large one is not fetched twice.
    const isKept = (each: Download): boolean =>
      each.queue !== undefined && (bytes.length > LARGE_ENVELOPE_BYTES || !each.source.proposed.has(each))
    const holder = want.downloads.values().find((each) => isKept(each) && this.deps.intake.hasRoom(each.source.id))?.source
    this.forget(want)
    for (const { found } of want.needs.splice(0)) found(envelope)
    if (holder === undefined) return
    want.envelope = envelope
    this.wants.set(want.id, want)
    this.admit(want, holder.id)
  }

  private admit(want: Want, holder: number): void {
    want.charged.push(holder)
    void this.deps.intake.admit(holder, want.id, want.envelope!).then((dropped) => {
      if (this.wants.get(want.id) === want) this.forget(want)
      if (dropped !== undefined) this.deps.dropped(dropped)
    })
  }

  /** The source of a proposed batch is asked again later. Any other may announce the envelope again. */
  private refused(download: Download, now: number): void {
    if (!download.source.proposed.has(download)) {
      this.drop(download)
      return
    }
    this.release(download)
    Object.assign(download, {
      pieces: undefined,
      received: 0,
      dueAt: now + repeatInterval(this.deps.timeouts()),
    })
  }

  private release(download: Download): void {
    const { source } = download
    source.outstandingBytes -= source.outstanding.get(download)?.length ?? 0
    source.outstanding.delete(download)
  }

  private drop(download: Download): void {
    const { want, source } = download
    this.release(download)
    source.proposed.delete(download)
    download.queue?.delete(download)
    want.downloads.delete(source)
    if (want.downloads.size === 0) this.wants.delete(want.id)
  }

  private forget(want: Want): void {
    for (const download of want.downloads.values()) this.drop(download)
    this.wants.delete(want.id)
  }

  private wantOf(id: string): Want {
    if (!this.wants.has(id)) this.wants.set(id, { id, holders: [], downloads: new Map(), needs: [], starts: 0, charged: [] })
    return this.wants.get(id)!
  }

  private sourceOf(consenter: number): Source {
    if (!this.sources.has(consenter)) this.sources.set(consenter, new Source(consenter))
    return this.sources.get(consenter)!
  }

  /** A config transaction may exceed absoluteMaxBytes. */
  private maxBytes(envelopes: number): number {
    const { absoluteMaxBytes, preferredMaxBytes } = this.deps.host.config.batchSize
    return (envelopes > 1 ? preferredMaxBytes : MAX_CONFIG_SIZE_FACTOR * absoluteMaxBytes) + envelopes * ENVELOPE_OVERHEAD_BYTES
  }
}
