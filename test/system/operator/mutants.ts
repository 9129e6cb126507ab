import type { ScenarioMutant } from '../../../packages/testkit/sim/scenarios.ts'
import { type OperationName, type Plan, variantOf } from './plan.ts'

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

/** Selects the plans in which the operator follows the advice right after those operations. */
const settlesAfter = (operations: readonly OperationName[], variant?: Variant) => (plan: Plan) =>
  startsWith(operations, variant)(plan) && plan.steps[operations.length - 1]!.settle

const recovery = `packages/sdk/src/features/recovery/recovery-rule.ts`

/** Each mutant restores a fault of an earlier release, or one that this scenario has found. */
export const MUTANTS: readonly ScenarioMutant<Plan>[] = [
  {
    name: 'recovery: an emptied orderer does not ask for the chain',
    file: recovery,
    find: "return cause !== undefined || height === 1 || ordering.kind === 'sole'",
    replace: "return cause !== undefined && cause !== 'empty'",
    // A peer that is running would stop the orderer anyway, by proving a later block.
    isExposedBy: startsWith(['loseOrderers'], { isRecovered: false, arePeersDown: true }),
  },
  {
    name: 'recovery: an emptied orderer takes silence for agreement',
    file: recovery,
    find: 'height === 1 && evidence.isCalledNew && !needsPeers',
    replace: 'true',
    isExposedBy: (plan) => plan.orderers === 1 && startsWith(['loseOrderers'], { isRecovered: false, arePeersDown: true })(plan),
  },
  {
    name: 'recovery: an orderer does not wait for peers that are down',
    file: recovery,
    find: 'if (height < (statedHeight ?? 0)) return undefined',
    replace: "if (open.every(isPeer)) return 'all-heard'",
    isExposedBy: (plan) =>
      plan.ordering !== 'raft' && startsWith(['loseOrderers'], { isRecovered: true, arePeersDown: true })(plan),
  },
  {
    name: 'recovery: an orderer asks only the peers that its config lists',
    file: 'packages/sdk/src/features/recovery/unlisted-peers.ts',
    find: 'return [...anchors, ...new Map(this.callers.get(mspId)).values()]',
    replace: 'return anchors.slice(0, 0)',
    isExposedBy: (plan) =>
      plan.layout === 'consortium' && plan.steps[0]!.settle && settlesAfter(['replaceFounders', 'loseOrderers'])(plan),
  },
  {
    name: 'recovery: the search needs the plugin of the genesis block',
    file: 'packages/sdk/src/features/recovery/channel-recovery.ts',
    find: 'if (this.settledEpoch === this.deps.chain.epoch.number)',
    replace:
      'if (this.deps.chain.epoch.number > 0 || !this.deps.runs(this.deps.chain.config.ordering.consensusType)) return false; if (this.settledEpoch === 0)',
    isExposedBy: startsWith(['migrate', 'loseOrderers'], { isRecovered: true }),
  },
  {
    name: 'repair: a diverged orderer keeps its blocks',
    file: 'packages/sdk/src/features/recovery/recover-channel.ts',
    find: 'await stores.truncate!(channel, from!)',
    replace: 'void stores',
    isExposedBy: settlesAfter(['fork']),
  },
  {
    name: 'status: chains are not compared',
    file: 'packages/sdk/src/features/status/chain-comparer.ts',
    find: 'if (end.blockHash.length === 0 || progress.height === 0) return undefined',
    replace: 'if (progress.height >= 0) return SAME',
    isExposedBy: settlesAfter(['fork']),
  },
  {
    name: 'status: maintenance mode is not reported',
    file: 'packages/sdk/src/features/status/node-progress.ts',
    find: 'if (channel.isMaintenance)',
    replace: 'if (false)',
    isExposedBy: startsWith(['interruptMigration']),
  },
  {
    name: 'status: the verdict ignores the endorsers',
    file: 'packages/sdk/src/features/status/assess-endorsement.ts',
    find: 'canCommit: canSubmit && own!.canEndorse',
    replace: 'canCommit: canSubmit',
    isExposedBy: startsWith(['stopEndorsers']),
  },
  {
    name: 'status: clocks are not compared',
    file: 'packages/sdk/src/features/status/assess-channel.ts',
    find: '!isInTimeWindow(clockOffset, timeWindow) &&',
    replace: 'false &&',
    isExposedBy: settlesAfter(['wrongClock', 'wrongClock']),
  },
  {
    name: 'status: any silent node means that nothing commits',
    file: 'packages/sdk/src/features/status/assess-channel.ts',
    find: 'const canSubmit = canOrder &&',
    replace: 'const canSubmit = canOrder && !nodes.some(isSilent) &&',
    isExposedBy: startsWith(['stopEndorsers']),
  },
  {
    name: 'advice: silent orderers count as lost',
    file: 'packages/sdk/src/features/status/remedies.ts',
    find: "case 'no_response': {",
    replace: `case 'no_response': {
      const heard = namesOf(observation.nodes.filter((each) => orders(each) && !isSilent(each)))
      if (!canOrder && orders(node) && heard.length > 0) return recoverSteps(observation, heard, { lost: names })`,
    isExposedBy: (plan) => plan.orderers === 4 && settlesAfter(['partition'], { isMajority: true })(plan),
  },
  {
    name: 'advice: a half-started recovery is not shown',
    file: 'packages/sdk/src/features/status/assess-channel.ts',
    find: "if (problem === REPORTED_PROBLEMS.cannot_order && recovery !== undefined && node.role === 'orderer')",
    replace: 'if (false)',
    isExposedBy: (plan) => plan.orderers === 4 && plan.ordering === 'raft' && settlesAfter(['recoverSome'])(plan),
  },
  {
    name: 'migration: a run without a target turns back after the handover',
    file: 'packages/sdk/src/features/migration/network/migrate-channel.ts',
    find: 'isJustHandedOver && maintenance && !namesTarget',
    replace: 'false',
    isExposedBy: (plan) => plan.ordering === 'solo' && settlesAfter(['interruptMigration'], { isAfterHandover: true })(plan),
  },
]
