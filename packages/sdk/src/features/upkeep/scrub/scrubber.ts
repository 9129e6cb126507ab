import { yieldToEventLoop } from '@heddle/api/internal/concurrency/yield'
import type { Block } from '@heddle/api/ledger'
import { backoffDelay, type Metrics, messageOf, sleep } from '@heddle/api/utilities'
import { isBlockDamage } from '@heddle/core/internal/commit/errors'
import { keepAlive } from '@heddle/core/internal/concurrency/keep-alive'
import { BlockRepair, type BlockRepairDeps, rereadBlock } from './block-repair.ts'
import { checkIndex } from './check-index.ts'
import { damagedStore, ScrubError, storeDamaged } from './errors.ts'
import type { ScrubRecord } from './scrub-record.ts'

/** How often an idle scrubber looks for damage that a read has found. */
const POLL_MS = 2000
/** A node that has just started has other work. */
const FIRST_PASS_DELAY_MS = 10 * 60_000
/** Another node's word starts at most one pass in this time. */
const SUGGESTION_INTERVAL_MS = 60 * 60_000
/** A shorter pause would cost more than the work before it. */
const MIN_PAUSE_MS = 50
const SAVE_INTERVAL_MS = 10_000
const INITIAL_BACKOFF_MS = 2000
const MAX_BACKOFF_MS = 60_000

/** What a node has found out about its own files of one channel. */
export interface ScrubStatus {
  /** When the last complete pass ended, in milliseconds since 1970. */
  readonly lastPassAt: number | undefined
  /** The damage that was found in that pass or since the one before, and the damage that was found later. */
  readonly lastFound: readonly string[]
  readonly found: readonly string[]
  /** The stage of the pass in progress, and the block that it has reached. */
  readonly progress: { readonly stage: 'blocks' | 'replay' | 'validation' | 'state'; readonly block: number } | undefined
}

/** What a peer adds to the scrub of a chain. */
export interface LedgerScrub {
  /** Checks the stores that are derived from the blocks, in short steps. */
  check(scrubber: Scrubber): AsyncIterable<NonNullable<ScrubStatus['progress']>>
  /** Repairs or throws what its stores have found by themselves. */
  poll(): Promise<void>
}

export interface ScrubberDeps extends BlockRepairDeps {
  readonly record: ScrubRecord
  readonly metrics: Metrics
  readonly limits: { readonly scrubPercent: number; readonly scrubInterval: number }
  readonly ledger?: LedgerScrub
  /** Stops the channel. After SCRUB_STORE_DAMAGED, the node restarts if `record.mayRebuild`. */
  readonly halt: (error: Error) => void
}

/** Thrown to start a pass again for a caller. */
class Overtaken extends Error {}

/** A pass in progress. The times are monotonic. */
interface Pass {
  /** The callers that wait for it. With any, it does not pause. */
  readonly requests: readonly PromiseWithResolvers<void>[]
  progress?: ScrubStatus['progress']
  /** The pause that its steps have earned, and when the current step began. */
  owedMs: number
  since: number
  savedAt: number
}

/**
 * Searches the files of one channel for damage in the background, and repairs it. A pass reads every block from the medium and looks it up in
 * the index. On a peer it goes on to the other stores. It pauses so that its work takes a fixed share of the time.
 */
export class Scrubber {
  readonly signal: AbortSignal
  private readonly repairs: BlockRepair
  private readonly deps: ScrubberDeps
  private readonly stopping = new AbortController()
  private readonly running: Promise<void>
  private readonly startedAt: number
  private waking = new AbortController()
  private current: Pass | undefined
  /** The callers that wait for a pass that has not begun. */
  private requests: PromiseWithResolvers<void>[] = []
  private isSuggested = false
  private unrepaired: { readonly error: Error; readonly attempts: number; readonly retryAt: number } | undefined

  constructor(deps: ScrubberDeps) {
    this.deps = deps
    this.signal = this.stopping.signal
    this.repairs = new BlockRepair(deps, this.signal)
    this.startedAt = deps.clock.monotonic()
    this.publish()
    this.running = this.run()
  }

  get status(): ScrubStatus {
    const { lastPass, found = [] } = this.deps.record.data
    return { lastPassAt: lastPass?.endedAt, lastFound: lastPass?.found ?? [], found, progress: this.current?.progress }
  }

  /** Describes a damaged block that is not repaired yet. */
  get damage(): string | undefined {
    const { damage } = this.deps.blocks
    return damage && (this.unrepaired?.error.message ?? damage.message)
  }

  /**
   * Runs a whole pass without pauses.
   *
   * @throws ScrubError if it finds what it cannot repair while the node runs
   */
  async scrub(): Promise<ScrubStatus> {
    this.signal.throwIfAborted()
    const request = Promise.withResolvers<void>()
    this.requests.push(request)
    this.waking.abort()
    await keepAlive(this.deps.clock, request.promise)
    return this.status
  }

