import { yieldToEventLoop } from '@heddle/api/internal/concurrency/yield'
import { PluginError } from '@heddle/api/internal/ports/network-errors'
import type { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex, DecodeError } from '@heddle/api/model'
import type { CommitEvent, Service } from '@heddle/api/service'
import type { Counter, Environment, Gauge, Logger } from '@heddle/api/utilities'
import { backoffDelay, messageOf, sleep, systemClock, withJitter } from '@heddle/api/utilities'
import { warnIfSlow } from '@heddle/core/internal/concurrency/warn-if-slow'
import type { LedgerReader } from '@heddle/core/internal/node/peer/ledger-reader'
import { CheckpointFile } from './checkpoint-file.ts'
import {
  SERVICE_CHECKPOINT_INTERVAL_MS,
  SERVICE_INITIAL_BACKOFF_MS,
  SERVICE_MAX_BACKOFF_MS,
  SERVICE_STOP_TIMEOUT_MS,
} from './limits.ts'
import type { ServiceProgress } from './service.ts'

export interface CommitFeedDeps {
  readonly name: string
  readonly plugin: string
  readonly service: Service
  readonly channel: string
  readonly ledger: LedgerReader
  readonly environment: Environment
}

/**
 * Delivers the blocks of one channel to one service. The feed pulls from the ledger, so the block store is its only queue: a slow
 * service falls behind, but uses no memory and delays no commit.
 */
export class CommitFeed {
  private readonly checkpoint: CheckpointFile
  private readonly logger: Logger
  private readonly heightGauge: Gauge
  private readonly failures: Counter
  private readonly stopping = new AbortController()
  private next = 0
  private isResumed = false
  private failing: ServiceProgress['failing']
  /** The last handled block, if the checkpoint does not include it yet. */
  private unsaved: Block | undefined
  private saving: Promise<void> | undefined
  private running: Promise<void> | undefined
  private stopped: Promise<void> | undefined
  /** Set when `stop` no longer waits for the service. The disk may then belong to the next start of the peer. */
  private isDetached = false

  constructor(private readonly deps: CommitFeedDeps) {
    const { name: service, plugin, channel, environment } = deps
    const { disk, logger, metrics } = environment
    this.checkpoint = new CheckpointFile(disk, plugin, service, channel)
    this.logger = logger.child({ subsystem: 'service', service, channel })
    this.heightGauge = metrics.gauge('heddle_service_height', 'Blocks that a service has handled', { service, channel })
    this.failures = metrics.counter('heddle_service_failures_total', 'Failed deliveries to a service', { service, channel })
  }

  start(): void {
    this.running = this.run()
  }

  /** Waits for the call in flight, for a limited time, and saves the checkpoint. */
  stop(): Promise<void> {
    this.stopped ??= this.drain()
    return this.stopped
  }

  progress(): ServiceProgress {
    const { channel, ledger } = this.deps
    return { channel, height: this.next, lag: ledger.height - this.next, failing: this.failing }
  }

  private async run(): Promise<void> {
    const { clock, random } = this.deps.environment
    const jitter = random.fork(`service ${this.deps.name} ${this.deps.channel}`)
    const { signal } = this.stopping
    while (!signal.aborted) {
      try {
        if (!this.isResumed) await this.resume(signal)
        return await this.deliver(signal)
      } catch (err) {
        if (signal.aborted) return
        const retry = this.failing?.attempts ?? 0
        this.failing = { attempts: retry + 1, message: messageOf(err) }
        this.failures.add()
        this.logger.warn({ err, block: this.next, attempts: retry + 1 }, 'failed to deliver block to service; retrying')
        await sleep(clock, withJitter(backoffDelay(retry, SERVICE_INITIAL_BACKOFF_MS, SERVICE_MAX_BACKOFF_MS), jitter), signal)
      }
    }
  }

