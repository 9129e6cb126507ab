import type { ScenarioMutant } from '../../../packages/testkit/sim/scenarios.ts'
import { type OperationName, type Plan, variantOf } from './plan.ts'

const core = 'packages/core/src'

type Variant = Partial<ReturnType<typeof variantOf>>

/** Selects the plans that start with these operations, of which the last has a variant and no crash. */
const startsWith =
  (operations: readonly OperationName[], variant: Variant = {}) =>
  ({ steps }: Plan): boolean => {
    const last = steps[operations.length - 1]!
    const actual: Variant = variantOf(last)
    const hasVariant = Object.entries(variant).every(([name, value]) => actual[name as keyof Variant] === value)
    return operations.every((operation, i) => steps[i]!.operation === operation) && hasVariant && !last.crash
  }

const forks = (plan: Plan): boolean =>
  startsWith(['loseOrderers'], { isRecovered: false, arePeersDown: true })(plan) && plan.steps[0]!.settle
const interrupts = (variant: Variant) => (plan: Plan) =>
  startsWith(['interruptMigration'], variant)(plan) && plan.steps[0]!.settle

/** Each mutant restores a fault of release 0.2, or one that this scenario has found. */
export const MUTANTS: readonly ScenarioMutant<Plan>[] = [
  {
    name: 'recovery: an emptied orderer does not ask for the chain',
    file: `${core}/flow/order/recovery/channel-recovery.ts`,
    find: 'return this.record !== undefined || chain.tip.number === 0 || this.isSoleOrderer()',
    replace: 'return this.record !== undefined',
    isExposedBy: startsWith(['loseOrderers'], { isRecovered: false, arePeersDown: false }),
  },
  {
    name: 'recovery: an orderer does not wait for peers that are down',
    file: `${core}/flow/order/recovery/channel-recovery.ts`,
    find: 'if (silent.length === 0) return true',
    replace: 'if (silent.length >= 0) return true',
    isExposedBy: (plan) =>
      plan.ordering !== 'raft' && startsWith(['loseOrderers'], { isRecovered: true, arePeersDown: true })(plan),
  },
  {
    name: 'recovery: the search needs the plugin of the genesis block',
    file: `${core}/flow/order/recovery/channel-recovery.ts`,
    find: 'if (this.searchedEpoch !== undefined)',
    replace:
      'if (chain.epoch.number > 0 || !this.deps.runs(chain.config.ordering.consensusType)) return false; if (this.searchedEpoch !== undefined)',
    isExposedBy: startsWith(['migrate', 'loseOrderers'], { isRecovered: true }),
  },
  {
    name: 'repair: a diverged orderer keeps its blocks',
    file: `${core}/ledger-tools/backup/recover-channel.ts`,
    find: 'await stores.truncate!(channel, from!)',
    replace: 'void stores',
    isExposedBy: forks,
  },
  {
    name: 'status: chains are not compared',
    file: `${core}/node/status/chain-comparer.ts`,
    find: 'if (end.blockHash.length === 0 || progress.height === 0) return undefined',
    replace: 'if (progress.height >= 0) return SAME',
    isExposedBy: forks,
  },
  {
    name: 'status: maintenance mode is not reported',
    file: `${core}/node/status/node-progress.ts`,
    find: 'if (channel.isMaintenance)',
    replace: 'if (false)',
    isExposedBy: interrupts({}),
  },
  {
    name: 'migration: a run without a target turns back after the handover',
    file: `${core}/network/migration/migrate-channel.ts`,
    find: 'isJustHandedOver && maintenance && !namesTarget',
    replace: 'false',
    isExposedBy: (plan) => plan.ordering === 'solo' && interrupts({ isAfterHandover: true })(plan),
  },
]