  /** Starts a pass sooner, because another peer has another commit hash. */
  suggest(): void {
    this.isSuggested = true
  }

  /** @param reason for the callers that wait for a pass */
  async stop(reason: Error): Promise<void> {
    this.end(reason)
    await this.running
  }

  /** Reads a block from the medium, and repairs it if it is damaged. Returns undefined if that fails for now, or if it is pruned. */
  async read(number: number): Promise<Block | undefined> {
    const { blocks } = this.deps
    return (await rereadBlock(blocks, number)) ?? this.repairKnown(number).then(() => rereadBlock(blocks, number))
  }

  /** Why the last repair has failed. */
  get failure(): Error | undefined {
    return this.unrepaired?.error
  }

  private end(reason: Error): void {
    this.stopping.abort(reason)
    this.waking.abort()
    for (const request of this.requests.splice(0)) request.reject(reason)
  }

  private async run(): Promise<void> {
    const { logger, record, halt } = this.deps
    for (let failures = 0; !this.signal.aborted; ) {
      try {
        if (record.data.verdict !== undefined)
          throw new ScrubError('SCRUB_VERDICT_CHANGED', record.data.verdict.message, record.data.verdict)
        await this.repairKnown()
        if (this.isDue) await this.pass()
        else await this.pause(POLL_MS)
        failures = 0
      } catch (err) {
        if (this.signal.aborted) return
        const isDamaged = damagedStore(err) !== undefined
        if (isDamaged) await this.deps.found(messageOf(err), err).catch(() => {})
        if (isDamaged || (err instanceof ScrubError && err.code === 'SCRUB_VERDICT_CHANGED')) {
          halt(err as Error)
          return this.end(err as Error)
        }
        logger[failures === 0 ? 'warn' : 'debug']({ err }, 'the scrub cannot go on; trying again later')
        await this.pause(backoffDelay(failures++, INITIAL_BACKOFF_MS, MAX_BACKOFF_MS))
      }
    }
  }

  private get isUrgent(): boolean {
    const { mustValidate, isDue } = this.deps.record.data
    return mustValidate === 'now' || isDue === true
  }

  private get isDue(): boolean {
    const { record, clock, limits } = this.deps
    if (this.isUrgent || this.requests.length > 0) return true
    if (limits.scrubPercent === 0) return false
    if (record.data.position !== undefined) return true
    const sinceLast = clock.now() - (record.data.lastPass?.endedAt ?? Number.NEGATIVE_INFINITY)
    // A last pass in the future means that the clock was wrong.
    const isOld = (ms: number): boolean => sinceLast >= ms || sinceLast < 0
    if (this.isSuggested && isOld(SUGGESTION_INTERVAL_MS)) return true
    return (
      isOld(limits.scrubInterval) && clock.monotonic() - this.startedAt >= Math.min(limits.scrubInterval, FIRST_PASS_DELAY_MS)
    )
  }

  /**
   * Ends a step of a pass, and pauses for as long as the steps so far have earned.
   *
   * @throws if the node stops, or the pass must start again
   */
  async rest(progress: NonNullable<ScrubStatus['progress']>): Promise<void> {
    const { record, clock, limits } = this.deps
    const pass = this.current!
    const isSlow = pass.requests.length === 0 && !this.isUrgent
    const isOvertaken = (): boolean => pass.requests.length === 0 && this.requests.length > 0
    pass.progress = progress
    if (isSlow) pass.owedMs += (clock.monotonic() - pass.since) * (100 / Math.max(limits.scrubPercent, 1) - 1)
    if (clock.monotonic() - pass.savedAt >= SAVE_INTERVAL_MS) {
      pass.savedAt = clock.monotonic()
      await record.update({})
    }
    while (pass.owedMs >= MIN_PAUSE_MS && !this.isUrgent && !isOvertaken() && !this.signal.aborted) {
      const ms = Math.min(pass.owedMs, POLL_MS)
      pass.owedMs -= ms
      await this.pause(ms)
      await this.repairKnown()
    }
    await this.repairKnown()
    await yieldToEventLoop()
    this.signal.throwIfAborted()
    if (isOvertaken()) throw new Overtaken()
    pass.since = clock.monotonic()
  }

