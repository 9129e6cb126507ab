import type { Retrier } from '@heddle/api/internal/concurrency/retrier'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Environment, Timer } from '@heddle/api/utilities'
import { Mutex } from '@heddle/api/utilities'
import type { CommitGuard } from '@heddle/core/internal/extension-points/commit-guard'
import { NodeError } from '@heddle/core/internal/node/errors'
import { ATTEMPT_OUTAGE_CHECK_MS } from '../limits.ts'
import { type DeathRecord, isFatal, writeDeaths } from './death-record.ts'

export const AttemptTurnsToken = coreToken<AttemptTurns>('AttemptTurns')

/** What the channels of all peers in a process share, because a block of any of them kills them all. */
export class AttemptTurns {
  /** The channels with a block at which the process has died, and which has neither been committed nor halted its channel. */
  readonly suspects = new Set<BlockAttempts>()
  private readonly entrance = new Mutex()
  private readonly running = new Set<Promise<void>>()

  /** Acquires a readers-writer lock, in the order of the calls. Returns the function that releases it. */
  acquire(isExclusive: boolean): Promise<() => void> {
    return new Promise((acquired) => {
      void this.entrance.run(async () => {
        if (isExclusive) await Promise.all(this.running)
        const turn = new Promise<void>((release) => acquired(release)).then((): void => void this.running.delete(turn))
        this.running.add(turn)
        if (isExclusive) await turn
      })
    })
  }
}

export interface BlockAttemptsDeps {
  readonly node: string
  readonly channel: string
  readonly environment: Pick<Environment, 'disk' | 'clock' | 'logger'>
  readonly retrier: Pick<Retrier, 'isOutage'>
  readonly turns: AttemptTurns
  /** Whether the previous process died, and left no record of the block at which it did. */
  readonly isDeathUnexplained: boolean
  /** How many blocks the commit pipeline works on at once. */
  readonly pipelineBlocks: number
}

/**
 * Finds out whether a block of one channel kills the process, as by exhausting its memory.
 *
 * A dying process cannot record anything, and ordinary commits record nothing beforehand. After a death, the channel therefore makes
 * an attempt of each block that it may have been working on: it records the death in advance, and takes the record back when it has
 * survived. Attempts of different channels run side by side, so a death counts against all of their blocks. Only the last attempt of a
 * block, whose record would halt the channel, runs alone. While any record awaits its next attempt, every block of every channel is an
 * attempt, so that the process commits nothing else when it dies for the last time.
 */
export class BlockAttempts implements CommitGuard {
  private readonly deps: BlockAttemptsDeps
  private readonly writes = new Mutex()
  private record: DeathRecord | undefined
  /** The blocks below this one may have caused the unexplained death. */
  private suspectedBelow: number
  /** The attempt that holds a turn. */
  private current: { readonly block: number; readonly timer: Timer; readonly release: () => void } | undefined

  /** @param record what the channel's file says at this start */
  constructor(deps: BlockAttemptsDeps, record: DeathRecord | undefined) {
    this.deps = deps
    this.record = record
    this.suspectedBelow = deps.isDeathUnexplained ? Number.POSITIVE_INFINITY : 0
    if (record !== undefined && !isFatal(record)) deps.turns.suspects.add(this)
  }

  /** The block before which the channel must halt. */
  get fatalBlock(): number | undefined {
    return isFatal(this.record) ? this.record!.block : undefined
  }

  /** Returns the error with which the channel halts before a block, or undefined if it may try the block. */
  refusal(block: number): NodeError | undefined {
    if (block !== this.fatalBlock) return undefined
    const { node, channel } = this.deps
    const message = `channel ${channel} of ${node} halted before block ${block}: the process died ${this.record!.deaths} times in a row while committing that block. Give the peer more memory or upgrade it`
    return new NodeError('PEER_BLOCK_FATAL', message, { channel, node, block })
  }

  /** Whether a block must go through `run`. The genesis block never does, because a channel cannot even halt without it. */
  isNeeded(block: number): boolean {
    return block > 0 && (block < this.suspectedBelow || block === this.fatalBlock || this.deps.turns.suspects.size > 0)
  }

  /** Reports the height of the ledger once it has replayed its stored blocks. */
  async opened(height: number): Promise<void> {
    if (this.suspectedBelow > 0) this.suspectedBelow = height + this.deps.pipelineBlocks
    if (this.record !== undefined && this.record.block < height) await this.clear()
  }

  /**
   * Makes an attempt. Calls must not overlap, and the block must not be the fatal one.
   *
   * @param isCommitted tells afterwards whether the block has passed. By default it has.
   * @throws DiskError
   */
  async run<T>(block: number, work: () => Promise<T>, isCommitted = (): boolean => true): Promise<T> {
    try {
      await this.begin(block)
      const result = await work()
      if (block === this.record?.block && isCommitted()) await this.clear()
      return result
    } finally {
      await this.end()
    }
  }

  /** Reports that the channel commits no more blocks in this process, so that the others need not wait for its next attempt. */
  withdraw(): void {
    this.deps.turns.suspects.delete(this)
  }

  /** Waits for other nodes during an attempt. Other channels go on meanwhile, and a death does not count against the block. */
  async whileWaiting<T>(wait: () => Promise<T>): Promise<T> {
    const block = this.current?.block
    if (block === undefined) return wait()
    await this.end()
    try {
      return await wait()
    } finally {
      await this.begin(block)
    }
  }

  private async begin(block: number): Promise<void> {
    const earlier = this.record?.block === block ? this.record.deaths : Number(block < this.suspectedBelow)
    const record = { block, deaths: earlier + 1 }
    this.watch(block, await this.deps.turns.acquire(isFatal(record)))
    await this.write(record)
  }

  /** Ends the attempt early if it waits for a backend that is down, which could stop every channel and may get the process killed. */
  private watch(block: number, release: () => void): void {
    const { clock, logger } = this.deps.environment
    const check = (): void => {
      if (!this.deps.retrier.isOutage) this.watch(block, release)
      else this.end().catch((err: unknown) => logger.error({ err, block }, 'failed to withdraw the record of an attempt'))
    }
    this.current = { block, release, timer: clock.setTimer(ATTEMPT_OUTAGE_CHECK_MS, check) }
  }

  private async end(): Promise<void> {
    const { current } = this
    if (current === undefined) return
    this.current = undefined
    current.timer.cancel()
    await this.write(this.record).finally(current.release)
  }

  private clear(): Promise<void> {
    this.record = undefined
    this.withdraw()
    return this.write(undefined)
  }

  private write(record: DeathRecord | undefined): Promise<void> {
    return this.writes.run(() => writeDeaths(this.deps.environment.disk, this.deps.channel, record))
  }
}
