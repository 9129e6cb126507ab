import type { Block } from '@heddle/api/ledger'
import type { ChainChecker } from './chain-checker.ts'
import type { Plan } from './plan.ts'
import type { Rng } from './rng.ts'
import type { Scheduler } from './scheduler.ts'
import type { SimNetwork } from './sim-network.ts'
import type { Trace } from './trace.ts'

/** The services that all actors of one seed share. */
export interface SimContext {
  readonly plan: Plan
  readonly scheduler: Scheduler
  readonly trace: Trace
  readonly rng: Rng
  readonly network: SimNetwork
  /** The names of the orderers. */
  readonly names: readonly string[]
  readonly genesis: Block
  readonly checker: ChainChecker
  readonly segmentBytes: number
  /** Whether fault injection has ended. */
  readonly healed: boolean
  /** Records a violated invariant and ends the run, because later events would prove nothing. */
  violate(checker: string, message: string): void
  /** Increments a coverage counter. */
  count(name: string, by?: number): void
}