  private async pass(): Promise<void> {
    const { record, clock } = this.deps
    const requests = this.requests.splice(0)
    this.current = { requests, owedMs: 0, since: clock.monotonic(), savedAt: clock.monotonic() }
    this.isSuggested = false
    const wasDue = record.data.isDue
    try {
      if (requests.length > 0 || wasDue) await record.update({ position: undefined })
      await this.runSteps()
      if (requests.length === 0 && this.requests.length > 0) throw new Overtaken()
      const lastPass = { endedAt: clock.now(), found: record.data.found ?? [] }
      await record.update({
        lastPass,
        found: undefined,
        position: undefined,
        rebuilds: undefined,
        isDue: wasDue ? undefined : record.data.isDue,
        // The pass has ended before its validation, and would do so again at once.
        mustValidate: record.data.mustValidate && 'later',
      })
      this.publish()
      for (const request of requests) request.resolve()
    } catch (error) {
      if (error instanceof Overtaken) {
        this.requests.push(...requests)
        return await record.update({ position: undefined })
      }
      for (const request of requests) request.reject(error)
      throw error
    } finally {
      this.current = undefined
    }
  }

  private async runSteps(): Promise<void> {
    try {
      for await (const progress of this.steps()) await this.rest(progress)
    } catch (error) {
      // What a rebuild does not change follows from the blocks. Whoever wrote those must not be able to stop the node.
      const { found, rebuilds = 0 } = this.deps.record.data
      const isContradiction = error instanceof ScrubError && error.code === 'SCRUB_STORE_DAMAGED'
      if (!isContradiction || rebuilds === 0 || found?.includes(error.message) !== true) throw error
      await this.deps.found('a rebuild has not changed that, so the pass has ended there')
    }
  }

  private async *steps(): AsyncIterable<NonNullable<ScrubStatus['progress']>> {
    const { blocks, record, ledger } = this.deps
    const { position = { stage: 'blocks', block: 0 } } = record.data
    for await (const _ of blocks.verify?.() ?? []) yield { stage: 'blocks', block: 0 }
    // The pass would never end if it followed the chain, and new blocks have had no time to decay.
    const end = position.stage === 'blocks' ? blocks.height : 0
    let previous: Block | undefined
    for (let number = position.stage === 'blocks' ? position.block : 0; Math.max(number, blocks.first ?? 0) < end; number++) {
      number = Math.max(number, blocks.first ?? 0)
      record.data = { ...record.data, position: { stage: 'blocks', block: number } }
      const block = await this.read(number)
      if (block !== undefined) await this.checkBlock(block, previous)
      previous = block
      yield { stage: 'blocks', block: number }
    }
    if (ledger !== undefined) yield* ledger.check(this)
  }

  private async checkBlock(block: Block, previous: Block | undefined): Promise<void> {
    const { blocks } = this.deps
    const isLinked = previous?.number !== block.number - 1 || Buffer.compare(previous.hash(), block.header.previousHash) === 0
    // No repair can start from this, because the store takes the block for intact.
    if (!isLinked || !block.hasDataHash()) await this.deps.found(`block ${block.number} contradicts its hashes; restore the node`)
    try {
      await checkIndex(blocks, block)
    } catch (error) {
      if (block.number < (blocks.first ?? 0)) return
      if (!isBlockDamage(error)) throw error
    }
  }

  /** Repairs what reads have found. A block that no node supplies is tried again later. */
  private async repairKnown(given?: number): Promise<void> {
    const { blocks, clock, ledger, logger, found } = this.deps
    if (blocks.indexDamage !== undefined) throw storeDamaged('index', blocks.indexDamage)
    await ledger?.poll()
    for (const repair of blocks.repairs?.splice(0) ?? []) await found(repair)
    if (given === undefined && (blocks.damage === undefined || clock.monotonic() < (this.unrepaired?.retryAt ?? 0))) return
    try {
      await this.repairs.repair(given)
      this.unrepaired = undefined
    } catch (error) {
      if (damagedStore(error) !== undefined || this.signal.aborted) throw error
      const attempts = (this.unrepaired?.attempts ?? -1) + 1
      const retryAt = clock.monotonic() + backoffDelay(attempts, INITIAL_BACKOFF_MS, MAX_BACKOFF_MS)
      this.unrepaired = { error: error as Error, attempts, retryAt }
      if (attempts > 0) return
      logger.error({ err: error }, 'failed to repair a block; trying again later')
      await found(messageOf(error))
    }
  }

  private async pause(ms: number): Promise<void> {
    if (this.waking.signal.aborted && !this.signal.aborted) this.waking = new AbortController()
    if (this.requests.length === 0) await sleep(this.deps.clock, ms, this.waking.signal)
  }

  private publish(): void {
    const { metrics, channel } = this.deps
    const { lastPassAt, lastFound } = this.status
    const gauge = (name: string, help: string, value: number) => metrics.gauge(name, help, { channel }).set(value)
    gauge(
      'heddle_scrub_last_pass_timestamp_seconds',
      'When the last complete scrub ended; 0 if there was none.',
      (lastPassAt ?? 0) / 1000,
    )
    gauge('heddle_scrub_last_pass_findings', 'The damage that the last complete scrub has found.', lastFound.length)
  }
}
