import type { Identity } from '@heddle/api'
import { MAX_CONCURRENT_BULK_READS, MAX_PENDING_ENDORSEMENT_BYTES } from '@heddle/api/internal/endorsement/limits'
import type { Awaitable, Clock, Tenant } from '@heddle/api/utilities'
import { FairPool, type Lease, scaledToMemory } from '@heddle/api/utilities'
import { EndorserError } from './errors.ts'
import type { EndorserOptions } from './options.ts'
import type { ParsedProposal } from './proposal.ts'
import { ProposalMemory } from './proposal-memory.ts'
import { SimulationQueue, type SimulationTurn } from './simulation-queue.ts'

/** What one proposal has taken of an endorser's capacity. */
export interface Share {
  /** The tenant in whose name it waits. */
  readonly caller: Tenant
  readonly slot: Lease
  readonly memory: ProposalMemory
  turn: SimulationTurn | undefined
  bulkRead: Lease | undefined
}

/** Divides an endorser's concurrency and memory among its callers. */
export class EndorserCapacity {
  private readonly slots: FairPool
  private readonly simulations: SimulationQueue
  private readonly bulkReads = new FairPool(MAX_CONCURRENT_BULK_READS)
  private readonly memory = new FairPool(scaledToMemory(MAX_PENDING_ENDORSEMENT_BYTES))
  private stopped = false

  /** @param timeLimit the longest wait for a turn, in milliseconds */
  constructor(
    private readonly clock: Clock,
    private readonly timeLimit: number,
    options: EndorserOptions,
  ) {
    this.slots = new FairPool(options.maxConcurrent ?? 2_500)
    this.simulations = new SimulationQueue(clock, options.maxSimulations ?? Number.POSITIVE_INFINITY)
  }

  /**
   * Admits a proposal. The caller must `release` the result.
   *
   * @throws EndorserError ENDORSER_OVERLOADED
   */
  admit(creator: Identity, channel: string | undefined): Share {
    // A caller has a share for each channel, because its proposals on one channel may all be waiting for a slow commit.
    const caller = { mspId: creator.mspId, id: `${channel} ${creator.id}` }
    const slot = this.slots.take(caller)
    if (slot !== undefined)
      return { caller, slot, memory: new ProposalMemory(this.memory, creator), turn: undefined, bulkRead: undefined }
    const { limit } = this.slots
    const message = `the caller has used its share of the peer's ${limit} concurrent proposals (limits.concurrentEndorsements)`
    throw new EndorserError('ENDORSER_OVERLOADED', message, { limit })
  }

  /** Returns a turn to run a chaincode. See `waitFor`. */
  simulationTurn({ caller }: Share, call: ParsedProposal['call']): Awaitable<SimulationTurn> {
    const coming = this.simulations.enter(caller, call)
    return coming instanceof Promise || this.stopped ? this.waitFor(coming) : coming
  }

  /** Returns a turn for a system chaincode that reads much. See `waitFor`. */
  bulkReadTurn(creator: Identity, call: ParsedProposal['call']): Promise<Lease> {
    return this.waitFor(this.bulkReads.acquire(creator, 1, call?.signal))
  }

  release({ slot, turn, bulkRead, memory }: Share): void {
    slot.release()
    turn?.release()
    const lease = memory.close()
    if (bulkRead !== undefined || lease !== undefined) this.releaseLater(bulkRead, lease)
  }

  /** Refuses every further turn. */
  stop(): void {
    this.stopped = true
  }

  /**
   * Returns a turn, unless it comes too late.
   *
   * @throws EndorserError ENDORSER_STOPPED, ENDORSER_OVERLOADED
   */
  private async waitFor<T extends SimulationTurn>(coming: Awaitable<T>): Promise<T> {
    const deadline = this.clock.monotonic() + this.timeLimit
    const turn = await coming
    if (!this.stopped && this.clock.monotonic() <= deadline) return turn
    turn.release()
    if (this.stopped) throw endorserStopped()
    const message = `the proposal waited more than ${this.timeLimit} ms for the caller's earlier ones (limits.concurrentSimulations)`
    throw new EndorserError('ENDORSER_OVERLOADED', message, { limit: this.timeLimit })
  }

  /** Releases after this turn of the event loop, by when the server has charged the response or dropped it. */
  private releaseLater(...leases: (Lease | undefined)[]): void {
    const release = (): void => {
      for (const lease of leases) lease?.release()
    }
    if (this.clock.manual === true) release()
    else this.clock.setTimer(0, release, true)
  }
}

export function endorserStopped(): EndorserError {
  return new EndorserError('ENDORSER_STOPPED', 'the peer is stopping')
}
