import type { Block } from '@heddle/api/ledger'
import type { ChannelHost } from '@heddle/api/ordering-service'
import type { Clock } from '@heddle/api/utilities'
import type { EnvelopeMessage, QuorumMessage } from '../format/messages.ts'
import { idOf } from '../format/values.ts'
import { NEIGHBORS } from '../limits.ts'
import type { BftTimeouts } from '../options.ts'
import { EnvelopeFetcher } from './envelope-fetcher.ts'
import { EnvelopePool, type PoolEntry } from './envelope-pool.ts'
import { EnvelopeServer, type EnvelopeServerDeps } from './envelope-server.ts'
import { ForwardIntake } from './forward-intake.ts'
import { PoolMonitor, type PoolMonitorDeps } from './pool-monitor.ts'

export interface EnvelopeExchangeDeps extends Pick<EnvelopeServerDeps, 'progress'>, Pick<PoolMonitorDeps, 'announce'> {
  readonly host: ChannelHost
  readonly clock: Clock
  readonly timeouts: () => BftTimeouts
  /** Aborts when the consenter stops. */
  readonly signal: AbortSignal
  readonly send: (message: QuorumMessage, to: number) => void
  readonly dropped: (reason: string) => void
  readonly added: (entry: PoolEntry) => void
  readonly ripened: () => void
}

/**
 * Spreads envelopes among the consenters, apart from the rounds. Each announces the ids of those that wait in its pool, and fetches those that
 * it lacks. The bytes of an envelope thus cross a link only to a consenter that no client has sent it to, and only once.
 */
export class EnvelopeExchange {
  readonly pool: EnvelopePool
  readonly monitor: PoolMonitor
  readonly fetcher: EnvelopeFetcher
  readonly server: EnvelopeServer
  private readonly deps: EnvelopeExchangeDeps

  constructor(deps: EnvelopeExchangeDeps) {
    const { send } = deps
    const added = (entry: PoolEntry): void => {
      this.fetcher.pooled(entry)
      this.monitor.added(entry)
      deps.added(entry)
    }
    const pool = new EnvelopePool({ ...deps, added })
    const intake = new ForwardIntake({ ...deps, pool })
    this.deps = deps
    this.pool = pool
    this.monitor = new PoolMonitor({ ...deps, pool, hasDistantOthers: () => deps.host.config.consenters.length > NEIGHBORS + 1 })
    this.fetcher = new EnvelopeFetcher({
      ...deps,
      pool,
      intake,
      send: (to, requests) => send({ type: 'piece-request', requests }, to),
    })
    this.server = new EnvelopeServer({ ...deps, pool, send: (to, pieces) => send({ type: 'pieces', pieces }, to) })
  }

  /** Whether the envelopes of a proposal have recently moved to this consenter, or from it as the leader. */
  isTransferring(isLeader: boolean): boolean {
    return isLeader ? this.isRecent(this.server.batchMovedAt) : this.isReceiving && this.fetcher.isNearlyDone
  }

  get isReceiving(): boolean {
    return this.isRecent(this.fetcher.batchMovedAt)
  }

  receive(from: number, message: EnvelopeMessage): void {
    if (message.type === 'have') this.fetcher.announced(from, message)
    else if (message.type === 'pieces') this.fetcher.received(from, message.pieces)
    else this.server.serve(from, message.requests)
  }

  /** @param ids those of the block's envelopes, unless the block was fetched */
  stored(block: Block, durable: Promise<void>, ids: readonly string[] = block.data.map(idOf)): void {
    this.pool.settle(block, durable)
    this.fetcher.stored(block.number, ids)
    this.server.stored(block.number)
  }

  tick(): void {
    this.monitor.tick()
    this.fetcher.tick()
  }

  private isRecent(time: number): boolean {
    return this.deps.clock.monotonic() - time < this.deps.timeouts().roundTimeout / 2
  }
}
