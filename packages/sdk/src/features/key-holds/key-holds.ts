import { isConflict } from '@heddle/api/internal/model/validation-code'
import { TxValidationCode } from '@heddle/api/ledger'
import type { Clock, Environment, Metrics } from '@heddle/api/utilities'
import { BoundedMap, realClock } from '@heddle/api/utilities'
import type { HotKey } from '@heddle/core/internal/extension-points/conflict-avoidance'
import type { ValidatedBlock } from '@heddle/core/internal/validate/validated-block'
import { splitKey } from './footprint.ts'
import { HoldTable } from './hold-table.ts'
import { MAX_HOT_KEYS } from './limits.ts'

interface KeyHoldsDeps {
  readonly channel: string
  readonly environment: Pick<Environment, 'clock' | 'metrics'>
  readonly limits: { readonly heldProposals: number; readonly holdLease: number }
}

/** The keys of the transactions that are in flight through one peer on one channel. All gateways that use the peer share them. */
export class KeyHolds {
  private readonly channel: string
  readonly table: HoldTable
  readonly clock: Clock
  private readonly metrics: Metrics
  private readonly waitsByKey = new BoundedMap<string, number>(MAX_HOT_KEYS)

  constructor({ channel, environment, limits }: KeyHoldsDeps) {
    this.channel = channel
    this.clock = realClock(environment.clock)
    this.metrics = environment.metrics
    this.table = new HoldTable({
      clock: this.clock,
      maxWaiters: limits.heldProposals,
      leaseMs: limits.holdLease,
      onContended: (key) => this.waitsByKey.set(key, (this.waitsByKey.get(key) ?? 0) + 1),
    })
  }

  /** Releases the keys of a block's transactions. */
  committed({ txIds, flags }: ValidatedBlock): void {
    const { table } = this
    if (table.size === 0) return
    const claims = txIds.map((id) => table.get(id))
    // Another gateway can cause a conflict. Any other invalid transaction has held its keys for nothing.
    const isWasted = (code: number): boolean => code !== TxValidationCode.VALID && !isConflict(code)
    table.end(
      claims.filter((_, i) => isWasted(flags[i]!)),
      'abandoned',
    )
    table.end(claims, 'committed')
  }

  /** Returns the keys that were contended most recently, with the most waits first. */
  hotKeys(): HotKey[] {
    return [...this.waitsByKey].map(([id, waits]) => ({ ...splitKey(id), waits })).sort((a, b) => b.waits - a.waits)
  }

  /** @param chaincode one that is defined, so that clients cannot create label values */
  recordWait(chaincode: string, outcome: 'served' | 'unheld' | 'canceled', milliseconds: number): void {
    const labels = { channel: this.channel, chaincode }
    const help = 'Waits of proposals for conflicting transactions, by whether the proposal got its turn.'
    this.metrics.counter('heddle_gateway_waits_total', help, { ...labels, outcome }).add()
    this.metrics
      .histogram('heddle_gateway_wait_seconds', 'Time that a proposal waited for conflicting transactions.', labels)
      .observe(milliseconds / 1000)
  }
}
