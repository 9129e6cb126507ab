import { isConflict } from '@heddle/api/internal/model/validation-code'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import { TxValidationCode } from '@heddle/api/ledger'
import type { Clock, Environment, Metrics } from '@heddle/api/utilities'
import { BoundedMap, realClock } from '@heddle/api/utilities'
import { inject, injectable } from '../../../injection.ts'
import { type Committer, CommitterToken } from '../committer.ts'
import { splitKey } from './footprint.ts'
import { HoldTable } from './hold-table.ts'
import type { HotKey } from './hot-key.ts'
import { MAX_HOT_KEYS } from './limits.ts'

export interface HoldLimits {
  readonly heldProposals: number
  readonly holdLease: number
}

export const KeyHoldsToken = coreToken<KeyHolds>('KeyHolds')
export const HoldLimitsToken = coreToken<HoldLimits>('HoldLimits')

/** The keys of the transactions that are in flight through one peer on one channel. All gateways that use the peer share them. */
@injectable()
export class KeyHolds {
  readonly isEnabled: boolean
  readonly table: HoldTable
  readonly clock: Clock
  private readonly metrics: Metrics
  private readonly waitsByKey = new BoundedMap<string, number>(MAX_HOT_KEYS)

  constructor(
    @inject(PortTokens.ChannelName) private readonly channel: string,
    @inject(PortTokens.Environment) { clock, metrics }: Environment,
    @inject(CommitterToken) committer: Committer,
    @inject(HoldLimitsToken) { heldProposals, holdLease }: HoldLimits,
  ) {
    this.isEnabled = heldProposals > 0
    this.clock = realClock(clock)
    this.metrics = metrics
    const table = new HoldTable({
      clock: this.clock,
      maxWaiters: heldProposals,
      leaseMs: holdLease,
      onContended: (key) => this.waitsByKey.set(key, (this.waitsByKey.get(key) ?? 0) + 1),
    })
    this.table = table
    committer.onCommit((_block, validated) => {
      if (table.size === 0) return
      const claims = validated.txIds.map((id) => table.get(id))
      // Another gateway can cause a conflict. Any other invalid transaction has held its keys for nothing.
      const isWasted = (code: number): boolean => code !== TxValidationCode.VALID && !isConflict(code)
      table.end(
        claims.filter((_, i) => isWasted(validated.flags[i]!)),
        'abandoned',
      )
      table.end(claims, 'committed')
    })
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