  private async resume(signal: AbortSignal): Promise<void> {
    const { service, plugin, channel, ledger } = this.deps
    const recorded = await this.checkpoint.read(ledger)
    if (signal.aborted) return
    if (recorded === undefined) {
      this.logger.warn({}, 'service checkpoint does not match the ledger; delivering from the first block')
      // Before the service deletes its data: the old record would match again once the peer has fetched the chain.
      await this.checkpoint.write(undefined)
    }
    const offered = Math.max(recorded ?? 0, ledger.first)
    const wanted = (await this.watch('onResume', service.onResume?.({ channel, ledger, next: offered }, signal))) ?? offered
    if (!Number.isSafeInteger(wanted) || wanted < 0) {
      const message = `plugin ${plugin} failed in Service.onResume: it returned ${String(wanted)} instead of a block number`
      throw new PluginError('PLUGIN_FAILED', message, { plugin, function: 'Service.onResume' })
    }
    if (wanted < ledger.first)
      this.logger.warn({ wanted, first: ledger.first }, 'service asks for blocks before the start of the chain')
    const next = Math.max(Math.min(wanted, offered), ledger.first)
    // Before any delivery: after a crash, the old record would skip the blocks that the service has yet to handle again.
    if (next < offered && !this.isDetached) await this.checkpoint.write(next === 0 ? undefined : await ledger.block(next - 1))
    this.isResumed = true
    this.advance(next)
  }

  private async deliver(signal: AbortSignal): Promise<void> {
    const { service, channel, ledger } = this.deps
    for await (const block of ledger.blocks(this.next, signal)) {
      if (signal.aborted) return
      await this.watch('onCommit', service.onCommit!({ channel, ledger, block, transactions: transactionsOf(block) }, signal))
      if (this.isDetached) return
      this.advance(block.number + 1)
      this.unsaved = block
      this.saving ??= this.saveUntilCurrent()
      // With blocks in memory and a synchronous service, catching up would otherwise hold the event loop.
      if (this.next < ledger.height) await yieldToEventLoop()
    }
  }

  private advance(next: number): void {
    this.next = next
    this.failing = undefined
    this.heightGauge.set(next)
  }

  /** Writes the checkpoint beside the deliveries and at a limited rate, so that its syncs do not compete with those of commits. */
  private async saveUntilCurrent(): Promise<void> {
    const { signal } = this.stopping
    do {
      await this.save()
      await sleep(this.deps.environment.clock, SERVICE_CHECKPOINT_INTERVAL_MS, signal)
    } while (this.unsaved !== undefined && !signal.aborted)
    this.saving = undefined
  }

  private async save(): Promise<void> {
    const block = this.unsaved
    if (block === undefined) return
    try {
      await this.checkpoint.write(block)
      if (this.unsaved === block) this.unsaved = undefined
    } catch (err) {
      this.logger.warn({ err }, 'failed to save service checkpoint')
    }
  }

  private async drain(): Promise<void> {
    this.stopping.abort()
    const { clock } = this.deps.environment
    const returned = new AbortController()
    void this.running?.then(() => returned.abort())
    // A manual clock may never reach the timeout.
    if (this.running !== undefined)
      await sleep(clock.manual ? systemClock : clock, SERVICE_STOP_TIMEOUT_MS, returned.signal, true)
    if (this.running !== undefined && !returned.signal.aborted)
      this.logger.warn({ block: this.next }, 'service ignores the abort signal; stopping without its result')
    this.isDetached = true
    await this.saving
    await this.save()
  }

  private watch<T>(method: string, call: T | PromiseLike<T>): Promise<T> {
    return warnIfSlow({ clock: this.deps.environment.clock, logger: this.logger }, `${method} of ${this.deps.plugin}`, call)
  }
}

function transactionsOf(block: Block): CommitEvent['transactions'] {
  const codes = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
  return block.data.map((_, index) => ({ transactionId: transactionIdAt(block, index), code: codes[index] ?? 0 }))
}

function transactionIdAt(block: Block, index: number): string {
  try {
    return block.envelope(index).txId
  } catch (error) {
    if (error instanceof DecodeError) return ''
    throw error
  }
}
