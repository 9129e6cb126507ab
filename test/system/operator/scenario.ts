// `npm run sim -- --scenario operator`: a random operator administers a network under load, while nodes and commands are killed.
import type { Scenario } from '../../../packages/testkit/sim/scenarios.ts'
import { runInChild } from '../support/scenario-process.ts'
import { MUTANTS } from './mutants.ts'
import { OPERATION_NAMES, PAIRS, type Plan, planOf, simpler } from './plan.ts'

const scenario: Scenario<Plan> = {
  planOf,
  simpler,
  mutants: MUTANTS,

  minimum(seeds) {
    const often = ['commits', 'settled', 'status compared with a transaction'].map((what) => [what, seeds])
    const regular = ['advice followed', 'verdict: yes', 'verdict: no'].map((what) => [what, Math.floor(seeds / 4)])
    // An operation is in a sixth of the plans or more, and may be refused in the state that it finds.
    const kinds = ['solo', 'raft', 'bft', 'process', 'consortium', 'configtxgen']
    const rare = [...OPERATION_NAMES, ...kinds, 'crashes', 'refused'].map((what) => [what, Math.floor(seeds / 50)])
    const advice = ['no_response', 'maintenance', 'recovering', 'not_consenter', 'diverged', 'wrong_clock'].map((kind) => [
      `advice: ${kind}`,
      Math.floor(seeds / 200),
    ])
    const pairs = seeds < PAIRS.length ? [] : PAIRS.map((pair) => [pair.join(', '), 1])
    return Object.fromEntries([...often, ...regular, ...rare, ...advice, ...pairs])
  },

  run: (plan, options) =>
    runInChild(new URL('./run-plan.ts', import.meta.url), plan, options, { counts: { [plan.ordering]: 1, [plan.layout]: 1 } }),
}

export default scenario
