import type { Clock, Gauge, Timer } from '@heddle/api/utilities'
import { backoffDelay } from '@heddle/api/utilities'
import type { Collection } from '../collections.ts'
import { mayHaveCopies } from '../copies.ts'
import type { MissingWriteSet } from '../private-ledger.ts'
import {
  MAX_BATCH_SETS,
  MAX_REPORTED_BLOCKS,
  RECONCILE_INITIAL_BACKOFF_MS,
  RECONCILE_MAX_BACKOFF_MS,
  RECONCILE_MAX_DUTY_CYCLE,
  RECONCILE_TIMEOUT_MS,
} from './limits.ts'
import type { PeerExchange } from './peer-exchange.ts'
import { Status } from './protocol.ts'

/** The private data that a peer lacks in one collection of which its organization is a member. */
export interface MissingPrivateData {
  readonly chaincode: string
  readonly collection: string
  /** The number of valid transactions whose values are missing. Expired values do not count. */
  readonly transactions: number
  /** The numbers of the first 20 blocks with such transactions. */
  readonly blocks: readonly number[]
}

interface Gap {
  readonly collection: Collection
  readonly gauge: Gauge
  /** The number of missing write sets. */
  left: number
}

/**
 * Fetches the private data that a peer committed without: because no member answered, because its organization became a member
 * later, or because it joined from a snapshot. It runs only while there are gaps.
 */
export class Reconciler {
  private readonly stopping = new AbortController()
  /** The gaps of the last round. */
  private gaps: readonly Gap[] = []
  private running: Promise<void> | undefined
  private timer: Timer | undefined
  private isWanted = false
  private fruitlessRounds = 0
  /** The monotonic time before which no round starts. */
  private notBefore = 0

  constructor(
    private readonly exchange: PeerExchange,
    private readonly clock: Clock,
  ) {}

  /** Starts a round as soon as possible, because there may be new gaps. */
  request(): void {
    this.fruitlessRounds = 0
    this.isWanted = true
    if (this.running === undefined) this.schedule(0)
  }

  async missing(): Promise<MissingPrivateData[]> {
    const reports = await Promise.all((await this.incomplete()).map((collection) => this.report(collection)))
    return reports.filter(({ transactions }) => transactions > 0)
  }

  /** The collections that had gaps in the last round. Unlike `missing`, it reads nothing. */
  get knownGaps(): readonly Collection[] {
    return this.gaps.flatMap(({ collection, left }) => (left > 0 ? collection : []))
  }

  async stop(): Promise<void> {
    this.stopping.abort()
    this.timer?.cancel()
    await this.running
  }

  private schedule(delay: number): void {
    this.timer?.cancel()
    if (this.stopping.signal.aborted) return
    const wait = Math.max(delay, this.notBefore - this.clock.monotonic())
    const start = (): void => {
      this.running = this.run()
    }
    if (wait <= 0) start()
    else this.timer = this.clock.setTimer(wait, start)
  }

  private async run(): Promise<void> {
    const started = this.clock.monotonic()
    this.isWanted = false
    const { restored, left } = await this.round().catch((err: unknown) => {
      this.exchange.metrics.logger.error({ err }, 'reconciliation of private data failed; retrying')
      return { restored: 0, left: 1 }
    })
    this.running = undefined
    const now = this.clock.monotonic()
    const isFruitless = left > 0 && restored === 0
    this.notBefore = isFruitless ? now + Math.min((now - started) / RECONCILE_MAX_DUTY_CYCLE, RECONCILE_TIMEOUT_MS) : 0
    if (restored > 0) this.fruitlessRounds = 0
    // A restored set may still lack keys, so only a round that finds no gap is the last.
    if (this.isWanted || restored > 0) this.schedule(0)
    else if (left > 0) this.schedule(backoffDelay(this.fruitlessRounds++, RECONCILE_INITIAL_BACKOFF_MS, RECONCILE_MAX_BACKOFF_MS))
  }

  private async round(): Promise<{ restored: number; left: number }> {
    const { peers, metrics } = this.exchange
    const gaps: Gap[] = []
    for (const collection of await this.incomplete()) {
      const { transactions } = await this.report(collection)
      gaps.push({ collection, gauge: metrics.missing(collection.namespace, collection.name), left: transactions })
    }
    for (const { gauge } of this.gaps) gauge.set(0)
    for (const { gauge, left } of gaps) gauge.set(left)
    this.gaps = gaps
    const total = (): number => gaps.reduce((sum, { left }) => sum + left, 0)
    const before = total()
    const failed = new Set<string>()
    for (const gap of gaps) {
      const { namespace, name, members } = gap.collection
      const others = mayHaveCopies({ namespace, collection: name }) ? peers.of(undefined) : []
      for (const node of new Set([...peers.of(members), ...others]))
        if (gap.left > 0 && !failed.has(node) && !(await this.fetch(gap, node))) failed.add(node)
    }
    const left = total()
    if (left < before) metrics.logger.info({ restored: before - left, missing: left }, 'reconciled private data')
    return { restored: before - left, left }
  }

  /** Asks one peer for the gaps of a collection until its turn ends, so that a slow peer cannot hold up the others. Returns false if it failed. */
  private async fetch(gap: Gap, node: string): Promise<boolean> {
    const { peers, ledger, metrics } = this.exchange
    const { signal } = this.stopping
    const endOfTurn = this.clock.monotonic() + RECONCILE_TIMEOUT_MS
    for await (const batch of batches(ledger.privateData.missing(gap.collection.namespace, gap.collection.name))) {
      while (batch.length > 0) {
        const answers = await peers.reconcile(node, batch, signal).catch((err: unknown) => {
          metrics.logger.debug({ err, from: node }, 'failed to pull private data')
        })
        if (answers === undefined || answers[0]!.status === Status.NOT_A_MEMBER) return answers !== undefined
        const sets = batch
          .splice(0, answers.length)
          .flatMap((missing, index) =>
            answers[index]!.status === Status.OK ? [{ ...missing, rwset: answers[index]!.rwset }] : [],
          )
        if (sets.length > 0) {
          const { restored, mismatched } = await ledger.privateData.restore(sets)
          if (mismatched > 0) metrics.refused('hash_mismatch', node, mismatched)
          metrics.received.reconciliation.add(restored)
          gap.left = Math.max(0, gap.left - restored)
          gap.gauge.set(gap.left)
        }
        if (this.clock.monotonic() > endOfTurn) return true
      }
    }
    return true
  }

  /** Returns the collections with gaps of which the peer's organization is a member now. */
  private async incomplete(): Promise<Collection[]> {
    const { exchange } = this
    const names = await exchange.ledger.privateData.incompleteCollections()
    const collections = await Promise.all(names.map((name) => exchange.collections.get(name)))
    return collections.filter((collection) => exchange.isMember(collection))
  }

  private async report({ namespace, name }: Collection): Promise<MissingPrivateData> {
    const blocks = new Set<number>()
    let transactions = 0
    for await (const { blockNumber } of this.exchange.ledger.privateData.missing(namespace, name)) {
      transactions++
      if (blocks.size < MAX_REPORTED_BLOCKS) blocks.add(blockNumber)
    }
    return { chaincode: namespace, collection: name, transactions, blocks: [...blocks] }
  }
}

async function* batches(missing: AsyncIterable<MissingWriteSet>): AsyncGenerator<MissingWriteSet[], void, undefined> {
  let batch: MissingWriteSet[] = []
  for await (const set of missing) {
    if (batch.push(set) < MAX_BATCH_SETS) continue
    yield batch
    batch = []
  }
  if (batch.length > 0) yield batch
}
